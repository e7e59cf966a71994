#include "proxy/service/wait/job_wait.h"

#include <stdlib.h>

static struct quo_job_wait *of(struct quo_wait *wait)
{
    return QUO_CONTAINER_OF(wait, struct quo_job_wait, wait);
}

static enum quo_status begin_read(struct quo_wait *wait)
{
    struct quo_service *service = wait->service;
    const quo_ticket id = wait->id;
    struct quo_job *job = NULL;
    const enum quo_status status = of(wait)->read(of(wait), &job);

    /* It may be answered by now, and gone. */
    if (status == QUO_OK && job != NULL && quo_waits_has(service, id))
        of(wait)->reading = job;
    return status;
}

static void give_up(struct quo_wait *wait)
{
    if (of(wait)->reading != NULL)
        quo_job_abandon(of(wait)->reading);
    if (of(wait)->give_up != NULL)
        of(wait)->give_up(of(wait));
}

static void release(struct quo_wait *wait)
{
    free(of(wait));
}

enum quo_status quo_job_wait_begin(struct quo_job_wait *self, uint32_t wait_ms,
                                   quo_ticket *ret_ticket)
{
    static const struct quo_wait_ops ops = {begin_read, give_up, release};

    self->wait.ops = &ops;
    return quo_wait_begin(&self->wait, wait_ms, ret_ticket);
}

/* 0: never. What is over already counts as about to end: it will be gone at the next look. */
static uint64_t left_ms(const struct quo_service *service, uint64_t expires_ms)
{
    const uint64_t now_ms = quo_service_now_ms(service);

    if (expires_ms == UINT64_MAX)
        return 0;
    return expires_ms > now_ms ? expires_ms - now_ms : 1;
}

bool quo_job_wait_answers(struct quo_job_wait *self, bool has_seen, bool is_news,
                          uint64_t expires_ms)
{
    struct quo_wait *wait = &self->wait;

    self->reading = NULL;
    if (!quo_wait_accepts(wait, has_seen, is_news)) {
        quo_wait_hold(wait, has_seen, has_seen ? left_ms(wait->service, expires_ms) : 0);
        return false;
    }
    quo_wait_leave(wait);
    return true;
}
