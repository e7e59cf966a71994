/* Runs an atomic batch as releases up to 0.2.0 do (api/protocol/older-batches.md). That is needed
 * while one of them is connected, and always for values so large that a convoy's intent does not
 * fit beside them. proxy/coordinator/atomic.h decides the next step, and each step runs as an
 * operation of the service. */
#include "proxy/service/atomic/internal.h"
#include "proxy/service/atomic/older_turns.h"
#include "proxy/service/intents/decided.h"
#include "quorate/testpoints.h"

/* The timeout of steps that run after the client has been answered. */
#define TIDY_TIMEOUT_MS QUO_TIMEOUT_DEFAULT_MS
/* The most attempts per request. An attempt is repeated if it took too long and met a cutoff. */
#define ATTEMPTS_MAX 8u

struct older_write;

/* The step that is running on a key. Steps on the same key run one after the other. */
struct key_step {
    struct older_write *several;
    uint8_t key; /* Its position in the order of keys. */
    enum quo_atomic_step type;
    enum quo_status refusal; /* Why it could not be submitted, until that has been reported. */
};

struct older_write {
    struct quo_job job;
    quo_atomic_fn *answer;
    void *context;
    struct quo_atomic machine;
    struct quo_opid opid, attempt;
    uint64_t digest;
    uint32_t attempts;
    uint64_t above; /* The hlc of the last cutoff that was met. */
    struct quo_atomic_lines lines;
    struct key_step steps[QUO_ATOMIC_MAX];
    struct quo_atomic_turn turn;
    uint8_t ttls; /* How many lines have a ttl. */
    bool is_answered;
};

static struct quo_atomic_line *line_of_key(struct older_write *s, uint8_t key)
{
    return &s->lines.list[s->lines.order[key]];
}

static void free_batch_lines(struct quo_job *job)
{
    quo_atomic_lines_free(&QUO_CONTAINER_OF(job, struct older_write, job)->lines);
}

/* ---- the answer ---- */

/* Returns the line that was refused. If another attempt made the refusal, the line's response is
 * taken from what the deciding key remembers. */
static uint8_t prepare_refused_line(struct older_write *s, const struct quo_atomic_effect *effect)
{
    const uint8_t home = s->lines.order[s->lines.count - 1];
    const uint8_t line =
        effect->line > 0 && effect->line <= s->lines.count ? (uint8_t)(effect->line - 1) : home;
    struct quo_atomic_line *refused = &s->lines.list[line];
    const struct quo_response *decided = &s->lines.list[home].response;
    const struct quo_change_result *change = &refused->response.change;
    const bool is_the_same = refused->response.verdict == QUO_VERDICT_DECLINED &&
                             (uint8_t)change->code == effect->code &&
                             change->counter == decided->change.counter;

    if (line == home || is_the_same)
        return line;
    refused->response = *decided;
    refused->response.record = (struct quo_record){.flags = 0};
    refused->response.receipt.version = refused->response.change.changed = QUO_VERSION_NONE;
    return line;
}

/* Hides the operation id from a line whose key cannot be used to look the operation up. */
static void hide_operation_id(struct quo_response *response)
{
    response->is_consensus = false;
    response->opid = (struct quo_opid){{0}};
}

/* The decision applies to all lines, whichever step produced each line's response. */
static void copy_decision_to_lines(struct older_write *s)
{
    struct quo_change_result *decided = &line_of_key(s, s->lines.count - 1)->response.change;

    /* If an operator stated that the batch took effect, that decision wrote no value. */
    if (decided->code == QUO_CHANGE_DONE && decided->replayed && !decided->has_counter)
        decided->changed = QUO_VERSION_NONE;
    for (uint8_t i = 0; i < s->lines.count; i++) {
        s->lines.list[i].response.change.replayed = decided->replayed;
        s->lines.list[i].response.since = QUO_SINCE_EVER;
    }
}

/* A check writes no value, so it has no ETag to report or to look up. */
static void hide_etags_of_checks(struct older_write *s)
{
    for (uint8_t i = 0; i < s->lines.count; i++) {
        struct quo_response *response = &s->lines.list[i].response;

        if (s->lines.list[i].request.type != QUO_REQUEST_CHECK)
            continue;
        hide_operation_id(response);
        response->receipt.version = response->change.changed = QUO_VERSION_NONE;
    }
}

static uint8_t finalize_responses(struct older_write *s, const struct quo_atomic_effect *effect)
{
    const uint8_t line = s->lines.order[effect->key];
    struct quo_response *response = &s->lines.list[line].response;

    switch (effect->ending) {
    case QUO_ATOMIC_WRITTEN:
        copy_decision_to_lines(s);
        hide_etags_of_checks(s);
        break;
    case QUO_ATOMIC_REFUSED:
        /* A convoy records a refusal only at its line's key, so the last key takes it for new. */
        line_of_key(s, s->lines.count - 1)->response.change.replayed |=
            line_of_key(s, s->machine.held)->response.change.replayed;
        copy_decision_to_lines(s);
        return prepare_refused_line(s, effect);
    case QUO_ATOMIC_UNDONE:
        if (response->outcome != QUO_NOT_APPLIED) {
            response->verdict = QUO_VERDICT_TIMEOUT;
            response->outcome = QUO_NOT_APPLIED;
        }
        if (response->verdict != QUO_VERDICT_DECLINED)
            hide_operation_id(response);
        break;
    case QUO_ATOMIC_LATE:
        copy_decision_to_lines(s);
        response->verdict = QUO_VERDICT_TIMEOUT;
        response->outcome = QUO_APPLIED;
        break;
    case QUO_ATOMIC_LOST:
        response->verdict = QUO_VERDICT_DECLINED;
        response->change.code = QUO_CHANGE_HISTORY_LOST;
        break;
    case QUO_ATOMIC_UNKNOWN:
        break;
    }
    return line;
}

static void deliver_answer(struct older_write *s, const struct quo_atomic_effect *effect)
{
    const struct quo_atomic_answer answer = {
        .ending = effect->ending,
        .line = finalize_responses(s, effect),
        .count = s->lines.count,
        .responses = s->lines.responses,
    };

    s->is_answered = true;
    if (quo_job_answers(&s->job))
        s->answer(s->context, &answer);
}

/* ---- steps ---- */

static void perform_state_machine_effects(struct older_write *s,
                                          const struct quo_atomic_effects *effects);

/* A convoy may have refused the batch at this key since its hold failed, and has then answered with
 * the sum of that moment. Later convoys will find that entry first, so it counts. */
static void use_counter_of_earlier_refusal(struct older_write *s,
                                           const struct quo_response *response)
{
    struct quo_change_result *decided = &line_of_key(s, s->lines.count - 1)->response.change;

    if (response->verdict == QUO_VERDICT_DECLINED && response->change.code == decided->code)
        decided->counter = response->change.counter;
}

static void on_key_step_response(void *context, const struct quo_response *response)
{
    const struct key_step *step = context;
    struct older_write *s = step->several;
    struct quo_atomic_effects effects;
    struct quo_atomic_event event;

    switch (step->type) {
    case QUO_ATOMIC_HOLD:
        event = quo_atomic_event_of_hold_reply(response);
        event.line = (uint8_t)(s->lines.order[step->key] + 1);
        break;
    case QUO_ATOMIC_DECIDE:
    case QUO_ATOMIC_REFUSE:
        event = quo_atomic_event_of_decide_reply(response);
        while (event.line_key < s->lines.count - 1 &&
               s->lines.order[event.line_key] + 1 != event.line)
            event.line_key++;
        break;
    default:
        event = (struct quo_atomic_event){
            .result = response->verdict == QUO_VERDICT_WRITTEN ? QUO_ATOMIC_DONE : QUO_ATOMIC_OPEN};
        break;
    }
    event.key = step->key;
    const bool is_unrecorded =
        step->type == QUO_ATOMIC_REFUSE &&
        (event.result == QUO_ATOMIC_OPEN || event.result == QUO_ATOMIC_MAYBE);
    if (!s->is_answered && (s->machine.phase != QUO_ATOMIC_REMEMBERING || is_unrecorded))
        quo_atomic_store_line_response(&s->job, line_of_key(s, step->key), response);
    else if (!s->is_answered && step->type == QUO_ATOMIC_REFUSE)
        use_counter_of_earlier_refusal(s, response);
    /* No more steps run on the deciding key, so other batches may have it. */
    if (step->key == s->lines.count - 1)
        quo_turns_release_last_key(quo_service_get_atomic_queue(s->job.service), &s->turn);
    quo_atomic_handle_event(&s->machine, &event, &effects);
    perform_state_machine_effects(s, &effects);
}

/* Reports the first step that could not be submitted, and comes back for the next. */
static void report_refused_step(struct quo_job *job)
{
    struct older_write *s = QUO_CONTAINER_OF(job, struct older_write, job);
    struct quo_response response = {.verdict = QUO_VERDICT_REFUSED,
                                    .outcome = QUO_NOT_APPLIED,
                                    .receipt.level = QUO_LEVEL_STRONG};

    for (struct key_step *step = s->steps; step < s->steps + s->lines.count; step++) {
        if (step->refusal == QUO_OK)
            continue;
        response.refusal = step->refusal;
        step->refusal = QUO_OK;
        quo_job_defer(job, report_refused_step);
        on_key_step_response(step, &response);
        return;
    }
}

static struct quo_part make_key_step_params(const struct older_write *s,
                                            const struct quo_atomic_effect *effect)
{
    static const enum quo_part_type types[] = {
        [QUO_ATOMIC_HOLD] = QUO_PART_HOLD,     [QUO_ATOMIC_DECIDE] = QUO_PART_DECIDE,
        [QUO_ATOMIC_REFUSE] = QUO_PART_REFUSE, [QUO_ATOMIC_CARRY] = QUO_PART_CARRY,
        [QUO_ATOMIC_DROP] = QUO_PART_DROP,
    };
    const uint8_t home = s->lines.order[s->lines.count - 1];
    const bool decides = effect->step == QUO_ATOMIC_DECIDE;
    /* The line's key records what the last key has recorded, perhaps for another attempt. */
    const uint8_t source =
        s->machine.phase == QUO_ATOMIC_REMEMBERING ? home : s->lines.order[s->machine.held];
    const struct quo_response *refusal = &s->lines.list[source].response;

    return (struct quo_part){
        .type = types[effect->step],
        .attempt = s->attempt,
        .set = effect->set,
        .decided = effect->decided,
        .from = effect->from,
        .ns = s->lines.list[home].request.ns->id,
        .key = s->lines.list[home].request.key,
        .code = (enum quo_change_code)effect->code,
        .line = decides ? (uint8_t)(home + 1) : effect->line,
        .counter = effect->code == QUO_CHANGE_BOUND ? refusal->change.counter : 0,
    };
}

static void submit_batch_key_step(struct older_write *s, const struct quo_atomic_effect *effect)
{
    struct key_step *step = &s->steps[effect->key];
    struct quo_request request = line_of_key(s, effect->key)->request;
    const struct quo_part part = make_key_step_params(s, effect);
    const bool is_change = effect->step == QUO_ATOMIC_HOLD || effect->step == QUO_ATOMIC_DECIDE;

    *step = (struct key_step){s, effect->key, effect->step, QUO_OK};
    if (!is_change) {
        request.type = QUO_REQUEST_RESOLVE;
        request.write =
            (struct quo_write){.since = QUO_MAX(effect->from, s->machine.set[effect->key].hlc)};
    }
    request.write.has_opid = true;
    request.write.opid = s->opid;
    request.write.digest = s->digest;
    request.write.part = &part;
    request.above = effect->above;
    /* The ttls of the batch may count from this intent's version, so its ballot must not be one
     * that was promised in advance, which could be old. */
    if (is_change && s->ttls > 0 && quo_version_is_none(effect->set))
        request.above = quo_service_now_ms(s->job.service) << 16;
    if (is_change)
        request.above = QUO_MAX(request.above, s->above);
    request.consistency.timeout_ms = s->is_answered ? TIDY_TIMEOUT_MS : quo_job_left_ms(&s->job);
    step->refusal = quo_service_submit(s->job.service, &request, on_key_step_response, step, NULL);
    if (step->refusal != QUO_OK)
        quo_job_defer(&s->job, report_refused_step);
}

static void retry_batch(struct older_write *s);

static void perform_state_machine_effects(struct older_write *s,
                                          const struct quo_atomic_effects *effects)
{
    for (uint8_t i = 0; i < effects->count; i++) {
        if (effects->list[i].step == QUO_ATOMIC_ANSWER)
            deliver_answer(s, &effects->list[i]);
        else
            submit_batch_key_step(s, &effects->list[i]);
    }
    if (!quo_atomic_is_over(&s->machine))
        return;
    quo_turns_remove_batch(quo_service_get_atomic_queue(s->job.service), &s->turn);
    if (s->is_answered)
        quo_job_end(&s->job);
    else
        retry_batch(s);
}

/* ---- waiting for a turn ---- */

static void time_out_batch(struct quo_sleeper *sleeper)
{
    struct older_write *s = QUO_CONTAINER_OF(sleeper, struct older_write, job.sleeper);
    const struct quo_atomic_effect effect = {.step = QUO_ATOMIC_ANSWER,
                                             .ending = QUO_ATOMIC_UNDONE};

    quo_atomic_store_line_failure(&s->job, line_of_key(s, 0), QUO_VERDICT_TIMEOUT, QUO_OK);
    deliver_answer(s, &effect);
    quo_turns_remove_batch(quo_service_get_atomic_queue(s->job.service), &s->turn);
    quo_job_end(&s->job);
}

static void start_batch_attempt(struct quo_job *job)
{
    struct older_write *s = QUO_CONTAINER_OF(job, struct older_write, job);
    struct quo_atomic_effects effects;

    if (quo_atomic_is_too_late_to_start(quo_job_elapsed_us(&s->job),
                                        quo_job_left_ms(&s->job) * UINT64_C(1000),
                                        quo_job_phase_us(&s->job))) {
        time_out_batch(&s->job.sleeper);
        return;
    }
    const uint64_t now = quo_job_tick(&s->job).hlc;
    s->attempt = quo_opid_make(now, quo_random(s->job.env));
    s->attempt.bytes[0] |= QUO_ATTEMPT_HEEDS_CUTOFF;
    quo_atomic_start_attempt(&s->machine, s->lines.count, s->ttls, QUO_MAX(now, s->above),
                             &effects);
    perform_state_machine_effects(s, &effects);
}

static void on_turn_come(struct quo_atomic_turn *turn)
{
    struct older_write *s = QUO_CONTAINER_OF(turn, struct older_write, turn);

    quo_job_cancel_sleep(&s->job);
    quo_job_defer(&s->job, start_batch_attempt);
}

static void queue_for_keys(struct older_write *s)
{
    s->turn.count = s->lines.count;
    s->turn.come = on_turn_come;
    for (uint8_t i = 0; i < s->lines.count; i++) {
        const struct quo_request *request = &line_of_key(s, i)->request;
        s->turn.keys[i] = quo_job_hash(&s->job, request->ns->id, request->key);
    }
    quo_job_sleep(&s->job, s->job.deadline_us, time_out_batch);
    quo_turns_queue_batch(quo_service_get_atomic_queue(s->job.service), &s->turn);
}

static void retry_batch(struct older_write *s)
{
    s->above = s->machine.cutoff.hlc;
    if (++s->attempts < ATTEMPTS_MAX && quo_mono_us(s->job.env) < s->job.deadline_us)
        queue_for_keys(s);
    else
        time_out_batch(&s->job.sleeper);
}

enum quo_status quo_older_write_atomic(struct quo_service *service,
                                       const struct quo_atomic_request *request,
                                       quo_atomic_fn *answer, void *context,
                                       struct quo_job **ret_job)
{
    struct quo_job *job = NULL;
    enum quo_status status = quo_job_new(service, sizeof(struct older_write),
                                         quo_atomic_lines_size(request), request->timeout_ms, &job);

    QUO_REQUIRE(quo_opid_is_atomic(&request->opid) && (request->digest & QUO_PART_LINES) == 0);
    if (status != QUO_OK)
        return status;
    struct older_write *s = QUO_CONTAINER_OF(job, struct older_write, job);
    job->release = free_batch_lines;
    s->answer = answer;
    s->context = context;
    s->opid = request->opid;
    s->digest = request->digest;
    for (uint8_t i = 0; i < request->count; i++)
        s->ttls += request->lines[i].write.ttl_ms != 0;
    status = quo_atomic_lines_copy(request, &s->lines);
    if (status == QUO_OK)
        queue_for_keys(s);
    return quo_job_started(job, status, ret_job);
}
