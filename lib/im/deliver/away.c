/* Decides which logins have missed a stored message: for msg.offline and msg.push.
 *
 * The logins that a leader knows during the walk can be wrong in both directions: a new leader has
 * not heard of all clients yet, and a client's node may be dead.  So the answer to IM_DELIVER is
 * held back until each login's node has said that its socket took the message (written.c), or has
 * failed to for too long.  The answer names the users without such a login, and a login that missed
 * the message keeps a mark for push/filter.c.  Delivery does not wait for this.
 *
 * A single node holds its walks for msg.offline likewise, and looks at the sockets itself. */
#include "im/deliver/post.h"
#include "im/deliver/written.h"
#include "im/user/user.h"

#define SILENT_MS 5000 /* then the clients of a node count as away */
/* Per node.  Unanswered calls take room that deliveries need, so beyond this nothing waits. */
#define HELD_BYTES_MAX (16u << 20)
#define TRUSTED_MS 300 /* then a message counts as written if it is too young to have an answer */
#define ALONE_LOOK_MS 100 /* the longest pause between two looks of a single node */

/* One pass over held walks. */
struct review {
    struct im_posts *ps;
    const uint64_t *walked; /* by node: the last push that it has walked; NULL: nobody is asked */
    bool hurried;           /* nothing may stay undecided */
};

static size_t away_bytes(const struct im_walk *w)
{
    const size_t message =
        w->delivery ? w->delivery->in->n : w->parcel->blob->n / w->im->opt.n_shards;

    return sizeof(*w) + message + w->unsure.cap;
}

static size_t away_cell(const struct im_walk *w)
{
    const struct wk_record *r = &w->parcel->record;

    return wk_hash64(r->channel_id.p, r->channel_id.n, r->channel_type) % IM_AWAY_CELLS;
}

static uint64_t away_age_ms(const struct review *r, const struct im_walk *w)
{
    return r->ps->shard->now_ms - w->ended_ms;
}

static bool away_is_last_call(const struct review *r, const struct im_walk *w)
{
    return r->hurried || away_age_ms(r, w) >= SILENT_MS;
}

/* ---- a login --------------------------------------------------------------------------------- */

/* The question must not overtake the message, also where that was pushed a second time. */
static void away_ask(const struct review *r, const struct im_walk *w, uint32_t slot,
                     struct im_login *l)
{
    const struct im_holder *h = l->holder;
    const uint64_t walked = r->walked[h->node];

    if (l->written.asked || !h->whole || walked < w->last_push || walked < h->resent)
        return;
    im_written_ask(r->ps, slot, l, walked);
}

static enum im_receipt away_unconfirmed(const struct review *r, const struct im_walk *w, bool whole)
{
    if (!away_is_last_call(r, w))
        return IM_RECEIPT_PENDING;
    return away_age_ms(r, w) < TRUSTED_MS && whole ? IM_RECEIPT_WRITTEN : IM_RECEIPT_MISSED;
}

static enum im_receipt away_receipt(const struct review *r, const struct im_walk *w, uint32_t slot,
                                    struct im_login *l)
{
    const struct im_holder *h = l->holder;
    const uint64_t age_ms = away_age_ms(r, w);

    if (w->im->alone) {
        struct im_slot *is = im_slot_of(wk_cluster_slot(w->im->opt.cluster, slot));
        const enum im_receipt receipt = im_written_look(is, l, w->ended_wall_ms);
        return receipt == IM_RECEIPT_PENDING ? away_unconfirmed(r, w, true) : receipt;
    }
    if (r->walked && l->written.number < w->last_push)
        away_ask(r, w, slot, l);
    if (l->written.number >= w->last_push)
        return IM_RECEIPT_WRITTEN;
    if ((l->written.behind && age_ms >= IM_WRITTEN_SLOW_MS) ||
        (!im_login_is_awaited(l) && r->ps->shard->now_ms >= h->silent_ms + SILENT_MS))
        return IM_RECEIPT_MISSED;
    return away_unconfirmed(r, w, h->whole);
}

/* ---- a receiver ------------------------------------------------------------------------------ */

static bool away_awaits_holder(const struct im_slot *is, uint64_t now_ms)
{
    for (const struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        const struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        if (!h->off && !h->whole && now_ms < h->silent_ms + SILENT_MS)
            return true;
    }
    return !is->holders_known;
}

static bool away_part_is(const struct im_walk *w, uint32_t slot, enum im_slot_part part)
{
    return w->delivery && w->delivery->part[slot] == part;
}

/* A login that seems to lie ahead was before a correction of the clock. */
static uint64_t away_login_ms(const struct review *r, const struct im_login *l)
{
    return l->since_ms > r->ps->shard->wall_ms ? 0 : l->since_ms;
}

/* The latest login that has the message for sure.  A node skips a message that it has had before,
 * so after a failure only the time of the message tells.  That is from another node's clock. */
static uint64_t away_latest_login_ms(const struct im_walk *w, uint32_t slot)
{
    const uint64_t stored_ms = w->parcel->record.timestamp_ms;
    const bool repeated = w->parcel->quiet || w->parcel->repeated || w->logins_unknown ||
                          away_part_is(w, slot, IM_SLOT_HAD);

    return repeated && stored_ms < w->ended_wall_ms ? stored_ms : w->ended_wall_ms;
}

/* False: it is not known yet. */
static bool away_decide_user(const struct review *r, const struct im_walk *w, wkim_slice uid)
{
    const uint32_t slot = wk_cluster_slot_of(w->im->opt.cluster, uid);
    const uint64_t stored_ms = w->parcel->record.timestamp_ms;

    if (away_part_is(w, slot, IM_SLOT_REFUSED))
        return true; /* the answer says so, and the next leader is asked */
    struct im_slot *is = im_slot_of(wk_cluster_slot(w->im->opt.cluster, slot));
    const struct im_user *u = im_user_find(is, uid);
    bool online = false, pending = w->logins_unknown && !away_is_last_call(r, w) &&
                                   away_awaits_holder(is, r->ps->shard->now_ms);

    for (const struct wk_list *n = u ? u->logins.next : NULL; n && n != &u->logins; n = n->next) {
        struct im_login *l = WK_CONTAINER(n, struct im_login, link);
        if (l->kicked || l->coming || away_login_ms(r, l) > w->ended_wall_ms)
            continue;
        const enum im_receipt receipt = away_receipt(r, w, slot, l);
        pending |= receipt == IM_RECEIPT_PENDING;
        if (receipt == IM_RECEIPT_WRITTEN && im_report_counts_login(w->im, l) &&
            away_login_ms(r, l) <= away_latest_login_ms(w, slot) &&
            (l->written.unacked_ms < stored_ms || w->im->opt.connected_is_online)) {
            online = true;
            im_written_rely(l, IM_AWAY_OFFLINE, stored_ms);
        }
        if (receipt == IM_RECEIPT_MISSED && l->written.missed_ms < stored_ms)
            l->written.missed_ms = stored_ms;
    }
    if (pending && (w->parcel->notifies || !online))
        return false;
    if (!online && w->report->asks)
        wk_buf_str(&w->report->away[r->ps->shard->index], uid);
    return true;
}

/* ---- walks ----------------------------------------------------------------------------------- */

/* Leaves those in w->unsure who are still undecided. */
static void away_decide(const struct review *r, struct im_walk *w)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&w->unsure));
    size_t kept = 0;

    w->report->away[r->ps->shard->index].oom |= w->unsure.oom;
    while (!w->unsure.oom && wk_cursor_left(&c) && !c.bad) {
        const uint8_t *from = c.p;
        if (away_decide_user(r, w, wk_cursor_str(&c)))
            continue;
        memmove(w->unsure.p + kept, from, (size_t)(c.p - from));
        kept += (size_t)(c.p - from);
    }
    w->unsure.n = kept;
}

static void away_let_go(struct im_posts *ps, struct im_walk *w)
{
    w->report = NULL;
    ps->undecided_bytes -= away_bytes(w);
    ps->held[away_cell(w)]--;
    wk_list_remove(&w->link);
    wk_buf_fini(&w->unsure);
}

static void away_answer(struct im_posts *ps, struct im_walk *w)
{
    im_report_done(w->report);
    away_let_go(ps, w);
    wk_list_push(&ps->decided, &w->link);
}

/* The walks of a channel are answered in order, so that its lists stay in order. */
static void away_decide_all(const struct review *r)
{
    bool waits[IM_AWAY_CELLS] = { false };
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &r->ps->undecided)
    {
        struct im_walk *w = WK_CONTAINER(it, struct im_walk, link);
        bool *channel_waits = &waits[away_cell(w)];
        away_decide(r, w);
        *channel_waits |= w->unsure.n != 0;
        if (!*channel_waits)
            away_answer(r->ps, w);
    }
}

void im_away_review(struct im_posts *ps)
{
    away_decide_all(&(struct review){ .ps = ps });
}

void im_away_look(struct im_posts *ps)
{
    uint64_t walked[WK_NODES_MAX];

    if (wk_list_empty(&ps->undecided))
        return;
    for (size_t node = 0; node < WK_NODES_MAX; node++)
        walked[node] = ps->pushed;
    for (const struct wk_list *n = ps->pushes.prev; n != &ps->pushes; n = n->prev) {
        const struct push *p = WK_CONTAINER(n, struct push, link);
        walked[p->call.node] = p->number - 1;
    }
    away_decide_all(&(struct review){ .ps = ps, .walked = walked });
    im_written_send(ps);
}

void im_away_hold(struct im_posts *ps, struct im_walk *w)
{
    if (w->delivery)
        atomic_store(&w->delivery->held_us, wk_clock_now_us(ps->im->opt.clock));
    w->ended_ms = ps->shard->now_ms;
    w->ended_wall_ms = ps->shard->wall_ms;
    w->last_push = ++ps->pushed; /* a number of its own, also where nothing was pushed */
    ps->undecided_bytes += away_bytes(w);
    wk_list_push(&ps->undecided, &w->link);
    const bool first = ps->held[away_cell(w)]++ == 0;
    if (ps->stopped) {
        im_away_stop(ps->im, ps->shard->index);
        return;
    }
    if (first && !w->unsure.n && !w->unsure.oom)
        away_answer(ps, w);
    while (ps->undecided_bytes > HELD_BYTES_MAX / ps->im->opt.n_shards) {
        struct im_walk *oldest = WK_CONTAINER(ps->undecided.next, struct im_walk, link);
        away_decide(&(struct review){ .ps = ps, .hurried = true }, oldest);
        away_answer(ps, oldest);
    }
}

/* ---- on a single node ------------------------------------------------------------------------ */

static void away_free_decided(struct im_posts *ps)
{
    for (struct wk_list *n; (n = wk_list_pop(&ps->decided));)
        im_walk_free(WK_CONTAINER(n, struct im_walk, link));
}

/* Another thread's write takes a moment, and a client that does not read takes long. */
static void away_look_alone(struct wk_timer *t)
{
    struct im_posts *ps = WK_CONTAINER(t, struct im_posts, look);
    struct review r = { .ps = ps };

    away_decide_all(&r);
    if (!wk_list_empty(&ps->undecided)) {
        const uint64_t age_ms =
            away_age_ms(&r, WK_CONTAINER(ps->undecided.next, struct im_walk, link));
        const uint64_t pause_ms = age_ms < ALONE_LOOK_MS ? age_ms + 1 : ALONE_LOOK_MS;
        r.hurried = wk_timer_arm(&ps->shard->timers, t, ps->shard->now_ms + pause_ms) != WKIM_OK;
    }
    if (r.hurried)
        away_decide_all(&r);
    away_free_decided(ps);
}

/* Decides the walks of this round before their clients can leave.  If older ones still wait, the
 * timer completes the reports, so that a round costs no more than its own walks. */
static void away_look_first(struct wk_shard *s, struct wk_deferred *h)
{
    struct im_posts *ps = WK_CONTAINER(h, struct im_posts, first_look);
    (void)s;

    if (!ps->look.pos) {
        ps->look.fire = away_look_alone;
        away_look_alone(&ps->look);
    }
    for (struct wk_list *n = ps->undecided.prev; n != &ps->undecided; n = n->prev) {
        struct im_walk *w = WK_CONTAINER(n, struct im_walk, link);
        if (w->last_push <= ps->looked)
            break;
        away_decide(&(struct review){ .ps = ps }, w);
    }
    ps->looked = ps->pushed;
}

/* The list of a message that is not stored is complete, but keeps its place in the channel. */
void im_away_hold_alone(struct wk_shard *s, struct im_walk *w)
{
    struct im_posts *ps = w->im->shards[s->index].posts;

    im_walk_set_walked(w);
    wk_list_push(&ps->open, &w->posted);
    im_away_hold(ps, w);
    away_free_decided(ps);
    ps->first_look.run = away_look_first;
    if (!wk_list_empty(&ps->undecided))
        wk_shard_defer(s, WK_STAGE_END, &ps->first_look);
}

/* ---- stopping -------------------------------------------------------------------------------- */

void im_away_stop(struct im *im, uint32_t shard)
{
    struct im_posts *ps = im->shards[shard].posts;

    if (!ps)
        return;
    ps->stopped = true;
    while (!wk_list_empty(&ps->undecided)) {
        struct im_walk *w = WK_CONTAINER(ps->undecided.next, struct im_walk, link);
        im_report_skipped(w->report, shard);
        away_let_go(ps, w); /* im_posts_free frees the walk */
    }
}
