/* Whole HTTP/2 conversations as the guard sees them, with the calls that the server makes. Every
 * four bytes of input are one step of a client that keeps the rules. The guard must never cut it
 * off, and must always know how many bytes of bodies it has left unfinished. */
#include "tests/fuzz/fuzz.h"

#include "proxy/http/syntax/guard.h"

enum { DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PING = 6, WINDOW_UPDATE = 8, CONTINUATION };
enum { END_STREAM = 1, END_HEADERS = 4, PADDED = 8, HAS_PRIORITY = 0x20, EXTENSION = 0x10 };
enum step { REQUEST, UPLOAD, PIECE, LAST_PIECE, TRAILERS, CANCEL, REFUSE, STOP, CONTROL, STEPS };

#define FRAME_HEAD 9u
#define PAYLOAD_MAX 16384u
#define STEP_US 10000u  /* A hundred steps a second are within every limit of a rate. */
#define STEPS_MAX 8000u /* So many frames are within the limit on unfinished bodies. */
#define INDEXED_FIELD 0x82

static struct talk {
    struct quo_guard guard;
    uint64_t now_us;
    uint32_t piece; /* The bytes arrive in pieces of this size. */
    uint32_t last_id, count;
    struct upload {
        uint32_t id, bytes;
        bool is_refused;
    } uploads[QUO_HTTP_STREAMS_MAX];
} talk;

/* All of the payload is `fill`, which is also the length of the padding if there is any. */
static void send_frame(uint8_t type, uint8_t flags, uint32_t id, uint32_t len, uint8_t fill)
{
    static uint8_t frame[FRAME_HEAD + PAYLOAD_MAX];

    quo_put_u32(frame, len << 8 | type);
    frame[4] = flags;
    quo_put_u32(frame + 5, id);
    memset(frame + FRAME_HEAD, fill, len);
    for (size_t at = 0; at < FRAME_HEAD + len; at += talk.piece) {
        const struct quo_slice piece =
            quo_slice(frame + at, QUO_MIN(talk.piece, FRAME_HEAD + len - at));

        QUO_INVARIANT(quo_guard_feed(&talk.guard, piece, false, talk.now_us) == QUO_FLOOD_NONE);
    }
}

/* The bits of `shape` choose padding, a priority, a second frame, and the number of fields. */
static void send_block(uint32_t id, uint8_t flags, uint8_t shape)
{
    const uint8_t extras = shape & (PADDED | HAS_PRIORITY);
    const bool is_cut = (shape & 1) != 0;
    const uint32_t fields = 1u + shape / 8;

    send_frame(HEADERS, flags | extras | (is_cut ? 0 : END_HEADERS), id,
               fields + ((extras & PADDED) != 0 ? 1 + INDEXED_FIELD : 0) +
                   ((extras & HAS_PRIORITY) != 0 ? 5 : 0),
               INDEXED_FIELD);
    if (is_cut)
        send_frame(CONTINUATION, END_HEADERS, id, fields, INDEXED_FIELD);
}

static void continue_upload(enum step step, struct upload *upload, uint8_t size)
{
    const uint32_t len = size * (PAYLOAD_MAX / 256);

    if (step == PIECE) {
        send_frame(DATA, 0, upload->id, len, 0);
        upload->bytes += upload->is_refused ? 0 : len;
        return;
    }
    if (step == REFUSE) {
        quo_guard_refused(&talk.guard, upload->id);
        *upload = (struct upload){.id = upload->id, .is_refused = true};
        return;
    }
    if (step == STOP)
        quo_guard_stopped(&talk.guard, upload->id);
    if (step == TRAILERS)
        send_block(upload->id, END_STREAM, size);
    else if (step == CANCEL)
        send_frame(RST_STREAM, 0, upload->id, 4, 0);
    else
        send_frame(DATA, END_STREAM, upload->id, len, 0);
    *upload = talk.uploads[--talk.count];
}

static void take_step(enum step step, uint8_t choice, uint8_t size)
{
    static const uint8_t controls[][2] = {
        {PRIORITY, 5}, {SETTINGS, 6}, {PING, 8}, {WINDOW_UPDATE, 4}, {EXTENSION, 7}};
    const uint8_t *control = controls[choice % QUO_COUNT(controls)];

    if (step == CONTROL) {
        send_frame(control[0], 0, 0, control[1], 0);
    } else if (step > UPLOAD && talk.count > 0) {
        continue_upload(step, &talk.uploads[choice % talk.count], size);
    } else if (talk.count < QUO_HTTP_STREAMS_MAX) {
        talk.last_id += 2;
        send_block(talk.last_id, step == REQUEST ? END_STREAM : 0, size);
        if (step != REQUEST)
            talk.uploads[talk.count++] = (struct upload){.id = talk.last_id};
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    talk = (struct talk){.last_id = 1};
    quo_guard_init(&talk.guard);
    talk.guard.preface = 0;
    for (size_t i = 0; i < QUO_MIN(size / 4, (size_t)STEPS_MAX); i++, data += 4) {
        uint64_t unfinished = 0;

        talk.now_us += STEP_US;
        talk.piece = 1u + data[3] * data[3];
        take_step((enum step)(data[0] % STEPS), data[1], data[2]);
        for (uint32_t at = 0; at < talk.count; at++)
            unfinished += talk.uploads[at].bytes;
        quo_guard_bodies(&talk.guard, unfinished);
        QUO_INVARIANT(talk.guard.stream_count == talk.count &&
                      quo_guard_buffered_size(&talk.guard) == unfinished);
    }
    return 0;
}
