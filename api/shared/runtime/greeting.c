/* Connects to a node once, to ask for its id and its gauges. */
#include "quorate/greeting.h"

#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/shared/runtime/link.h"

#define LIFE_US 5000000u
/* A node that has not said within this time whether it takes writes is accepted anyway. */
#define GAUGE_US 1000000u
#define TICK_US 20000u

struct guest {
    struct quo_link link;
    struct quo_timed timed;
    struct quo_net_stats stats;
    quo_greeted_fn *done;
    void *context;
    uint64_t cluster;
    uint64_t end_us, tick_us;
    uint64_t asked_us;         /* When the node was asked whether it takes writes; 0 if not yet. */
    struct quo_lookup *lookup; /* The DNS lookup in progress, or NULL. */
    struct quo_addresses addresses;
    uint32_t tried;
    uint64_t replica; /* The id in the node's HELLO. */
    uint64_t gauges[QUO_GAUGE_COUNT];
    bool is_over;
    char why[200];
};

static struct guest *greeting_of_link(struct quo_link *link)
{
    return QUO_CONTAINER_OF(link, struct guest, link);
}

static void connect_to_next_address(struct guest *guest)
{
    while (guest->tried < guest->addresses.count) {
        if (quo_link_connect(&guest->link, &guest->addresses.at[guest->tried++]))
            return;
    }
    guest->is_over = true;
}

static enum quo_status on_hello(struct quo_link *link, const struct quo_msg_hello *hello)
{
    struct guest *guest = greeting_of_link(link);

    if (hello->cluster != guest->cluster)
        snprintf(guest->why, sizeof guest->why,
                 "its data are of the cluster %016" PRIx64
                 "; make an empty directory for %016" PRIx64 " with quorate-node --init",
                 hello->cluster, guest->cluster);
    else if (hello->replica == 0)
        snprintf(guest->why, sizeof guest->why, "it is not a storage node");
    else
        guest->replica = hello->replica;
    return guest->replica != 0 ? QUO_OK : QUO_WRONG_CLUSTER;
}

static void on_link_up(struct quo_link *link)
{
    const struct quo_msg_gauge message = {.count_max = QUO_GAUGE_COUNT};
    struct guest *guest = greeting_of_link(link);
    uint8_t *body;

    if (quo_link_reserve(link, quo_msg_gauge_size(&message), &body) != QUO_OK) {
        guest->is_over = true;
        return;
    }
    quo_msg_gauge_encode(&message, body);
    quo_link_seal(link, QUO_MESSAGE_GAUGE, 1);
    guest->asked_us = quo_mono_us(quo_loop_env(link->loop));
}

/* A node that takes no writes is refused, because a plan would begin and then wait for it. */
static void on_gauges_reply(struct quo_link *link, const struct quo_frame *frame)
{
    struct guest *guest = greeting_of_link(link);
    struct quo_msg_gauges says;

    guest->is_over = true;
    if (frame->type != QUO_MESSAGE_GAUGES || quo_msg_gauges_decode(frame->body, &says) != QUO_OK)
        return;
    for (size_t i = 0; i < QUO_GAUGE_COUNT && (i + 1) * 8 <= says.values.len; i++)
        guest->gauges[i] = quo_get_u64(says.values.data + i * 8);
    if (guest->gauges[QUO_GAUGE_TAKES_WRITES] != 0)
        return;
    guest->replica = 0;
    snprintf(guest->why, sizeof guest->why,
             "it takes no writes, because its disk is full or broken; its log says which");
}

static void on_link_end(struct quo_link *link, const struct quo_link_end *end, bool was_up)
{
    struct guest *guest = greeting_of_link(link);
    const bool may_be_plain = link->secure && !was_up && quo_member_tls_allows_plaintext(link->tls);

    if (guest->is_over)
        return;
    guest->replica = guest->asked_us = 0;
    if (guest->why[0] == '\0' || end->fate != QUO_LINK_REFUSED)
        snprintf(guest->why, sizeof guest->why, "%.*s", (int)end->text.len,
                 (const char *)end->text.data);
    if (may_be_plain && !link->plain) {
        link->plain = true;
        guest->tried--;
    }
    connect_to_next_address(guest);
}

/* The link is closed here, because it must not be closed from its own callbacks. */
static void report_and_end_greeting(struct guest *guest)
{
    struct quo_loop *loop = guest->link.loop;
    struct quo_greeted greeted;

    if (guest->link.state != QUO_LINK_UP)
        guest->replica = 0;
    quo_link_close(&guest->link);
    quo_lookup_free(guest->lookup);
    quo_loop_remove_timed(loop, &guest->timed);
    if (guest->replica == 0 && guest->why[0] == '\0')
        snprintf(guest->why, sizeof guest->why, "it does not answer");
    greeted = (struct quo_greeted){.replica = guest->replica, .why = guest->why};
    memcpy(greeted.gauges, guest->gauges, sizeof greeted.gauges);
    guest->done(guest->context, &greeted);
    free(guest);
}

static void poll_dns_lookup(struct guest *guest)
{
    int error;

    if (!quo_lookup_done(guest->lookup, &guest->addresses, &error))
        return;
    quo_lookup_free(guest->lookup);
    guest->lookup = NULL;
    if (error == 0) {
        connect_to_next_address(guest);
        return;
    }
    snprintf(guest->why, sizeof guest->why, "%s", gai_strerror(error));
    guest->is_over = true;
}

static uint64_t next_tick_time(struct quo_timed *timed)
{
    const struct guest *guest = QUO_CONTAINER_OF(timed, const struct guest, timed);

    return guest->is_over ? 0 : guest->tick_us;
}

static void on_greeting_tick(struct quo_timed *timed, uint64_t mono_us)
{
    struct guest *guest = QUO_CONTAINER_OF(timed, struct guest, timed);

    guest->tick_us = mono_us + TICK_US;
    if (!guest->is_over && guest->lookup != NULL)
        poll_dns_lookup(guest);
    if (!guest->is_over && guest->link.state != QUO_LINK_CLOSED)
        quo_link_tick(&guest->link, mono_us);
    if (guest->asked_us != 0 && mono_us >= guest->asked_us + GAUGE_US)
        guest->is_over = true;
    if (guest->is_over || mono_us >= guest->end_us)
        report_and_end_greeting(guest);
}

bool quo_greet_node_for_id_and_gauges(const struct quo_greeting *greeting, quo_greeted_fn *done,
                                      void *context)
{
    static const struct quo_link_ops ops = {.on_hello = on_hello,
                                            .on_up = on_link_up,
                                            .on_frame = on_gauges_reply,
                                            .on_end = on_link_end};
    const uint64_t now_us = quo_mono_us(quo_loop_env(greeting->loop));
    struct guest *guest = calloc(1, sizeof *guest);

    if (guest == NULL)
        return false;
    guest->link.ops = &ops;
    guest->link.loop = greeting->loop;
    guest->link.stats = &guest->stats;
    guest->link.tls = greeting->tls;
    guest->link.hello.cluster = guest->cluster = greeting->cluster;
    guest->link.hello.epoch = greeting->epoch;
    memset(guest->gauges, 0xff, sizeof guest->gauges); /* QUO_GAUGE_UNKNOWN */
    guest->done = done;
    guest->context = context;
    guest->tick_us = now_us + TICK_US;
    guest->end_us = now_us + LIFE_US;
    guest->timed.deadline = next_tick_time;
    guest->timed.expire = on_greeting_tick;
    quo_loop_add_timed(greeting->loop, &guest->timed);
    if (quo_resolve(greeting->host, greeting->port, AI_NUMERICHOST, &guest->addresses) == 0)
        connect_to_next_address(guest);
    else
        guest->lookup = quo_lookup_start(greeting->host, greeting->port);
    return true;
}
