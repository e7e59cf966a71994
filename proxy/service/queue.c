#include "proxy/service/queue.h"

#include <stdlib.h>

enum quo_status quo_queue_init(struct quo_queue *queue, uint32_t capacity)
{
    uint32_t count = 1;

    while (count < capacity)
        count *= 2;
    *queue = (struct quo_queue){.mask = count - 1};
    queue->buckets = calloc(count, sizeof(struct quo_op *));
    return queue->buckets != NULL ? QUO_OK : QUO_NO_MEMORY;
}

void quo_queue_free(struct quo_queue *queue)
{
    free(queue->buckets);
    *queue = (struct quo_queue){0};
}

/* Where the link to the operation that has this key's turn is, or would be. */
static struct quo_op **link_of(struct quo_queue *queue, const struct quo_name *name)
{
    struct quo_op **link = &queue->buckets[name->hash & queue->mask];

    while (*link != NULL && !quo_name_equal(&(*link)->consensus.name, name))
        link = &(*link)->consensus.turn.in_bucket;
    return link;
}

static void wait_behind(struct quo_op *head, struct quo_op *op)
{
    op->consensus.turn.state = QUO_TURN_WAITS;
    op->consensus.turn.previous = head->consensus.turn.last;
    if (head->consensus.turn.last != NULL)
        head->consensus.turn.last->consensus.turn.next = op;
    else
        head->consensus.turn.first = op;
    head->consensus.turn.last = op;
    head->consensus.turn.waiting++;
}

enum quo_status quo_queue_join(struct quo_queue *queue, struct quo_op *op)
{
    struct quo_op **link = link_of(queue, &op->consensus.name);

    QUO_REQUIRE(op->consensus.turn.state == QUO_TURN_NONE);
    if (*link == NULL) {
        op->consensus.turn.state = QUO_TURN_HAS;
        *link = op;
        return QUO_OK;
    }
    if ((*link)->consensus.turn.waiting >= QUO_KEY_QUEUE_MAX)
        return QUO_BUSY;
    wait_behind(*link, op);
    return QUO_OK;
}

void quo_queue_lead(struct quo_queue *queue, struct quo_op *bundle, struct quo_op *first)
{
    struct quo_op *second = first->consensus.turn.first;

    QUO_REQUIRE(first->consensus.turn.state == QUO_TURN_HAS && second != NULL);
    *link_of(queue, &first->consensus.name) = bundle;
    bundle->consensus.turn = first->consensus.turn;
    bundle->consensus.turn.first = first;
    bundle->consensus.turn.waiting++;
    first->consensus.turn = (struct quo_turn){.state = QUO_TURN_WAITS, .next = second};
    second->consensus.turn.previous = first;
}

static void stop_waiting(struct quo_queue *queue, struct quo_op *op)
{
    struct quo_op *head = *link_of(queue, &op->consensus.name);

    QUO_INVARIANT(head != NULL && head->consensus.turn.waiting > 0);
    if (op->consensus.turn.previous != NULL)
        op->consensus.turn.previous->consensus.turn.next = op->consensus.turn.next;
    else
        head->consensus.turn.first = op->consensus.turn.next;
    if (op->consensus.turn.next != NULL)
        op->consensus.turn.next->consensus.turn.previous = op->consensus.turn.previous;
    else
        head->consensus.turn.last = op->consensus.turn.previous;
    head->consensus.turn.waiting--;
}

/* The first that waits takes over the turn and whoever else waits. */
static struct quo_op *succeed(const struct quo_op *op)
{
    struct quo_op *next = op->consensus.turn.first;

    if (next == NULL)
        return NULL;
    struct quo_op *rest = next->consensus.turn.next;
    next->consensus.turn = (struct quo_turn){
        .state = QUO_TURN_HAS,
        .in_bucket = op->consensus.turn.in_bucket,
        .first = rest,
        .last = rest != NULL ? op->consensus.turn.last : NULL,
        .waiting = op->consensus.turn.waiting - 1,
    };
    if (rest != NULL)
        rest->consensus.turn.previous = NULL;
    return next;
}

static void add_ready(struct quo_queue *queue, struct quo_op *op)
{
    if (queue->ready_last != NULL)
        queue->ready_last->consensus.turn.next = op;
    else
        queue->ready_first = op;
    queue->ready_last = op;
}

void quo_queue_leave(struct quo_queue *queue, struct quo_op *op)
{
    if (op->consensus.turn.state == QUO_TURN_WAITS) {
        stop_waiting(queue, op);
    } else if (op->consensus.turn.state == QUO_TURN_HAS) {
        struct quo_op **link = link_of(queue, &op->consensus.name);
        struct quo_op *next = succeed(op);
        QUO_INVARIANT(*link == op);
        *link = next != NULL ? next : op->consensus.turn.in_bucket;
        if (next != NULL)
            add_ready(queue, next);
    }
    op->consensus.turn = (struct quo_turn){.state = QUO_TURN_NONE};
}

void quo_queue_wake(struct quo_queue *queue, const struct quo_name *name)
{
    struct quo_op *op = *link_of(queue, name);

    if (op == NULL || !op->consensus.is_put_off)
        return;
    op->consensus.is_put_off = false;
    add_ready(queue, op);
}

struct quo_op *quo_queue_ready(struct quo_queue *queue)
{
    struct quo_op *op = queue->ready_first;

    if (op == NULL)
        return NULL;
    queue->ready_first = op->consensus.turn.next;
    if (queue->ready_first == NULL)
        queue->ready_last = NULL;
    op->consensus.turn.next = NULL;
    return op;
}
