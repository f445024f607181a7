/* Inserting rows into the memtables is a fifth of the work for a message.  The queue moves it off
 * the shards.  A crash loses the queue just as it loses the memtables, and the log restores both.
 *
 * The queue has lanes, each with a thread and the slots of some shards.  Commits reach the back end
 * whole, and in order within their lane; slots need no order among them, as each has its own log.
 * If the back end refuses commits after a disk fault, they stay queued, later commits fail, and
 * reads merge the queue with the stored rows. */
#include "store/write_queue.h"
#include <pthread.h>
#include "base/clock.h"
#include "base/cores.h"
#include "base/hash.h"
#include "base/mem.h"
#include "base/worker.h"
#include "store/key.h"
#include "store/overlay.h"
#include "store/small_read.h"

#define CELLS 4096u
/* When a flush is late, new writes are refused and one memtable is left for those under way.  If
 * the queue used that up, its thread would wait for the flush, and reads for the thread. */
#define MEMTABLE_SHARE 16
/* A lane's thread starts at the open, for the replay of the log, and again with a full batch. */
#define IDLE_MS 40000

struct lane {
    struct write_queue *queue;
    pthread_mutex_t writing; /* held while writing to the back end; taken before `lock` */
    void *batch;

    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct wk_buf filling; /* the batch with the number `newest`, unless it is empty */
    struct wk_buf taken;   /* the batch after `written`; changed under both locks */
    bool wanted, stop;
    struct wk_worker_thread worker;

    /* Batch numbers. */
    _Atomic uint64_t newest, written;
    _Atomic uint64_t touched[CELLS]; /* the last batch with a key prefix that hashes to the cell */
};

struct write_queue {
    struct wk_backend_ops outer;      /* what the store calls */
    const struct wk_backend_ops *ops; /* of the back end behind the queue */
    void *self;
    const _Atomic int *fault;
    size_t bytes_max; /* of a batch */
    size_t wake_bytes;
    uint32_t shards, n_lanes;
    struct lane lanes[];
};

/* NULL stands for all lanes: the rows of the node and the controller are ordered with all slots. */
static struct lane *queue_lane(struct write_queue *q, wkim_slice key)
{
    if (q->n_lanes == 1)
        return q->lanes;
    const uint32_t slot = key.n < 2 ? UINT32_MAX : (uint32_t)key.p[0] << 8 | key.p[1];
    if (slot >= WK_SLOT_COUNT_MAX)
        return NULL;
    return &q->lanes[wk_shard_of_slot(slot, q->shards) % q->n_lanes];
}

static bool queue_same_prefix(wkim_slice a, wkim_slice b, size_t n)
{
    return a.n >= n && b.n >= n && memcmp(a.p, b.p, n) == 0;
}

static struct lane *queue_lane_of_range(struct write_queue *q, wkim_slice lo, wkim_slice hi)
{
    return queue_same_prefix(lo, hi, 2) ? queue_lane(q, lo) : NULL;
}

/* The key prefix that the rows of one read usually share. */
static size_t queue_prefix_bytes(enum wk_column c)
{
    if (c == WK_COLUMN_MESSAGES)
        return WK_KEY_MESSAGE_PREFIX_BYTES;
    return c == WK_COLUMN_INDEX ? WK_KEY_INDEX_PREFIX_BYTES : WK_KEY_HEAD_BYTES;
}

static _Atomic uint64_t *queue_cell(struct lane *l, enum wk_column c, wkim_slice key)
{
    const size_t n = queue_prefix_bytes(c);

    return &l->touched[wk_hash64(key.p, key.n < n ? key.n : n, c) % CELLS];
}

/* ---- writing ---- */

/* Writes the batches up to that number.  The caller holds `writing`. */
static int queue_write_up_to(struct lane *l, uint64_t number, struct wkim_error *err)
{
    const struct write_queue *q = l->queue;

    while (l->written < number) {
        const int fault = *q->fault;

        if (l->taken.n && fault != WKIM_OK)
            return wk_fail(err, fault, "write: the disk has failed: %s", wkim_strerror(fault));
        pthread_mutex_lock(&l->lock);
        if (!l->taken.n) {
            const struct wk_buf empty = l->taken;
            l->taken = l->filling;
            l->filling = empty;
        }
        pthread_mutex_unlock(&l->lock);
        const int rc = q->ops->write(q->self, l->batch, wk_buf_slice(&l->taken), err);
        if (rc != WKIM_OK)
            return rc;
        pthread_mutex_lock(&l->lock);
        wk_buf_clear(&l->taken);
        pthread_mutex_unlock(&l->lock);
        l->written++;
    }
    return WKIM_OK;
}

static int queue_drain(struct lane *l, uint64_t number, struct wkim_error *err)
{
    if (l->written >= number)
        return WKIM_OK;
    pthread_mutex_lock(&l->writing);
    const int rc = queue_write_up_to(l, number, err);
    pthread_mutex_unlock(&l->writing);
    return rc;
}

/* Writes all that is queued in a lane, or with NULL in all of them. */
static int queue_empty(struct write_queue *q, struct lane *l, struct wkim_error *err)
{
    int rc = WKIM_OK;

    if (l)
        return queue_drain(l, l->newest, err);
    for (uint32_t i = 0; rc == WKIM_OK && i < q->n_lanes; i++)
        rc = queue_drain(&q->lanes[i], q->lanes[i].newest, err);
    return rc;
}

static void *queue_main(void *arg)
{
    struct lane *l = arg;

    pthread_setname_np(pthread_self(), "wk-store");
    pthread_mutex_lock(&l->lock);
    while (!l->stop) {
        if (!l->wanted) {
            if (!wk_cond_wait_until(&l->wake, &l->lock, wk_now_ms() + IDLE_MS) && !l->wanted)
                break;
            continue;
        }
        l->wanted = false;
        pthread_mutex_unlock(&l->lock);
        (void)queue_drain(l, l->newest, NULL); /* the next commit reports a failure */
        pthread_mutex_lock(&l->lock);
    }
    l->worker.running = false;
    pthread_mutex_unlock(&l->lock);
    return NULL;
}

/* The lane that has all rows of a commit, or NULL.  Deleting a range reads the store, so it can
 * fail in ways that only its caller can handle: such a commit cannot wait. */
static struct lane *queue_lane_of_commit(struct write_queue *q, wkim_slice ops, bool *can_wait)
{
    struct lane *all = NULL;
    wkim_slice key, value;
    struct wk_op op;

    *can_wait = true;
    while (wk_op_next(&ops, &op, &key, &value)) {
        const bool range = op.kind == WK_OP_DELETE_RANGE;
        struct lane *l = range ? queue_lane_of_range(q, key, value) : queue_lane(q, key);

        if (!l || (all && l != all))
            return NULL;
        all = l;
        *can_wait &= !range;
    }
    return all;
}

/* False: there is no room. */
static bool queue_add(struct lane *l, wkim_slice ops)
{
    wkim_slice key, value;
    struct wk_op op;

    pthread_mutex_lock(&l->lock);
    const size_t before = l->filling.n;
    if (before + ops.n > l->queue->bytes_max || wk_buf_reserve(&l->filling, ops.n) != WKIM_OK) {
        pthread_mutex_unlock(&l->lock);
        return false;
    }
    const uint64_t number = before ? l->newest : ++l->newest;
    wk_buf_bytes(&l->filling, ops.p, ops.n);
    while (wk_op_next(&ops, &op, &key, &value))
        atomic_store_explicit(queue_cell(l, op.column, key), number, memory_order_release);
    /* Without a thread, commits write the queue themselves once it is full. */
    const bool wakes = l->filling.n >= l->queue->wake_bytes && !l->wanted &&
                       wk_worker_start(&l->worker, queue_main, l);
    l->wanted |= wakes;
    pthread_mutex_unlock(&l->lock);
    if (wakes)
        pthread_cond_signal(&l->wake);
    return true;
}

static int queue_write(void *self, void *batch, wkim_slice ops, struct wkim_error *err)
{
    struct write_queue *q = self;
    bool can_wait;
    struct lane *l = queue_lane_of_commit(q, ops, &can_wait);

    if (*q->fault == WKIM_OK && l && can_wait && queue_add(l, ops))
        return WKIM_OK;
    const int rc = queue_empty(q, l, err);
    return rc == WKIM_OK ? q->ops->write(q->self, batch, ops, err) : rc;
}

/* ---- reading ---- */

/* A copy of the queued operations, for reads while the back end refuses them. */
static int queue_copy(struct write_queue *q, struct wk_buf *out)
{
    for (struct lane *l = q->lanes; l < q->lanes + q->n_lanes; l++) {
        pthread_mutex_lock(&l->lock);
        wk_buf_bytes(out, l->taken.p, l->taken.n);
        wk_buf_bytes(out, l->filling.p, l->filling.n);
        pthread_mutex_unlock(&l->lock);
    }
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

/* A small read may write a short batch itself, but waits for no other thread's. */
static int queue_admit_small_read(struct lane *l, uint64_t number)
{
    if (l->written >= number)
        return WKIM_OK;
    pthread_mutex_lock(&l->lock);
    const int rc = l->taken.n ? wk_small_read_fail() : wk_small_read_charge(l->filling.n);
    pthread_mutex_unlock(&l->lock);
    return rc;
}

static int queue_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    struct write_queue *q = self;
    struct wk_buf queued = WK_BUF_INIT;
    struct lane *l = queue_lane(q, key); /* a row without one is never queued */

    if (l && wk_small_read_is_on() && queue_admit_small_read(l, *queue_cell(l, c, key)) != WKIM_OK)
        return WKIM_EAGAIN;
    if (!l || queue_drain(l, *queue_cell(l, c, key), NULL) == WKIM_OK)
        return q->ops->get(q->self, c, key, fn, arg);
    int rc = queue_copy(q, &queued);
    const struct wk_overlay overlay = { q->ops, q->self, wk_buf_slice(&queued) };
    if (rc == WKIM_OK)
        rc = wk_overlay_get(&overlay, c, key, fn, arg);
    wk_buf_fini(&queued);
    return rc;
}

static int queue_scan(void *self, enum wk_column c, const struct wk_range *r, wk_backend_each fn,
                      void *arg)
{
    struct write_queue *q = self;
    struct wk_buf queued = WK_BUF_INIT;
    struct lane *l = queue_lane_of_range(q, r->lo, r->hi);
    const bool one_cell = l && queue_same_prefix(r->lo, r->hi, queue_prefix_bytes(c));

    if (wk_small_read_is_on() &&
        (!l || queue_admit_small_read(l, one_cell ? *queue_cell(l, c, r->lo) : l->newest)))
        return wk_small_read_fail();
    const int drained =
        one_cell ? queue_drain(l, *queue_cell(l, c, r->lo), NULL) : queue_empty(q, l, NULL);
    if (drained == WKIM_OK)
        return q->ops->scan(q->self, c, r, fn, arg);
    int rc = queue_copy(q, &queued);
    const struct wk_overlay overlay = { q->ops, q->self, wk_buf_slice(&queued) };
    if (rc == WKIM_OK)
        rc = wk_overlay_scan(&overlay, c, r, fn, arg);
    wk_buf_fini(&queued);
    return rc;
}

/* ---- calls that need every row in the back end ---- */

static int queue_flush(void *self, struct wkim_error *err)
{
    struct write_queue *q = self;
    const int rc = queue_empty(q, NULL, err);

    return rc == WKIM_OK ? q->ops->flush(q->self, err) : rc;
}

static int queue_cut(void *self, wkim_slice lo, wkim_slice hi, struct wk_store *out)
{
    struct write_queue *q = self;
    const int rc = queue_empty(q, NULL, NULL);

    return rc == WKIM_OK ? q->ops->cut(q->self, lo, hi, out) : rc;
}

static int queue_checkpoint(void *self, const char *dir, struct wkim_error *err)
{
    struct write_queue *q = self;
    const int rc = queue_empty(q, NULL, err);

    return rc == WKIM_OK ? q->ops->checkpoint(q->self, dir, err) : rc;
}

static int queue_compact(void *self, _Atomic bool *cancel, struct wkim_error *err)
{
    struct write_queue *q = self;
    const int rc = queue_empty(q, NULL, err);

    return rc == WKIM_OK && q->ops->compact ? q->ops->compact(q->self, cancel, err) : rc;
}

/* ---- calls that are passed on ---- */

static int queue_batch_new(void *self, void **out)
{
    const struct write_queue *q = self;

    return q->ops->batch_new(q->self, out);
}

static bool queue_stalled(void *self)
{
    const struct write_queue *q = self;

    return q->ops->stalled(q->self);
}

static void queue_stats(void *self, struct wk_store_stats *out)
{
    const struct write_queue *q = self;

    q->ops->stats(q->self, out);
}

/* ---- lifetime ---- */

static void queue_lane_fini(struct lane *l)
{
    l->queue->ops->batch_free(l->batch);
    wk_buf_fini(&l->filling);
    wk_buf_fini(&l->taken);
    pthread_mutex_destroy(&l->writing);
    pthread_mutex_destroy(&l->lock);
    pthread_cond_destroy(&l->wake);
}

static int queue_add_lane(struct write_queue *q, struct wkim_error *err)
{
    struct lane *l = &q->lanes[q->n_lanes];

    if (q->ops->batch_new(q->self, &l->batch) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "store: out of memory");
    l->queue = q;
    pthread_mutex_init(&l->writing, NULL);
    pthread_mutex_init(&l->lock, NULL);
    wk_cond_init(&l->wake);
    pthread_mutex_lock(&l->lock);
    const bool started = wk_worker_start(&l->worker, queue_main, l);
    pthread_mutex_unlock(&l->lock);
    if (!started) {
        queue_lane_fini(l);
        return wk_fail(err, WKIM_EAGAIN, "store: cannot start a thread");
    }
    q->n_lanes++;
    return WKIM_OK;
}

static void queue_free(struct write_queue *q)
{
    for (struct lane *l = q->lanes; l < q->lanes + q->n_lanes; l++) {
        pthread_mutex_lock(&l->lock);
        l->stop = true;
        pthread_cond_signal(&l->wake);
        pthread_mutex_unlock(&l->lock);
        wk_worker_join(&l->worker);
        (void)queue_empty(q, l, NULL); /* what is refused comes back from the log */
        queue_lane_fini(l);
    }
    wk_free(q);
}

static void queue_close(void *self)
{
    struct write_queue *q = self;
    const struct wk_backend_ops *ops = q->ops;
    void *behind = q->self;

    queue_free(q);
    ops->close(behind);
}

int wk_write_queue_attach(struct wk_store *s, const struct wk_store_options *opt,
                          struct wkim_error *err)
{
    const uint32_t lanes = opt->writers ? opt->writers : 1;
    struct write_queue *q = wk_calloc(1, sizeof(*q) + lanes * sizeof(q->lanes[0]));

    WK_ASSERT(lanes == 1 || lanes <= opt->shards);
    if (!q)
        return wk_fail(err, WKIM_ENOMEM, "store: out of memory");
    q->ops = s->ops;
    q->self = s->self;
    q->fault = &s->fault;
    q->shards = opt->shards;
    const uint64_t share = opt->memtable_bytes / MEMTABLE_SHARE;
    const size_t most = WK_WRITE_QUEUE_BYTES_MAX;
    q->bytes_max = share && share / lanes < most ? share / lanes : most;
    q->wake_bytes = (share && share < most ? share : most) / WK_WRITE_QUEUE_WAKE_SHARE;
    q->outer = (struct wk_backend_ops){ .close = queue_close,
                                        .get = queue_get,
                                        .scan = queue_scan,
                                        .batch_new = queue_batch_new,
                                        .batch_free = s->ops->batch_free,
                                        .write = queue_write,
                                        .flush = queue_flush,
                                        .cut = queue_cut,
                                        .checkpoint = queue_checkpoint,
                                        .compact = queue_compact,
                                        .stalled = queue_stalled,
                                        .stats = queue_stats };
    while (q->n_lanes < lanes) {
        const int rc = queue_add_lane(q, err);
        if (rc != WKIM_OK) {
            queue_free(q);
            return rc;
        }
    }
    s->ops = &q->outer;
    s->self = q;
    return WKIM_OK;
}
