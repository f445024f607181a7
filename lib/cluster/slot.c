/* What the leader of a slot does: calls, commands of a round -> one entry, which replica.c carries
 * on. */
#include "cluster/internal.h"
#include "cluster/remote.h"
#include "base/limits.h"
#include "base/mem.h"
#include "cluster/cluster.h"
#include "cluster/rank.h"

/* Of one entry: the number of a command is the low half of its id, whose top bit marks a second
 * effect of the same command. */
#define COMMANDS_MAX 8192
#define RIDE_BYTES_MAX 4096 /* a batch of this size is worth an entry */

static void slot_count_refused(const struct wk_slot *s, int code)
{
    wk_count(&wk_slot_runner(s)->count.refused[-code % WK_CLUSTER_ERRORS], 1);
}

/* ---- leadership ------------------------------------------------------------------------------ */

static void slot_answer_all(struct wk_list *calls, int code)
{
    struct wk_list *n;

    while ((n = wk_list_pop(calls))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        c->code = code;
        wk_call_answer(c);
    }
}

/* Callers may come with the next call while they are answered: nothing of these is left then. */
void wk_slot_end_calls(struct wk_slot *s, int batched, int proposed)
{
    struct wk_list waits, in_log, *n;

    wk_list_init(&waits);
    wk_list_init(&in_log);
    wk_list_move(&s->batch_calls, &waits);
    wk_buf_clear(&s->batch);
    s->batch_n = 0;
    wk_list_remove(&s->ride_link);
    while ((n = wk_list_pop(&s->pending))) {
        struct wk_pending *p = WK_CONTAINER(n, struct wk_pending, link);
        wk_list_move(&p->calls, &in_log);
        wk_blob_unref(p->bytes);
        wk_free(p);
    }
    wk_prefetch_take_calls(s, &waits);
    wk_handover_over(s, &waits);
    slot_answer_all(&in_log, proposed);
    slot_answer_all(&waits, batched);
    wk_confirm_end(s);
}

/* Serving starts when the entry of this term is applied (apply.c). */
void wk_slot_lead_begins(struct wk_slot *s)
{
    s->leading = true;
    if (!s->lead_term) /* a sole voter whose core began anew never stopped leading */
        s->lead_term = s->hard_term;
    wk_count(&wk_slot_runner(s)->count.elections_won, 1);
    wk_slot_watch(s);
}

void wk_slot_level_raised(struct wk_slot *s)
{
    WK_ASSERT_SHARD(s->shard);
    if (s->leading && s->standing.yields)
        wk_slot_maybe_serve(s);
    wk_dispatch_turn(s);
    wk_slot_count(s);
}

/* The first entry of our own term is applied: everything before it is, too.  In front of an entry
 * that cannot be applied reads are answered from the state so far. */
void wk_slot_maybe_serve(struct wk_slot *s)
{
    const struct wk_slot_machine *m = s->machine;
    struct wk_raft_status st;

    if (!s->leading || s->led)
        return;
    wk_raft_status(s->raft, &st);
    if (s->applied_term != st.term && !s->bad.index)
        return;
    s->standing.yields = wk_slot_awaits_floor(s) || !wk_rank_may_serve(s);
    if (s->standing.yields)
        return;
    s->serving = s->state != NULL;
    if (s->serving)
        wk_peers_tell(s, true);
    if (s->bad.index)
        return;
    wk_slot_cured(s);
    s->led = true;
    m->lead(m->user, s);
}

/* The next leader has what was committed, and may have what was not: nobody here can tell. */
void wk_slot_lead_ends(struct wk_slot *s)
{
    s->leading = s->serving = s->standing.yields = false;
    wk_peers_tell(s, false); /* before the calls come back, so that they go elsewhere */
    s->ended_term = s->lead_term;
    s->lead_term = 0;
    wk_count(&wk_slot_runner(s)->count.leaders_lost, 1);
    wk_slot_count(s);
    if (s->led) {
        s->led = false;
        s->machine->unlead(s->machine->user, s);
    }
    wk_slot_end_calls(s, WKIM_ENOTLEADER, WKIM_EUNKNOWN);
    wk_slot_watch(s);
}

/* ---- commands that can wait ------------------------------------------------------------------ */

/* A command that rides has its place in the batch, but starts no entry.  If its slot gets no other
 * command, it leaves when the wall clock reaches a multiple of ride_ms.  So the riders of all
 * shards and nodes leave together, and share syncs, frames and wake-ups.  The clock only chooses
 * the moment: whatever it shows, no command waits longer than ride_ms. */

void wk_slot_propose_riders(struct wk_slot_runner *r)
{
    wk_timer_disarm(&r->shard->timers, &r->ride);
    for (struct wk_list *n; (n = wk_list_pop(&r->riding));)
        wk_shard_defer(r->shard, WK_STAGE_PROPOSE,
                       &WK_CONTAINER(n, struct wk_slot, ride_link)->propose);
}

static void slot_riders_due(struct wk_timer *t)
{
    wk_slot_propose_riders(WK_CONTAINER(t, struct wk_slot_runner, ride));
}

static void slot_end_rides(struct wk_shard *sh, struct wk_post *p)
{
    (void)sh;
    wk_slot_propose_riders(WK_CONTAINER(p, struct wk_slot_runner, end_rides));
}

void wk_cluster_end_rides(struct wk_cluster *c)
{
    if (atomic_exchange(&c->rides_ended, true))
        return;
    for (struct wk_slot_runner *r = c->runners; r < c->runners + c->opt.n_shards; r++) {
        r->end_rides.run = slot_end_rides;
        wk_shard_post(r->shard, &r->end_rides);
    }
}

/* False: the batch cannot wait. */
static bool slot_ride(struct wk_slot *s)
{
    struct wk_slot_runner *r = wk_slot_runner(s);
    const uint64_t ride_ms = s->cluster->opt.ride_ms;

    if (!ride_ms || s->cluster->rides_ended || s->handover.parks || s->batch.n >= RIDE_BYTES_MAX)
        return false;
    const uint64_t wait_ms = ride_ms - s->shard->wall_ms % ride_ms;
    r->ride.fire = slot_riders_due;
    if (wk_list_empty(&r->riding) &&
        wk_timer_arm(&s->shard->timers, &r->ride, s->shard->now_ms + wait_ms) != WKIM_OK)
        return false;
    if (wk_list_empty(&s->ride_link))
        wk_list_push(&r->riding, &s->ride_link);
    return true;
}

/* ---- calls ----------------------------------------------------------------------------------- */

static int slot_propose_batch(struct wk_slot *s, struct wk_pending **out)
{
    struct wk_pending *p = wk_calloc(1, sizeof(*p));
    struct wk_blob *bytes = p && !s->batch.oom ? wk_blob_copy(s->batch.p, s->batch.n) : NULL;
    struct wk_raft_event ev = { .type = WK_RAFT_PROPOSE };
    int rc = WKIM_ENOMEM;

    if (bytes) {
        *p = (struct wk_pending){ .index = wk_raft_last_index(s->raft) + 1,
                                  .term = s->hard_term,
                                  .bytes = bytes,
                                  .proposed_us = s->shard->now_us };
        ev.u.propose.blobs = &bytes;
        ev.u.propose.n = 1;
        rc = wk_raft_step(s->raft, &ev);
    }
    if (rc != WKIM_OK) {
        wk_blob_unref(bytes);
        wk_free(p);
        p = NULL;
    }
    *out = p;
    return rc;
}

void wk_slot_propose_stage(struct wk_shard *sh, struct wk_deferred *h)
{
    struct wk_slot *s = WK_CONTAINER(h, struct wk_slot, propose);
    struct wk_list calls;
    struct wk_pending *p;
    (void)sh;

    if (s->handover.asked)
        return; /* they wait for what becomes of it */
    s->batch_n = 0;
    wk_list_remove(&s->ride_link);
    if (wk_list_empty(&s->batch_calls))
        return; /* they were answered meanwhile */
    const int rc = slot_propose_batch(s, &p);
    wk_list_init(&calls);
    wk_list_move(&s->batch_calls, &calls);
    wk_buf_clear(&s->batch);
    if (s->batch.cap > 1048576)
        wk_buf_fini(&s->batch); /* one burst must not pin its memory for ever */
    if (rc != WKIM_OK) {
        for (const struct wk_list *n = calls.next; n != &calls; n = n->next)
            slot_count_refused(s, rc);
        slot_answer_all(&calls, rc);
        return;
    }
    wk_count(&wk_slot_runner(s)->count.entries, 1);
    wk_list_init(&p->calls);
    wk_list_move(&calls, &p->calls);
    wk_list_push(&s->pending, &p->link);
    wk_slot_watch(s);
    wk_replica_drive(s);
}

void wk_slot_batch(struct wk_slot *s, struct wk_call *c)
{
    wkim_slice in = wk_blob_slice(c->in);

    if (wk_buf_reserve(&s->batch, in.n + 16) != WKIM_OK) {
        c->code = WKIM_ENOMEM;
        slot_count_refused(s, c->code);
        wk_call_answer(c);
        return;
    }
    wk_count(&wk_slot_runner(s)->count.commands, 1);
    wk_buf_u16(&s->batch, c->op);
    wk_buf_str(&s->batch, in);
    wk_list_push(&s->batch_calls, &c->link);
    if (++s->batch_n >= COMMANDS_MAX)
        wk_slot_propose_stage(s->shard, &s->propose);
    else if (!c->rides || !slot_ride(s))
        wk_shard_defer(s->shard, WK_STAGE_PROPOSE, &s->propose);
}

/* What a slot that does not serve answers. */
static int slot_absent(const struct wk_slot *s)
{
    return s->trouble.code != WKIM_OK ? s->trouble.code : WKIM_ENOTLEADER;
}

/* Members can be changed also with a full or slow disk, and by a node set apart. */
static int slot_refusal(const struct wk_slot *s, const struct wk_call *c)
{
    int rc = wk_cluster_refusal(s->cluster, true);

    if (rc == WKIM_OK && (s->cluster->space.level || wk_peers_lack_space(s)) &&
        (!c || (c->op != WK_SLOT_CHECK && !s->machine->frees(c->op, wk_blob_slice(c->in)))))
        rc = WKIM_ENOSPC;
    return (rc == WKIM_ENOSPC || rc == WKIM_EBUSY) && s->id == WK_SLOT_CONTROL ? WKIM_OK : rc;
}

int wk_slot_write_refusal(const struct wk_slot *s)
{
    return s->trouble.code != WKIM_OK ? s->trouble.code : slot_refusal(s, NULL);
}

void wk_slot_propose(struct wk_slot *s, struct wk_call *c)
{
    int rc = s->trouble.code;

    WK_ASSERT_SHARD(s->shard);
    if (!s->serving)
        rc = slot_absent(s);
    else if (c->term != s->lead_term)
        rc = WKIM_ENOTLEADER; /* others led since the handler looked at the state */
    else if (rc == WKIM_OK && (s->batch.n + c->in->n > WK_WAL_RECORD_BYTES_MAX - 4096 ||
                               s->batch_n >= COMMANDS_MAX))
        rc = WKIM_EBUSY;
    else if (rc == WKIM_OK)
        rc = slot_refusal(s, c);
    if (rc == WKIM_OK) {
        wk_slot_batch(s, c);
        return;
    }
    c->code = rc;
    slot_count_refused(s, rc);
    wk_call_answer(c);
}

void wk_slot_handle(struct wk_slot *s, struct wk_call *c)
{
    WK_ASSERT_SHARD(s->shard);
    if (s->handover.parks && !c->saves)
        wk_list_push(&s->handover.parked, &c->link);
    else
        wk_prefetch_call(s, c);
}

void wk_slot_run(struct wk_slot *s, struct wk_call *c)
{
    const struct wk_slot_machine *m = s->machine;

    if (!s->serving ||
        (atomic_load_explicit(&s->cluster->refusing, memory_order_relaxed) && !c->settles)) {
        c->code = s->serving || s->cluster->ending ? WKIM_ESTOPPED : slot_absent(s);
        wk_call_answer(c);
        return;
    }
    if (c->op == WK_SLOT_SKIP) {
        wk_skip_handle(s, c);
        return;
    }
    c->term = s->lead_term;
    c->round = 0;
    c->confirmed = false;
    switch (m->handle(m->user, s, c)) {
    case WK_CALL_DONE:
        wk_call_finish(c);
        break;
    case WK_CALL_PROPOSE:
        wk_slot_propose(s, c);
        break;
    case WK_CALL_PENDING:
        break;
    }
}

int wk_slot_change(struct wk_slot *s, const struct wk_raft_conf *to)
{
    const struct wk_raft_event ev = { .type = WK_RAFT_PROPOSE_CONF, .u.conf = to };

    WK_ASSERT_SHARD(s->shard);
    if ((!s->led && !s->standing.yields) || s->cure == WK_CURE_OPEN)
        return WKIM_ENOTLEADER;
    return wk_rank_may_change(s, to) ? wk_replica_try(s, &ev) : WKIM_EBUSY;
}

uint32_t wk_slot_id(const struct wk_slot *s)
{
    return s->id;
}

uint64_t wk_slot_term(const struct wk_slot *s)
{
    WK_ASSERT_SHARD(s->shard);
    return s->lead_term;
}

uint64_t wk_slot_mark(const struct wk_slot *s)
{
    return s->mark;
}

uint64_t wk_slot_mark_age_us(const struct wk_slot *s)
{
    if (!s->opened_us || s->mark != s->opened_mark)
        return 0;
    return wk_clock_now_us(s->cluster->opt.clock) - s->opened_us;
}

void wk_slot_set_mark(struct wk_slot *s, uint64_t mark)
{
    s->mark = mark;
}

void wk_slot_end_round(struct wk_slot *s)
{
    s->ends_round = true;
}

struct wk_shard *wk_slot_shard(const struct wk_slot *s)
{
    return s->shard;
}

struct wk_cluster *wk_slot_cluster(const struct wk_slot *s)
{
    return s->cluster;
}

struct wk_store *wk_slot_store(const struct wk_slot *s)
{
    if (s->cluster->opt.loaders && wk_shard_is_owner(s->shard) && s->prefetch.probing)
        return &wk_slot_runner(s)->probe.store;
    return s->cluster->opt.store;
}

void *wk_slot_state(const struct wk_slot *s)
{
    return s->state;
}

void wk_slot_set_state(struct wk_slot *s, void *state)
{
    s->state = state;
}
