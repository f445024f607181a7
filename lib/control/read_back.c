/* Reads a replica from end to end before other copies of its slot are deleted.
 *
 * A replica counts as whole until damage is found in it, and the periodic verification may not have
 * come by for a week.  So a leader that is about to become one of a slot's last two copies first
 * reads its own rows.  A read that fails tells the verifier, which repairs the replica from the
 * copies that are still there.
 *
 * The slot's shard starts one range at a time.  While `reading` is set, only the job touches the
 * rest. */
#include "control/internal.h"

#include "base/mem.h"
#include "store/part.h"

#define RANGE_PARTS 8
#define RETRY_MS 2000

struct wk_read_back {
    struct wk_read_job job;
    struct wk_store *rows;
    struct wk_part part;
    uint64_t term, placed, retry_ms;
    uint32_t slot;
    bool failed, finished;
    _Atomic bool reading;
};

static void read_back_range(struct wk_read_job *job)
{
    struct wk_read_back *r = WK_CONTAINER(job, struct wk_read_back, job);

    for (int i = 0; i < RANGE_PARTS && !r->failed && !r->finished; i++) {
        r->failed = wk_part_read_if(&r->part, r->rows, r->slot, NULL, NULL) != WKIM_OK;
        r->finished = !r->failed && !wk_part_next(&r->part);
    }
}

static void read_back_range_done(struct wk_read_job *job)
{
    struct wk_read_back *r = WK_CONTAINER(job, struct wk_read_back, job);

    wk_store_close(r->rows);
    wk_buf_fini(&r->part.rows);
    atomic_store(&r->reading, false);
}

static void read_back_rewind(struct wk_read_back *r)
{
    wk_part_fini(&r->part);
    r->part = (struct wk_part){ 0 };
    r->failed = r->finished = false;
}

bool wk_read_back(struct wk_control_shard *p, uint32_t slot, uint64_t term, uint64_t placed)
{
    struct wk_read_back *r = &p->k->read_backs[slot];

    if (atomic_load(&r->reading))
        return false;
    if (r->failed)
        r->retry_ms = p->shard->now_ms + RETRY_MS;
    if (r->failed || r->term != term || r->placed != placed)
        read_back_rewind(r);
    r->slot = slot;
    r->term = term;
    r->placed = placed;
    if (r->finished)
        return true;
    if (p->shard->now_ms < r->retry_ms || wk_store_cut(&r->rows, p->k->opt.store, slot) != WKIM_OK)
        return false;
    r->job =
        (struct wk_read_job){ .run = read_back_range, .done = read_back_range_done, .slow = true };
    atomic_store(&r->reading, true);
    if (wk_readers_submit(wk_cluster_readers(p->k->cluster), &r->job) != WKIM_OK)
        read_back_range_done(&r->job);
    return false;
}

int wk_read_backs_new(struct wk_control *k, uint32_t slots)
{
    k->read_backs = wk_calloc(slots, sizeof(*k->read_backs));
    k->n_read_backs = k->read_backs ? slots : 0;
    return k->read_backs ? WKIM_OK : WKIM_ENOMEM;
}

void wk_read_backs_free(struct wk_control *k)
{
    for (uint32_t i = 0; i < k->n_read_backs; i++) {
        WK_ASSERT(!atomic_load(&k->read_backs[i].reading));
        wk_part_fini(&k->read_backs[i].part);
    }
    wk_free(k->read_backs);
}
