/* An allocator that a test counts and lets fail, for the code under test only: what the test and
 * its fakes allocate always succeeds. The program is linked by quo_heap_tests (CMakeLists.txt).
 */
#ifndef QUORATE_TESTS_HEAP_H
#define QUORATE_TESTS_HEAP_H

#include "quorate/transport.h"
#include "tests/support/test.h"

static struct {
    bool is_watched;  /* the code under test runs */
    uint64_t calls;   /* so far, while it was watched */
    uint64_t fail_in; /* the call that fails, counting from now; 0: none */
    bool has_failed;
} heap;

void *__real_malloc(size_t size);
void *__real_calloc(size_t count, size_t size);
void *__real_realloc(void *old, size_t size);
void *__real_reallocarray(void *old, size_t count, size_t size);
void *__wrap_malloc(size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_realloc(void *old, size_t size);
void *__wrap_reallocarray(void *old, size_t count, size_t size);

static inline bool heap_strikes(void)
{
    if (!heap.is_watched)
        return false;
    heap.calls++;
    if (heap.fail_in == 0 || --heap.fail_in > 0)
        return false;
    heap.has_failed = true;
    return true;
}
void *__wrap_malloc(size_t size)
{
    return heap_strikes() ? NULL : __real_malloc(size);
}
void *__wrap_calloc(size_t count, size_t size)
{
    return heap_strikes() ? NULL : __real_calloc(count, size);
}
void *__wrap_realloc(void *old, size_t size)
{
    return heap_strikes() ? NULL : __real_realloc(old, size);
}
void *__wrap_reallocarray(void *old, size_t count, size_t size)
{
    return heap_strikes() ? NULL : __real_reallocarray(old, count, size);
}

/* Lets the `nth` call from now fail, once; 0: none. */
static inline void heap_fail(uint64_t nth)
{
    heap.fail_in = nth;
    heap.has_failed = false;
}

/* Transports of the test, which the code under test calls and is called by. */
static struct heap_border {
    struct quo_transport *transport;
    const struct quo_transport_ops *ops;
    const struct quo_transport_events *events;
    void *receiver;
} heap_borders[8];

static inline struct heap_border *heap_border(struct quo_transport *t)
{
    size_t i = 0;

    while (heap_borders[i].transport != NULL && heap_borders[i].transport != t)
        assert_true(++i < QUO_COUNT(heap_borders));
    heap_borders[i].transport = t;
    return &heap_borders[i];
}

static inline enum quo_status heap_reserve(struct quo_transport *t, uint64_t peer, size_t len,
                                           uint8_t **ret_body)
{
    const bool was_watched = heap.is_watched;

    heap.is_watched = false;
    const enum quo_status status = heap_border(t)->ops->reserve(t, peer, len, ret_body);
    heap.is_watched = was_watched;
    return status;
}
static inline void heap_seal(struct quo_transport *t, uint64_t peer, uint8_t type, uint64_t id)
{
    const bool was_watched = heap.is_watched;

    heap.is_watched = false;
    heap_border(t)->ops->seal(t, peer, type, id);
    heap.is_watched = was_watched;
}

static inline void heap_on_frame(void *receiver, uint64_t peer, const struct quo_frame *frame)
{
    const struct heap_border *border = receiver;
    const bool was_watched = heap.is_watched;

    heap.is_watched = true;
    border->events->on_frame(border->receiver, peer, frame);
    heap.is_watched = was_watched;
}
static inline void heap_on_up(void *receiver, uint64_t peer)
{
    const struct heap_border *border = receiver;

    border->events->on_up(border->receiver, peer);
}
static inline void heap_on_down(void *receiver, uint64_t peer)
{
    const struct heap_border *border = receiver;

    border->events->on_down(border->receiver, peer);
}

/* From now on whoever receives a frame of this transport is watched, and whoever sends one is not
 * while the transport takes it. */
static inline void heap_watch(struct quo_transport *t)
{
    static const struct quo_transport_ops ops = {heap_reserve, heap_seal};
    static const struct quo_transport_events events = {heap_on_frame, heap_on_up, heap_on_down};
    struct heap_border *border = heap_border(t);

    if (t->ops != &ops)
        border->ops = t->ops;
    border->events = t->events;
    border->receiver = t->receiver;
    t->ops = &ops;
    if (t->events == NULL)
        return;
    t->events = &events;
    t->receiver = border;
}

#endif
