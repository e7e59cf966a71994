/* quorate-bench-wire: carries IP packets between three places, and delays each of them.
 *
 *   quorate-bench-wire FD FD FD AB AC BC
 *
 * Each FD is an open, non-blocking TUN device in the network namespace of one place (places.py).
 * The last byte of a place's address is its number, from 1. AB, AC and BC are the round trips
 * between the places in microseconds.
 *
 * A relay of TCP connections (tests/chaos/relay.c) would not do: all members know a peer by one
 * address, so its delay could not depend on the sender, and TCP would not see the distance.
 */
#include <err.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "number.h"
#include "samples.h"

#define PLACES 3u
#define PACKET_BYTES_MAX 65536u
#define IPV4_HEADER_BYTES 20
#define LINE_BYTES_MAX (64u << 20) /* A line that carries more drops packets, as a router does. */

struct packet {
    struct packet *next;
    uint64_t due_ns;
    size_t size;
    uint8_t bytes[];
};

/* A line leads from one place to another. All its packets take equally long, so they stay in order.
 */
struct line {
    struct packet *first, *last;
    size_t size;
    uint64_t delay_ns;
};

static struct line lines[PLACES][PLACES];
static struct pollfd devices[PLACES];

static void queue_packet(struct line *line, const uint8_t *bytes, size_t size)
{
    if (line->size + size > LINE_BYTES_MAX)
        return;
    struct packet *packet = malloc(sizeof *packet + size);
    if (packet == NULL)
        err(2, "memory");
    packet->next = NULL;
    packet->due_ns = now_ns() + line->delay_ns;
    packet->size = size;
    memcpy(packet->bytes, bytes, size);
    if (line->first == NULL)
        line->first = packet;
    else
        line->last->next = packet;
    line->last = packet;
    line->size += size;
}

static void read_packets(unsigned from)
{
    static uint8_t bytes[PACKET_BYTES_MAX];
    ssize_t size;

    while ((size = read(devices[from].fd, bytes, sizeof bytes)) >= IPV4_HEADER_BYTES) {
        /* The header ends with the address of the destination. */
        const unsigned to = bytes[IPV4_HEADER_BYTES - 1] - 1u;
        if (bytes[0] >> 4 == 4 && to < PLACES)
            queue_packet(&lines[from][to], bytes, (size_t)size);
    }
}

/* Delivers the packets that are due. Returns when the next one will be, or UINT64_MAX. */
static uint64_t deliver_packets(struct line *line, unsigned to)
{
    while (line->first != NULL && line->first->due_ns <= now_ns()) {
        struct packet *packet = line->first;
        if (write(devices[to].fd, packet->bytes, packet->size) < 0)
            err(1, "place %u", to + 1);
        line->first = packet->next;
        line->size -= packet->size;
        free(packet);
    }
    return line->first != NULL ? line->first->due_ns : UINT64_MAX;
}

static void serve_once(void)
{
    uint64_t next = now_ns() + SECOND - 1;

    for (unsigned from = 0; from < PLACES; from++) {
        for (unsigned to = 0; to < PLACES; to++) {
            const uint64_t due = deliver_packets(&lines[from][to], to);
            next = due < next ? due : next;
        }
    }
    const uint64_t now = now_ns();
    const struct timespec wait = {.tv_nsec = next > now ? (long)(next - now) : 0};
    if (ppoll(devices, PLACES, &wait, NULL) <= 0)
        return;
    for (unsigned from = 0; from < PLACES; from++) {
        if ((devices[from].revents & ~POLLIN) != 0)
            errx(1, "the device of place %u is not usable", from + 1);
        if (devices[from].revents != 0)
            read_packets(from);
    }
}

int main(int argc, char **argv)
{
    if (argc != 1 + 2 * PLACES)
        errx(2, "usage: quorate-bench-wire FD FD FD AB AC BC");
    for (unsigned from = 0; from < PLACES; from++) {
        devices[from] = (struct pollfd){.fd = (int)number(argv[1 + from]), .events = POLLIN};
        for (unsigned to = 0; to < from; to++) {
            const uint64_t round_trip_us = number(argv[PLACES + from + to]);
            lines[from][to].delay_ns = lines[to][from].delay_ns = round_trip_us * 1000 / 2;
        }
    }
    /* By default the kernel may end each wait 50 microseconds late. */
    prctl(PR_SET_TIMERSLACK, 1UL);
    for (;;)
        serve_once();
}
