/* Without a quorum, a proxy takes the newest map that any surviving node has. */
#include "proxy/cluster/survivors.h"
#include "tests/unit/service/fake.h"

static struct fake f;
static struct quo_map_snapshot own;
static char found[16];

static void keep_map(void *context, const struct quo_state_answer *answer)
{
    (void)context;
    assert_int_equal(answer->result, QUO_STATE_DONE);
    snprintf(found, sizeof found, "%.*s %d", (int)answer->bytes.len, answer->bytes.data,
             (int)answer->version.hlc);
}

static void answer_with_map(uint32_t epoch, const char *text)
{
    const struct fake_frame asked = fake_next(&f, QUO_MESSAGE_MAP);
    const struct quo_msg_mapped mapped = {.epoch = epoch, .text = quo_slice_of(text)};
    uint8_t body[64];

    quo_msg_mapped_encode(&mapped, body);
    const struct quo_frame frame = {QUO_MESSAGE_MAPPED, asked.id,
                                    quo_slice(body, quo_msg_mapped_size(&mapped))};
    f.transport.events->on_frame(f.transport.receiver, asked.peer, &frame);
}

TEST(the_newest_map_wins_unless_its_text_is_missing)
{
    struct quo_map_snapshot *const newest = &own;
    struct quo_survivors survivors;

    own.map.epoch = 2;
    own.text = quo_slice_of("own");
    fake_init(&f);
    fake_start(&f, 0, 0);
    quo_survivors_init(&survivors, f.service, &f.map, &newest);
    survivors.state.ops->get(&survivors.state, QUO_STATE_MAP, keep_map, NULL);
    answer_with_map(1, "");
    answer_with_map(4, "newest");
    answer_with_map(3, "newer");
    answer_with_map(5, "");
    assert_string_equal(found, "newest 4");
    fake_stop(&f);
}
