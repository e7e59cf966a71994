#include "storage-node/engine/rocksdb/readers.h"

#include <sys/resource.h>

#define LOADS_AT_ONCE 32u /* loads that a reader takes at once */

/* Moves the first `count` loads, at least one, to the end of another list. */
static void move_loads_between_lists(struct quo_load_list *from, uint32_t count,
                                     struct quo_load_list *to)
{
    struct quo_load *first = from->first, *last = count == from->count ? from->last : first;

    for (uint32_t i = 1; i < count && count < from->count; i++)
        last = last->engine;
    from->first = last->engine;
    from->count -= count;
    last->engine = NULL;
    if (to->count == 0)
        to->first = first;
    else
        to->last->engine = first;
    to->last = last;
    to->count += count;
}

/* A device serves several threads at once, so while reads go to the device each thread takes only
 * one load. A range that may be long is also taken alone. Requires the mutex and a waiting load. */
static uint32_t count_next_group(const struct quo_readers *readers)
{
    const struct quo_load *load = readers->waiting.first;
    const uint32_t max = readers->is_from_disk ? 1 : QUO_MIN(readers->waiting.count, LOADS_AT_ONCE);
    uint32_t count = 0;

    for (; count < max && (load->range == NULL || load->range->is_short); load = load->engine)
        count++;
    return QUO_MAX(count, 1u);
}

/* Returns how much this thread has read from devices, as opposed to the kernel's cache. */
static long count_device_reads(void)
{
    struct rusage usage;

    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_inblock : 0;
}

/* Returns false when the thread shall end. */
static bool wait_and_take_loads(struct quo_readers *readers, struct quo_load_list *ret)
{
    *ret = (struct quo_load_list){0};
    pthread_mutex_lock(&readers->mutex);
    readers->idle++;
    while (readers->waiting.count == 0 && !readers->is_stopping)
        pthread_cond_wait(&readers->came, &readers->mutex);
    readers->idle--;
    if (readers->waiting.count > 0)
        move_loads_between_lists(&readers->waiting, count_next_group(readers), ret);
    const bool wakes_next = readers->waiting.count > 0 && readers->idle > 0;
    pthread_mutex_unlock(&readers->mutex);
    if (wakes_next)
        pthread_cond_signal(&readers->came);
    return ret->count > 0;
}

/* `is_from_disk` is NULL if no reader has done them. */
static void post_finished_loads(struct quo_readers *readers, struct quo_load_list *group,
                                const bool *is_from_disk)
{
    pthread_mutex_lock(&readers->mutex);
    const bool is_first = readers->done.count == 0;
    move_loads_between_lists(group, group->count, &readers->done);
    if (is_from_disk != NULL)
        readers->is_from_disk = *is_from_disk;
    pthread_mutex_unlock(&readers->mutex);
    /* One message wakes the loop for all that is done by then. */
    if (is_first)
        readers->mailbox->ops->post(readers->mailbox, &readers->done_task);
}

static void *run_reader_thread(void *context)
{
    struct quo_readers *readers = context;
    struct quo_load_list group;
    long device_reads = 0;

    readers->begin();
    while (wait_and_take_loads(readers, &group)) {
        const long before = device_reads;
        readers->serve(readers, group.first);
        device_reads = count_device_reads();
        post_finished_loads(readers, &group, &(bool){device_reads != before});
    }
    return NULL;
}

void quo_readers_init(struct quo_readers *readers)
{
    pthread_mutex_init(&readers->mutex, NULL);
    pthread_cond_init(&readers->came, NULL);
}

bool quo_readers_start(struct quo_readers *readers, uint32_t count)
{
    QUO_REQUIRE(count >= 1 && count <= QUO_READERS_MAX);
    while (readers->thread_count < count && pthread_create(&readers->threads[readers->thread_count],
                                                           NULL, run_reader_thread, readers) == 0)
        readers->thread_count++;
    return readers->thread_count == count;
}

void quo_readers_stop(struct quo_readers *readers)
{
    pthread_mutex_lock(&readers->mutex);
    readers->is_stopping = true;
    pthread_cond_broadcast(&readers->came);
    pthread_mutex_unlock(&readers->mutex);
    for (uint32_t i = 0; i < readers->thread_count; i++)
        pthread_join(readers->threads[i], NULL);
    pthread_mutex_destroy(&readers->mutex);
    pthread_cond_destroy(&readers->came);
}

void quo_readers_stage_load(struct quo_readers *readers, struct quo_load *load)
{
    load->engine = NULL;
    move_loads_between_lists(&(struct quo_load_list){load, load, 1}, 1, &readers->gathered);
}

void quo_readers_offer_staged_loads(struct quo_readers *readers,
                                    bool (*serve)(void *context, struct quo_load *load),
                                    void *context)
{
    struct quo_load_list staged = readers->gathered, done = {0};

    readers->gathered = (struct quo_load_list){0};
    while (staged.count > 0)
        move_loads_between_lists(&staged, 1,
                                 serve(context, staged.first) ? &done : &readers->gathered);
    if (done.count > 0)
        post_finished_loads(readers, &done, NULL);
}

void quo_readers_submit_staged_loads(struct quo_readers *readers)
{
    if (readers->gathered.count == 0)
        return;
    pthread_mutex_lock(&readers->mutex);
    move_loads_between_lists(&readers->gathered, readers->gathered.count, &readers->waiting);
    pthread_mutex_unlock(&readers->mutex);
    /* Signal outside the lock, or the reader would wake only to wait for it. A reader that leaves
     * loads in the queue wakes the next one. */
    pthread_cond_signal(&readers->came);
}

struct quo_load *quo_readers_take_finished_loads(struct quo_readers *readers)
{
    pthread_mutex_lock(&readers->mutex);
    struct quo_load *first = readers->done.first;
    readers->done = (struct quo_load_list){0};
    pthread_mutex_unlock(&readers->mutex);
    return first;
}

bool quo_readers_have_backlog(struct quo_readers *readers)
{
    pthread_mutex_lock(&readers->mutex);
    const bool are_short = readers->waiting.count > readers->idle;
    pthread_mutex_unlock(&readers->mutex);
    return are_short;
}
