/* Queues, and the lifetime of replies. */
#include "adapter.h"
#include <pthread.h>
#include <stdlib.h>

struct legacy_queue {
    wkim_queue *queue;
    pthread_mutex_t lock; /* guards `pending` */
    LIST_HEAD(, legacy_reply) pending;
    legacy_reply *spare; /* for the next event, so that a failed allocation loses nothing */
};

static wkim_mem allocator;

void wkim_legacy_mem_set(const wkim_mem *mem)
{
    allocator = mem ? *mem : (wkim_mem){ 0 };
    wkim_mem_set(mem);
}

static void *allocate(size_t size)
{
    return allocator.calloc_fn ? allocator.calloc_fn(1, size, allocator.user) : calloc(1, size);
}

static void release(void *p)
{
    if (!allocator.free_fn)
        free(p);
    else if (p)
        allocator.free_fn(p, allocator.user);
}

wkim_queue *wkim_legacy_unwrap(const legacy_queue *q)
{
    return q ? q->queue : NULL;
}

int wkim_legacy_queue_new(legacy_queue **out)
{
    if (!out)
        return WKIM_EINVAL;
    legacy_queue *q = allocate(sizeof(*q));
    if (!q)
        return WKIM_ENOMEM;
    const int rc = wkim_queue_new(&q->queue);
    if (rc != WKIM_OK) {
        release(q);
        return rc;
    }
    pthread_mutex_init(&q->lock, NULL);
    *out = q;
    return WKIM_OK;
}

void wkim_legacy_queue_free(legacy_queue *q)
{
    if (!q)
        return;
    wkim_queue_free(q->queue);
    for (legacy_reply *r = LIST_FIRST(&q->pending), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        release(r);
    }
    pthread_mutex_destroy(&q->lock);
    release(q->spare);
    release(q);
}

int wkim_legacy_queue_fd(const legacy_queue *q)
{
    return wkim_queue_fd(wkim_legacy_unwrap(q));
}

int wkim_legacy_begin(legacy_queue *q, struct call call, legacy_reply **pending)
{
    *pending = NULL;
    if (!q)
        return WKIM_OK;
    legacy_reply *r = allocate(sizeof(*r));
    if (!r)
        return WKIM_ENOMEM;
    r->call = call;
    pthread_mutex_lock(&q->lock);
    LIST_INSERT_HEAD(&q->pending, r, link);
    pthread_mutex_unlock(&q->lock);
    *pending = r;
    return WKIM_OK;
}

static void remove_pending(legacy_queue *q, legacy_reply *r)
{
    pthread_mutex_lock(&q->lock);
    LIST_REMOVE(r, link);
    pthread_mutex_unlock(&q->lock);
}

int wkim_legacy_end(legacy_queue *q, legacy_reply *pending, int rc)
{
    if (rc != WKIM_OK && pending) {
        remove_pending(q, pending);
        release(pending);
    }
    return old_code(rc);
}

int wkim_legacy_queue_next(legacy_queue *q, legacy_reply **out, int timeout_ms)
{
    wkim_reply *reply;
    legacy_reply *r;

    if (!q || !out)
        return WKIM_EINVAL;
    if (!q->spare && !(q->spare = allocate(sizeof(*q->spare))))
        return WKIM_ENOMEM;
    const int rc = wkim_queue_next(q->queue, &reply, timeout_ms);
    if (rc != WKIM_OK)
        return rc;
    if (wkim_reply_kind(reply) == WKIM_REPLY_CALL) {
        r = wkim_reply_user(reply);
        remove_pending(q, r);
    } else {
        r = q->spare;
        q->spare = NULL;
    }
    r->reply = reply;
    const wkim_coverage *coverage = wkim_reply_coverage(reply);
    if (coverage && coverage->coverage_ms)
        wkim_legacy_coverage_encode(r->coverage, r->call.uid_checksum, coverage->coverage_ms);
    *out = r;
    return WKIM_OK;
}

/* Frees the wrapper and hands over the reply inside it. */
static wkim_reply *take(legacy_reply *r)
{
    wkim_reply *reply = r ? r->reply : NULL;

    release(r);
    return reply;
}

void wkim_legacy_reply_free(legacy_reply *r)
{
    wkim_reply_free(take(r));
}

void wkim_legacy_hook_answer(legacy_reply *r, int ok)
{
    wkim_hook_answer(take(r), ok);
}

void wkim_legacy_hook_answer_body(legacy_reply *r, int status, wkim_slice body)
{
    wkim_hook_answer_body(take(r), status, body);
}
