/* A snapshot's search for a proof that a record has taken effect (api/protocol/snapshots.md). */
#include "tests/unit/service/scripted_nodes.h"

#include "tests/unit/service/mutants/needed.h"

/* One of two counted replicas has a record of consensus, and a blind write has replaced it since.
 */
static bool is_overwritten_record_shown(void)
{
    const struct quo_slice key = quo_slice_of("key");
    uint8_t ring[QUO_RING_BYTES_MAX];
    struct quo_ring_past past = {0};
    const struct quo_ring_entry entry = {quo_opid_make(AT_MS(950).hlc, 1), AT_MS(950),
                                         QUO_CHANGE_DONE, 0, 0};
    struct quo_record unproven = {.version = AT_MS(950), .changed = AT_MS(950)};
    const struct quo_record blind = {.flags = QUO_RECORD_BLIND, .version = AT_MS(1050)};

    assert_int_equal(quo_ring_append(&past, &entry, 600, ring, &past), QUO_OK);
    unproven.ring = past.ring;
    start_nodes(NULL);
    f.map.namespaces[1].kind = QUO_KIND_MIXED;
    read_as_of(1000);
    open_snapshot(QUO_MEMBER(1) | QUO_MEMBER(2));
    for (int step = 0; a.calls == 0 && step < 20; step++) {
        pass_ms(0);
        if (f.first < f.count && f.frames[f.first].type == QUO_MESSAGE_QUERY) {
            answer_read(QUO_MESSAGE_QUERY, key, QUO_OK, &blind);
        } else if (f.first < f.count && f.frames[f.first].type == QUO_MESSAGE_AS_OF) {
            answer_read(QUO_MESSAGE_AS_OF, key, QUO_OK, &unproven);
            answer_read(QUO_MESSAGE_AS_OF, key, QUO_OK, NULL);
        } else if (f.first < f.count) {
            const struct fake_frame frame = fake_next(&f, QUO_MESSAGE_SNAPSHOT);
            DELIVER_MESSAGE(&f.transport, frame.peer, frame.id, SNAPSHOTS, snapshots,
                            .status = QUO_OK);
        }
    }
    assert_int_equal(a.calls, 1);
    stop_nodes(NULL);
    return a.response.verdict == QUO_VERDICT_FOUND;
}

TEST(a_blind_write_ends_the_search)
{
    EXPECT_ONLY_WITHOUT(QUO_MUTANT_BLIND_WRITE_NEEDS_PROOF, is_overwritten_record_shown());
}
