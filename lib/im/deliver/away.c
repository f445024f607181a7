/* Decides, in a cluster, which receivers of a stored message are reported by msg.offline.
 *
 * The logins that a leader knows during the walk can be wrong in both directions: a new leader has
 * not heard of all clients yet, and a client's node may be dead.  So the answer to IM_DELIVER is
 * held back until the clients' nodes have taken the message or have been silent for too long.  A
 * receiver is online if a login from before the message still exists then, on a node that answers.
 * Delivery does not wait for this. */
#include "im/deliver/post.h"
#include "im/user/user.h"

/* A node acknowledges a push before its TLS and WebSocket threads have written it, so it has to
 * survive the push by this long. */
#define GRACE_MS 100
#define SILENT_MS 5000 /* then the clients of a node count as away */
/* Per node.  Unanswered calls take room that deliveries need, so beyond this nothing waits. */
#define HELD_BYTES_MAX (16u << 20)

static size_t away_bytes(const struct im_walk *w)
{
    return sizeof(*w) + w->delivery->in->n + w->unsure.n;
}

/* NULL if this node no longer leads the slot: the answer says so, and the next leader is asked. */
static struct im_slot *away_slot(const struct im_walk *w, uint32_t slot)
{
    if (w->delivery->part[slot] == IM_SLOT_REFUSED)
        return NULL;
    return im_slot_of(wk_cluster_slot(w->im->opt.cluster, slot));
}

static bool away_is_linked(const struct im *im, const struct im_holder *h)
{
    return h->here || wk_cluster_linked(im->opt.cluster, h->node);
}

static bool away_awaits_holder(const struct im_slot *is, uint64_t now_ms)
{
    for (const struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        const struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        if (!h->off && (h->whole ? !away_is_linked(is->im, h) : now_ms < h->silent_ms + SILENT_MS))
            return true;
    }
    return !is->holders_known;
}

static bool away_must_wait(const struct im_posts *ps, const struct im_walk *w)
{
    const uint64_t now_ms = ps->shard->now_ms;
    struct wk_cursor at = wk_cursor(w->delivery->slots_asked);
    uint32_t slot;
    uint64_t route;

    if (!w->unsure.n || ps->undecided_bytes > HELD_BYTES_MAX / ps->im->opt.n_shards)
        return false;
    if (!w->parcel->quiet && now_ms < w->ended_ms + GRACE_MS)
        return true;
    if (!wk_list_empty(&ps->pushes) &&
        WK_CONTAINER(ps->pushes.next, struct push, link)->number <= w->last_push)
        return true;
    while (im_next_slot_of(w->im, ps->shard, &at, &slot, &route)) {
        const struct im_slot *is = away_slot(w, slot);
        if (is && away_awaits_holder(is, now_ms))
            return true;
    }
    return false;
}

/* Marks the nodes that have left a push unanswered for SILENT_MS, up to the walk's last one. */
static void away_find_silent(const struct im_posts *ps, const struct im_walk *w, bool *silent)
{
    for (const struct wk_list *n = ps->pushes.next; n != &ps->pushes; n = n->next) {
        const struct push *p = WK_CONTAINER(n, struct push, link);
        if (p->number > w->last_push)
            return;
        silent[p->call.node] = true;
    }
}

/* The latest login that has the message for sure.  A node skips a message that it has had before,
 * so after a failure only the time of the message tells.  That is from another node's clock. */
static uint64_t away_latest_login_ms(const struct im_walk *w, uint32_t slot)
{
    const uint64_t stored_ms = w->parcel->record.timestamp_ms;
    const bool repeated =
        w->parcel->quiet || w->logins_unknown || w->delivery->part[slot] == IM_SLOT_HAD;

    return repeated && stored_ms < w->ended_wall_ms ? stored_ms : w->ended_wall_ms;
}

static bool away_has_missed(const struct im_walk *w, wkim_slice uid, const bool *silent)
{
    const uint32_t slot = wk_cluster_slot_of(w->im->opt.cluster, uid);
    struct im_slot *is = away_slot(w, slot);
    const struct im_user *u = is ? im_user_find(is, uid) : NULL;

    if (!u)
        return is != NULL;
    for (const struct wk_list *n = u->logins.next; n != &u->logins; n = n->next) {
        const struct im_login *l = WK_CONTAINER(n, struct im_login, link);
        if (im_report_counts_login(w->im, l) && l->since_ms <= away_latest_login_ms(w, slot) &&
            away_is_linked(w->im, l->holder) && !silent[l->holder->node])
            return false;
    }
    return true;
}

static void away_decide(const struct im_posts *ps, const struct im_walk *w, bool timed_out)
{
    struct wk_buf *away = &w->report->away[ps->shard->index];
    struct wk_cursor c = wk_cursor(wk_buf_slice(&w->unsure));
    bool silent[WK_NODES_MAX] = { false };

    if (timed_out)
        away_find_silent(ps, w, silent);
    away->oom |= w->unsure.oom;
    while (!away->oom && wk_cursor_left(&c) && !c.bad) {
        const wkim_slice uid = wk_cursor_str(&c);
        if (away_has_missed(w, uid, silent))
            wk_buf_str(away, uid);
    }
}

void im_away_hold(struct im_posts *ps, struct im_walk *w)
{
    atomic_store(&w->delivery->held_us, wk_clock_now_us(ps->im->opt.clock));
    w->ended_ms = ps->shard->now_ms;
    w->ended_wall_ms = ps->shard->wall_ms;
    w->last_push = ps->pushed;
    ps->undecided_bytes += away_bytes(w);
    wk_list_push(&ps->undecided, &w->link);
}

/* Walks are decided in order, so that the lists of a channel stay in order. */
struct im_walk *im_away_decide_next(struct im_posts *ps)
{
    if (wk_list_empty(&ps->undecided))
        return NULL;
    struct im_walk *w = WK_CONTAINER(ps->undecided.next, struct im_walk, link);
    const bool timed_out = ps->shard->now_ms >= w->ended_ms + SILENT_MS;
    if (ps->stopped) {
        im_report_skipped(w->report, ps->shard->index);
    } else if (timed_out || !away_must_wait(ps, w)) {
        away_decide(ps, w, timed_out);
        im_report_done(w->report);
    } else {
        return NULL;
    }
    w->report = NULL;
    ps->undecided_bytes -= away_bytes(w);
    wk_list_remove(&w->link);
    wk_buf_fini(&w->unsure);
    return w;
}

void im_away_stop(struct im *im, uint32_t shard)
{
    struct im_posts *ps = im->shards[shard].posts;

    if (!ps)
        return;
    ps->stopped = true;
    while (!wk_list_empty(&ps->undecided))
        (void)im_away_decide_next(ps); /* im_posts_free frees the walk */
}
