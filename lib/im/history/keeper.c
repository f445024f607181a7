/* What the leader of a slot does about its histories in the background: erase the rows below floors
 * and remove what is over the limits of its channels.
 *
 * One keeper per shard, one step at a time: a look at the store on a reader thread, then commands
 * to the slot, then a pause that leaves the threads and the disk to the users. */
#include "im/history/internal.h"
#include <sys/param.h>
#include "base/clock.h"
#include "base/hold.h"
#include "im/channel/expiring.h"

#define PAUSE_TIMES 2         /* a step is followed by so many times its own duration of rest */
#define PAUSE_MIN_MS 2
#define PAUSE_MAX_MS 1000
#define RETRY_MS 500
#define EXPIRY_ROWS 65536     /* that a step loads into the filter of expiring channels */
#define FLUSH_MESSAGES 20000  /* erased: the store is flushed, so that their space comes back */

struct im_keeper {
    struct im *im;
    struct wk_shard *shard;
    struct wk_list slots;     /* im_slot.keep.link */
    struct wk_timer timer;
    struct step *step;        /* under way */
    bool swept;               /* in the last step: sweeps and passes take turns */
};

enum step_kind { STEP_ERASE, STEP_PASS, STEP_SWEEP, STEP_FLUSH };

struct step {
    struct wk_read_job job;
    struct wk_post post;
    struct im_keeper *k;
    enum step_kind kind;
    uint64_t epoch;           /* of the slot's state */
    uint64_t began_ms;
    struct im_look look;
    bool second;              /* sending what follows the commands */
    bool loading;             /* the expiry index is not all in the filter yet */
    uint32_t waiting;
    int rc;
};

struct keep_call {
    struct wk_call call;
    struct step *step;
};

static void keeper_next(struct im_keeper *k);

static void keeper_later(struct im_keeper *k, uint64_t at_ms)
{
    if (wk_timer_arm(&k->shard->timers, &k->timer, at_ms) != WKIM_OK)
        wk_log(k->im->opt.log, WK_LOG_ERROR, "im", "retention_waits",
               "shard=%u reason=\"out of memory\"", k->shard->index);
}

static void keeper_on_timer(struct wk_timer *t)
{
    keeper_next(WK_CONTAINER(t, struct im_keeper, timer));
}

static bool keeper_stopped(const struct im_keeper *k)
{
    return atomic_load_explicit(&k->im->keep_stopped, memory_order_relaxed);
}

/* The state the step was made for, NULL: it is no more. */
static struct im_slot *keeper_slot_of(const struct step *st)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(st->k->im->opt.cluster, st->look.slot));
    return is && is->keep.epoch == st->epoch ? is : NULL;
}

/* ---- the end of a step ----------------------------------------------------------------------- */

static void keeper_set_sleeping(struct im_slot *is, uint64_t channels)
{
    wk_count(&is->count->sleeping_limits, channels - is->keep.sleeping);
    is->keep.sleeping = channels;
}

static void keeper_take_position(struct im_slot *is, struct im_look *l, uint64_t now_ms,
                                 uint64_t pause)
{
    struct im_keep *keep = &is->keep;

    if (l->pass.surveyed)
        keeper_set_sleeping(is, l->pass.sleeping);
    if (l->vacant_to_ms)
        keep->vacant.to_ms = MIN(l->vacant_to_ms, keep->vacant.added_ms);
    keep->has_awake |= l->has_awake;
    keep->scanning = l->more;
    keep->scan_at_ms = now_ms + pause;
    keep->pass = l->pass;
    wk_buf_fini(&keep->cursor);
    keep->cursor = l->cursor;
    l->cursor = (struct wk_buf)WK_BUF_INIT;
}

static struct im_counters *keeper_counters(const struct im_keeper *k)
{
    return &k->im->shards[k->shard->index].count;
}

static void keeper_count(const struct step *st)
{
    struct im_counters *c = keeper_counters(st->k);

    if (st->rc != WKIM_OK) {
        wk_count(&c->keep_failed, 1);
        return;
    }
    wk_count(&c->removed[IM_REMOVED_HISTORY], st->look.erase);
    wk_count(&c->removed[IM_REMOVED_EXPIRED], st->look.over);
    atomic_fetch_add_explicit(&st->k->im->keep_unflushed, st->look.erase, memory_order_relaxed);
}

static void keeper_set_erasing(struct im_slot *is, bool erasing)
{
    if (is->keep.erasing != erasing)
        wk_count(&is->count->erasing, erasing ? 1 : (uint64_t)-1);
    is->keep.erasing = erasing;
}

static void keeper_finish(struct step *st)
{
    struct im_keeper *k = st->k;
    struct im_slot *is = st->kind == STEP_FLUSH ? NULL : keeper_slot_of(st);
    uint64_t now = k->shard->now_ms, rest = (now - st->began_ms) * PAUSE_TIMES;

    if (st->rc != WKIM_OK)
        rest = RETRY_MS;
    rest = rest < PAUSE_MIN_MS ? PAUSE_MIN_MS : rest > PAUSE_MAX_MS ? PAUSE_MAX_MS : rest;
    keeper_count(st);
    if (is && st->kind == STEP_ERASE && st->rc == WKIM_OK && !st->look.more && !is->keep.woken)
        keeper_set_erasing(is, false);
    if (is)
        is->keep.loading = st->loading;
    if (is && st->kind == STEP_PASS && st->rc == WKIM_OK)
        keeper_take_position(is, &st->look, now, k->im->opt.retention.scan_ms);
    if (is && st->kind == STEP_SWEEP && st->rc == WKIM_OK) {
        is->sweep.due_ms = st->look.sweep.due_ms;
        is->sweep.scanned = st->look.sweep.scanned;
    }
    k->swept = st->kind == STEP_SWEEP;
    if (is) { /* the others first */
        wk_list_remove(&is->keep.link);
        wk_list_push(&k->slots, &is->keep.link);
    }
    if (st->rc != WKIM_OK && st->rc != WKIM_ESTOPPED && !keeper_stopped(k))
        wk_log(k->im->opt.log, WK_LOG_WARN, "im", "retention_postponed", "slot=%u code=%s",
               st->look.slot, wkim_err_name(st->rc));
    WK_ASSERT(k->step == st && st->waiting == 0);
    k->step = NULL;
    im_look_fini(&st->look);
    wk_free(st);
    if (!keeper_stopped(k))
        keeper_later(k, now + rest);
}

/* ---- commands -------------------------------------------------------------------------------- */

static void keeper_send_all(struct step *st);

static void keeper_keep_done(struct wk_call *c)
{
    struct keep_call *kc = WK_CONTAINER(c, struct keep_call, call);
    struct step *st = kc->step;

    if (c->code != WKIM_OK)
        st->rc = c->code;
    wk_call_fini(c);
    wk_free(kc);
    if (--st->waiting == 0) {
        if (st->second || st->rc != WKIM_OK) {
            keeper_finish(st);
        } else {
            st->second = true;
            keeper_send_all(st);
        }
    }
}

static void keeper_send_one(struct step *st, uint16_t op, wkim_slice body)
{
    struct keep_call *kc = wk_calloc(1, sizeof(*kc));
    struct wk_blob *in = kc ? wk_blob_copy(body.p, body.n) : NULL;

    if (!in) {
        wk_free(kc);
        st->rc = WKIM_ENOMEM;
        return;
    }
    kc->step = st;
    wk_call_init(&kc->call, op, in, keeper_keep_done);
    kc->call.origin = st->k->shard;
    st->waiting++;
    if (op == IM_TRIM)
        wk_count(&keeper_counters(st->k)->trims, 1);
    wk_slot_send(wk_cluster_slot(st->k->im->opt.cluster, st->look.slot), &kc->call);
}

/* Events that came while their message was being erased are looked for once more after it.
 * The index forgets a channel only when its commands have succeeded. */
static void keeper_send_all(struct step *st)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&st->look.out));

    st->waiting++; /* so that answers that come at once do not end the step */
    while (wk_cursor_left(&c) && !c.bad && !keeper_stopped(st->k)) {
        uint16_t op = wk_cursor_u16(&c);
        wkim_slice body = wk_cursor_str(&c);
        if (!c.bad && (op == IM_EVENTS_PURGE || op == IM_DUE) == st->second)
            keeper_send_one(st, op, body);
    }
    if (--st->waiting == 0) {
        if (!st->second && st->rc == WKIM_OK) {
            st->second = true;
            keeper_send_all(st);
        } else {
            keeper_finish(st);
        }
    }
}

/* ---- the look -------------------------------------------------------------------------------- */

static void keeper_run(struct wk_read_job *j)
{
    struct step *st = WK_CONTAINER(j, struct step, job);

    if (st->kind != STEP_FLUSH) /* after a failure, readers go on with it */
        st->loading = im_expiring_load(st->look.im, st->look.slot, EXPIRY_ROWS) > 0;
    if (st->kind == STEP_ERASE)
        im_look_erase(&st->look);
    else if (st->kind == STEP_PASS)
        im_look_pass(&st->look);
    else if (st->kind == STEP_SWEEP)
        im_look_sweep(&st->look);
    else
        st->look.rc = wk_store_flush(st->look.store, NULL);
}

static void keeper_looked(struct wk_shard *s, struct wk_post *p)
{
    struct step *st = WK_CONTAINER(p, struct step, post);
    (void)s;

    st->rc = st->look.rc;
    if (st->rc != WKIM_OK || st->kind == STEP_FLUSH || keeper_stopped(st->k) ||
        !keeper_slot_of(st)) {
        wk_buf_clear(&st->look.out);
        st->look.erase = st->look.over = 0;
        keeper_finish(st);
        return;
    }
    keeper_send_all(st);
}

static void keeper_run_done(struct wk_read_job *j)
{
    struct step *st = WK_CONTAINER(j, struct step, job);

    st->post.run = keeper_looked;
    wk_shard_post(st->k->shard, &st->post);
}

static uint64_t keeper_age_ms(const struct im_keeper *k)
{
    return k->im->opt.clock ? wk_clock_age_ms(k->im->opt.clock) : k->shard->wall_ms;
}

/* A scan steps over deleted rows until a compaction drops them.  So it begins behind the part of
 * the expiry index that earlier passes have emptied. */
static uint64_t keeper_begin_expiry_scan(struct im_slot *is)
{
    const uint64_t from_ms = im_deletion_of(&is->im->opt).retention.expired_from_ms;
    struct im_keep *keep = &is->keep;

    if (keep->vacant.from_ms != from_ms) {
        keep->vacant.from_ms = from_ms;
        keep->vacant.to_ms = 0;
    }
    keep->vacant.added_ms = UINT64_MAX;
    return MAX(from_ms, keep->vacant.to_ms);
}

static int keeper_start(struct im_keeper *k, enum step_kind kind, struct im_slot *is)
{
    struct wk_cluster *cl = k->im->opt.cluster;
    struct wk_readers *readers = k->im->opt.background;
    struct step *st = wk_calloc(1, sizeof(*st));

    if (!st)
        return WKIM_ENOMEM;
    *st = (struct step){ .k = k, .kind = kind, .began_ms = k->shard->now_ms };
    st->look = (struct im_look){ .store = wk_cluster_store(cl), .im = k->im,
                                 .now_ms = k->shard->wall_ms,
                                 .age_ms = keeper_age_ms(k) };
    if (is) {
        st->look.limits = is->keep.limits;
        st->look.forget_ms = is->keep.forget_ms;
        st->look.old_limits_sleep = is->keep.old_limits_sleep;
        st->look.expired_from_ms = keeper_begin_expiry_scan(is);
        st->look.has_awake = is->keep.has_awake;
        st->look.sweep = is->sweep;
        is->keep.woken = false;
        st->epoch = is->keep.epoch;
        st->look.slot = wk_slot_id(is->slot);
        st->look.pass = is->keep.pass;
        wk_buf_bytes(&st->look.cursor, is->keep.cursor.p, is->keep.cursor.n);
    }
    st->job.run = keeper_run;
    st->job.done = keeper_run_done;
    int rc = st->look.cursor.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK) {
        k->step = st;
        rc = wk_readers_submit(readers ? readers : wk_cluster_readers(cl), &st->job);
    }
    if (rc != WKIM_OK) {
        k->step = NULL;
        im_look_fini(&st->look);
        wk_free(st);
    }
    return rc;
}

/* ---- what comes next ------------------------------------------------------------------------- */

/* The cluster's limits change when a member restarts with others.  What was planned by the old ones
 * then begins anew, as it does under a new leader. */
static void keeper_follow(struct im_slot *is, const struct im_retention *o)
{
    struct im_keep *keep = &is->keep;

    if (keep->limits.age_s != o->keep.age_s || keep->limits.messages != o->keep.messages ||
        keep->limits.bytes != o->keep.bytes || keep->old_limits_sleep != o->old_limits_sleep) {
        keep->limits = o->keep;
        keep->old_limits_sleep = o->old_limits_sleep;
        keep->pass = (struct im_pass){ 0 };
        wk_buf_clear(&keep->cursor);
        keeper_set_sleeping(is, 0);
    }
    if (keep->recount && !keep->scanning) {
        keep->recount = keep->pass.surveyed = false;
        keep->pass.sleeping = 0;
    }
    if (keep->forget_ms != o->forget_ms) {
        keep->forget_ms = o->forget_ms;
        is->sweep = (struct im_sweep_plan){ .commands = 1 };
    }
}

static void keeper_next(struct im_keeper *k)
{
    struct wk_list *n, *tmp;
    struct im_slot *erase = NULL, *pass = NULL, *sweep = NULL;
    const struct im_deletion d = im_deletion_of(&k->im->opt);
    const struct im_retention *o = &d.retention, *own = &k->im->opt.retention;
    const bool sweeps = !d.paused && (o->on || o->forget_ms), passes = !d.paused && o->on;
    const uint64_t age_ms = keeper_age_ms(k);
    uint64_t now = k->shard->now_ms, at = UINT64_MAX;
    int rc = WKIM_OK;

    if (k->step || keeper_stopped(k))
        return;
    if (wk_is_held("retention")) {
        keeper_later(k, now + RETRY_MS);
        return;
    }
    if (own->on || own->forget_ms) /* the cluster never deletes more than this node would */
        at = now + (d.paused ? RETRY_MS : o->scan_ms);
    WK_LIST_EACH(n, tmp, &k->slots) {
        struct im_slot *is = WK_CONTAINER(n, struct im_slot, keep.link);
        keeper_follow(is, o);
        if ((is->keep.erasing || is->keep.loading) && !erase)
            erase = is;
        if (sweeps && !sweep && is->sweep.due_ms <= age_ms)
            sweep = is;
        if (!passes)
            continue;
        if ((is->keep.scanning || is->keep.scan_at_ms <= now) && !pass)
            pass = is;
        else if (is->keep.scan_at_ms < at)
            at = is->keep.scan_at_ms;
    }
    uint64_t unflushed = atomic_load_explicit(&k->im->keep_unflushed, memory_order_relaxed);
    if (erase) {
        rc = keeper_start(k, STEP_ERASE, erase);
    } else if (unflushed >= FLUSH_MESSAGES &&
               atomic_compare_exchange_strong(&k->im->keep_unflushed, &unflushed, 0)) {
        rc = keeper_start(k, STEP_FLUSH, NULL);
        if (rc != WKIM_OK)
            atomic_fetch_add(&k->im->keep_unflushed, unflushed);
    } else if (sweep && !(pass && k->swept)) {
        rc = keeper_start(k, STEP_SWEEP, sweep);
    } else if (pass) {
        rc = keeper_start(k, STEP_PASS, pass);
    } else if (at != UINT64_MAX) {
        keeper_later(k, at);
    }
    if (rc != WKIM_OK)
        keeper_later(k, now + RETRY_MS);
}

void im_keep_wake(struct im_slot *is)
{
    struct im_keeper *k = is->im->shards[wk_slot_shard(is->slot)->index].keeper;

    uint64_t now = k->shard->now_ms;

    keeper_set_erasing(is, true);
    is->keep.woken = true;
    /* A rest that is under way stays one. */
    if (!k->step && !keeper_stopped(k) && (!k->timer.pos || k->timer.at_ms > now + PAUSE_MAX_MS))
        keeper_later(k, now);
}

bool im_trim_applied(struct im_slot *is, const struct im_command *cmd)
{
    (void)cmd;
    im_keep_wake(is);
    return true;
}

bool im_removal_applied(struct im_slot *is, const struct im_command *cmd)
{
    (void)cmd;
    if (is->keep.thread_ended)
        im_keep_wake(is);
    is->keep.thread_ended = false;
    return true;
}

bool im_drop_applied(struct im_slot *is, const struct im_command *cmd)
{
    (void)im_removal_applied(is, cmd);
    return im_drop_purge_events(is, cmd);
}

void im_keep_lead(struct im_slot *is)
{
    struct im *im = is->im;
    struct im_keeper *k = im->shards[wk_slot_shard(is->slot)->index].keeper;
    uint32_t slots = wk_cluster_slot_count(im->opt.cluster);

    is->keep.epoch = atomic_fetch_add(&im->keep_epoch, 1) + 1;
    is->keep.vacant.to_ms = 0;
    is->sweep = (struct im_sweep_plan){ .commands = 1 };
    /* The first passes of a node's slots do not come all at once. */
    is->keep.scan_at_ms = k->shard->now_ms +
                          im->opt.retention.scan_ms * (wk_slot_id(is->slot) + 1) / slots;
    wk_list_remove(&is->keep.link);
    wk_list_push(&k->slots, &is->keep.link);
    im_keep_wake(is); /* what a former leader has left */
}

void im_keep_close(struct im_slot *is)
{
    keeper_set_erasing(is, false);
    keeper_set_sleeping(is, 0);
    wk_list_remove(&is->keep.link);
    wk_buf_fini(&is->keep.cursor);
    is->keep.scanning = false;
    is->keep.pass = (struct im_pass){ 0 };
    is->keep.epoch = 0; /* what is under way has no slot to come back to */
}

/* ---- life ------------------------------------------------------------------------------------ */

int im_keep_new(struct im *im)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_keeper *k = wk_calloc(1, sizeof(*k));
        if (!k)
            return WKIM_ENOMEM;
        k->im = im;
        k->shard = &im->opt.shards[i];
        k->timer.fire = keeper_on_timer;
        wk_list_init(&k->slots);
        im->shards[i].keeper = k;
    }
    return WKIM_OK;
}

void im_keep_free(struct im *im)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_keeper *k = im->shards[i].keeper;
        if (!k)
            continue;
        wk_timer_disarm(&k->shard->timers, &k->timer);
        if (k->step) {
            im_look_fini(&k->step->look);
            wk_free(k->step);
        }
        wk_free(k);
        im->shards[i].keeper = NULL;
    }
}

void im_keep_stop(struct im *im)
{
    atomic_store(&im->keep_stopped, true);
}
