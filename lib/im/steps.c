/* Calls of more than one step: a read that may touch the disk runs on a reader thread and its
 * answer comes back to the slot; what was found goes on as a command. */
#include "im/internal.h"
#include "base/hash.h"
#include "cluster/wire.h"
#include "im/log_time.h"
#include "store/small_read.h"

_Static_assert(IM_ANSWER_BYTES_MAX < WK_WIRE_ITEM_BYTES_MAX, "every node gives the same answer");

#define ANSWER_BYTES_ALWAYS (1u << 20)
#define QUESTION_BYTES_QUICK 16384 /* a longer one names hundreds of things to look for */
#define CONVERSATIONS_QUICK 4096
#define OWNER_LOW_PRIORITY 1 /* of jobs; users share those above it */
#define SMALL_READ_BYTES (256u << 10) /* the budget of one read on the shard */
#define SMALL_ROUND_BYTES (2u << 20)  /* of those of a round; readers take the rest */

size_t im_answer_room(const struct wk_call *c)
{
    const size_t waiting = wk_call_waiting(c), most = 2 * IM_ANSWER_BYTES_MAX;
    const size_t room = waiting < most ? (most - waiting) / 2 : 0;

    return room > ANSWER_BYTES_ALWAYS ? room : ANSWER_BYTES_ALWAYS;
}

size_t im_page_bytes(bool enforced)
{
    return enforced ? wk_quotas[WK_CLASS_USER].page_bytes : IM_PAGE_BYTES_MAX;
}

size_t im_page_room(const struct wk_call *c)
{
    const size_t room = im_answer_room(c);

    return room < IM_PAGE_BYTES_MAX ? room : IM_PAGE_BYTES_MAX;
}

struct read {
    struct wk_read_job job;
    struct wk_post post;
    struct wk_deferred back; /* instead of the post, if it ran on the shard */
    bool small;
    struct im *im;
    struct im_slot *is; /* NULL: run_for_node */
    struct wk_shard *shard;
    struct wk_call *call;
    im_read_fn run;
    im_read_visible_fn run_visible; /* instead of run */
    struct im_visible visible;
    wkim_slice scanned; /* uid whose conversations it scans; empty: none */
    bool postponed;     /* they are many: nothing was read */
    bool may_be_long;   /* left out when the node stops */
    void (*run_for_node)(struct im *im, struct wk_call *c);
    void (*after)(struct im_slot *is, struct wk_call *c);
};

static int step_count_row(void *arg, const struct wk_channel_key *key,
                          const struct wk_row_conversation *row)
{
    (void)key;
    (void)row;
    return ++*(uint32_t *)arg > CONVERSATIONS_QUICK;
}

static void step_run_job(struct wk_read_job *j)
{
    struct read *r = WK_CONTAINER(j, struct read, job);
    uint32_t n = 0;

    if (j->stopping && r->may_be_long) {
        r->postponed = false;
        r->call->code = WKIM_ESTOPPED;
        return;
    }
    r->postponed = r->scanned.n && !j->slow &&
                   wk_conversation_scan(wk_slot_store(r->is->slot), wk_slot_id(r->is->slot),
                                        r->scanned, step_count_row, &n) > 0;
    if (r->postponed)
        return;
    if (r->run_visible)
        r->run_visible(r->is, r->call, r->visible);
    else if (r->is)
        r->run(r->is, r->call);
    else
        r->run_for_node(r->im, r->call);
    if (r->call->out.oom)
        r->call->code = WKIM_ENOMEM;
}

static void step_back(struct wk_shard *s, struct wk_post *p)
{
    struct read *r = WK_CONTAINER(p, struct read, post);
    struct read copy = *r;
    (void)s;

    wk_free(r);
    if (copy.after)
        copy.after(copy.is, copy.call);
    else
        wk_call_finish(copy.call);
}

static void step_job_done(struct wk_read_job *j)
{
    struct read *r = WK_CONTAINER(j, struct read, job);

    if (r->postponed) {
        struct wk_readers *readers = wk_cluster_readers(wk_slot_cluster(r->is->slot));
        j->slow = true;
        if (wk_readers_submit(readers, j) == WKIM_OK)
            return;
        j->owner = 0; /* over its share; but here it would take the reader of the quick jobs */
        if (wk_readers_submit(readers, j) == WKIM_OK)
            return;
        step_run_job(j); /* there is no room, or the node stops */
    }
    if (!r->after) /* the answer is complete, and a busy shard may leave many waiting */
        wk_call_hold(r->call);
    r->post.run = step_back;
    wk_shard_post(r->shard, &r->post);
}

static void step_back_in_round(struct wk_shard *s, struct wk_deferred *d)
{
    step_back(s, &WK_CONTAINER(d, struct read, back)->post);
}

/* False: the call is as it was.  As after a reader, it goes on when its handler has returned. */
static bool step_try_on_shard(struct read *r)
{
    struct im_shard *sh = &r->is->im->shards[r->shard->index];
    struct wk_call *c = r->call;

    if (sh->small_round != r->shard->rounds)
        sh->small_bytes = 0;
    sh->small_round = r->shard->rounds;
    if (r->job.slow || r->job.owner == OWNER_LOW_PRIORITY || sh->small_bytes > SMALL_ROUND_BYTES ||
        !wk_slot_term(r->is->slot) ||
        !wk_small_read_begin(wk_slot_store(r->is->slot), SMALL_READ_BYTES))
        return false;
    struct wk_call before = *c;
    step_run_job(&r->job);
    if (!wk_small_read_end(&sh->small_bytes)) {
        c->out.n = before.out.n;
        before.out = c->out;
        *c = before;
        return false;
    }
    r->back.run = step_back_in_round;
    wk_shard_defer(r->shard, WK_STAGE_COMMIT, &r->back);
    return true;
}

static enum wk_call_result step_submit(struct wk_cluster *cl, struct wk_call *c, struct read what)
{
    struct read *r = wk_calloc(1, sizeof(*r));
    int rc = WKIM_ENOMEM;

    if (r) {
        *r = what;
        r->call = c;
        r->shard = r->is ? wk_slot_shard(r->is->slot) : wk_cluster_shard_of(cl, c->slot);
        r->job.run = step_run_job;
        r->job.done = step_job_done;
        r->may_be_long = r->job.slow || r->job.owner;
        r->job.slow |= wk_blob_slice(c->in).n > QUESTION_BYTES_QUICK;
        if (r->small && step_try_on_shard(r))
            return WK_CALL_PENDING;
        rc = wk_readers_submit(wk_cluster_readers(cl), &r->job);
    }
    if (rc == WKIM_OK)
        return WK_CALL_PENDING;
    wk_free(r);
    c->code = rc;
    return WK_CALL_DONE;
}

enum wk_call_result im_read_then(struct im_slot *is, struct wk_call *c, im_read_fn run,
                                 void (*after)(struct im_slot *is, struct wk_call *c))
{
    return step_submit(wk_slot_cluster(is->slot), c,
                       (struct read){ .is = is, .run = run, .after = after });
}

enum wk_call_result im_read_slowly(struct im_slot *is, struct wk_call *c, im_read_fn run,
                                   void (*after)(struct im_slot *is, struct wk_call *c))
{
    return step_submit(wk_slot_cluster(is->slot), c,
                       (struct read){ .job.slow = true, .is = is, .run = run, .after = after });
}

static uint16_t step_owner_of(const struct im_slot *is, wkim_slice uid)
{
    const uint32_t first = OWNER_LOW_PRIORITY + 1;

    return im_quota_of(is->im, uid)->low_priority
               ? OWNER_LOW_PRIORITY
               : (uint16_t)(first + wk_crc32_ieee(uid) % (WK_READ_OWNERS - first));
}

enum wk_call_result im_read_for_user(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                     bool slow, im_read_fn run,
                                     void (*after)(struct im_slot *is, struct wk_call *c))
{
    const struct wk_read_job job = { .slow = slow, .owner = step_owner_of(is, uid) };

    return step_submit(wk_slot_cluster(is->slot), c,
                       (struct read){ .job = job, .is = is, .run = run, .after = after });
}

enum wk_call_result im_read_visible(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                    bool slow, struct im_visible visible, im_read_visible_fn run)
{
    const struct wk_read_job job = { .slow = slow, .owner = step_owner_of(is, uid) };
    const struct read what = { .job = job, .is = is, .run_visible = run, .visible = visible };

    return step_submit(wk_slot_cluster(is->slot), c, what);
}

enum wk_call_result im_scan_conversations(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                          im_read_fn run,
                                          void (*after)(struct im_slot *is, struct wk_call *c))
{
    return step_submit(wk_slot_cluster(is->slot), c,
                       (struct read){ .job.owner = step_owner_of(is, uid), .is = is, .run = run,
                                      .scanned = uid, .after = after });
}

enum wk_call_result im_read_small(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                  im_read_fn run,
                                  void (*after)(struct im_slot *is, struct wk_call *c))
{
    return step_submit(wk_slot_cluster(is->slot), c,
                       (struct read){ .job.owner = uid.n ? step_owner_of(is, uid) : 0,
                                      .small = true, .is = is, .run = run, .after = after });
}

enum wk_call_result im_read_for_node(struct im *im, struct wk_call *c,
                                     void (*run)(struct im *im, struct wk_call *c))
{
    return step_submit(c->cluster, c, (struct read){ .im = im, .run_for_node = run });
}

enum wk_call_result im_read(struct im_slot *is, struct wk_call *c, im_read_fn run)
{
    return im_read_then(is, c, run, NULL);
}

enum wk_call_result im_propose_handle(struct im_slot *is, struct wk_call *c)
{
    (void)is;
    (void)c;
    return WK_CALL_PROPOSE;
}

void im_propose_next(struct im_slot *is, struct wk_call *c, enum im_op op, struct wk_buf *in_take)
{
    struct wk_blob *in = in_take->oom ? NULL : wk_blob_copy(in_take->p, in_take->n);

    WK_ASSERT(im_op_in_log((uint16_t)op)); /* or every replica would stop in front of it */
    wk_buf_fini(in_take);
    if (!in) {
        c->code = WKIM_ENOMEM;
        wk_call_finish(c);
        return;
    }
    wk_blob_unref(c->in);
    c->in = in;
    c->op = (uint16_t)op;
    im_log_time_propose(is, c->op);
    wk_slot_propose(is->slot, c);
}

/* ---- the answer of another slot -------------------------------------------------------------- */

struct asked {
    struct wk_call call;
    struct wk_call *waiting;
    _Atomic size_t bytes; /* a copy of its counter: with other nodes its caller may give it up */
};

static void step_answered(struct wk_call *c)
{
    struct asked *a = WK_CONTAINER(c, struct asked, call);
    struct wk_call *w = a->waiting;

    w->code = c->code;
    w->reason = c->reason;
    w->cause = c->cause;
    w->number[0] = c->number[0];
    w->number[1] = c->number[1];
    wk_buf_fini(&w->out);
    w->out = c->out;
    c->out = (struct wk_buf)WK_BUF_INIT;
    wk_call_fini(c);
    wk_free(a);
    wk_call_finish(w);
}

void im_ask_for(struct im_slot *is, struct wk_call *c, uint32_t slot, enum im_op op,
                struct wk_buf *in_take)
{
    struct asked *a = wk_malloc(sizeof(*a));
    struct wk_blob *in = a && !in_take->oom ? wk_blob_copy(in_take->p, in_take->n) : NULL;

    wk_buf_fini(in_take);
    if (!in) {
        wk_free(a);
        c->code = WKIM_ENOMEM;
        wk_call_finish(c);
        return;
    }
    a->waiting = c;
    wk_call_init(&a->call, (uint16_t)op, in, step_answered);
    a->call.slot = slot;
    a->call.nested = slot == c->slot && c->term && !c->confirmed;
    a->call.origin = wk_slot_shard(is->slot);
    a->call.memory = c->memory;
    atomic_init(&a->bytes, wk_call_waiting(c));
    a->call.waiting = is->im->alone ? c->waiting : &a->bytes;
    wk_call_send(wk_slot_cluster(is->slot), &a->call);
}
