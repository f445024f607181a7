/* With other nodes: a parcel to clients of slots that this node leads, wherever they are connected.
 *
 * It goes at once to every node that is whole, and is kept for the others.  A parcel is settled
 * when the nodes of its slots are whole, have answered all that they were sent, and a majority has
 * confirmed after that that this node still leads: nobody can have missed it.  One look a period
 * settles all that waits. */
#include "im/deliver/post.h"
#include "base/cores.h"
#include "im/cutoff.h"
#include "im/level.h"
#include "im/owner/owner.h"
#include "im/user/user.h"

#define BEHIND_BYTES 262144 /* of pushes without an answer: what is sent once waits for its own */
#define LOG_MS 1000
#define REQUEST_KEPT_BYTES 65536 /* of the scratch memory for requests */

static struct im_posts *post_of(const struct im *im, const struct wk_shard *s)
{
    return im->shards[s->index].posts;
}

/* ---- to a node ------------------------------------------------------------------------------- */

/* What was under way may be lost: it goes again, when the node has said which clients it has. */
static void post_node_fails(struct im_posts *ps, uint16_t node)
{
    struct wk_cluster *cl = ps->im->opt.cluster;

    im_line_break(&ps->lines[node]);
    for (uint32_t i = ps->shard->index; i < ps->im->n_owners;
         i = wk_slot_after(i, ps->im->opt.n_shards)) {
        struct im_slot *is = im_slot_of(wk_cluster_slot(cl, i));
        struct im_holder *h = is && is->leads ? im_holder_find(is, node) : NULL;
        if (h)
            im_holder_fails(h, ps->shard->now_ms);
    }
}

static void post_answered(struct wk_call *c)
{
    struct push *p = WK_CONTAINER(c, struct push, call);
    struct im_posts *ps = p->posts;

    wk_list_remove(&p->link);
    ps->bytes -= c->in->n;
    if (p->report)
        im_report_done(p->report);
    if (c->code != WKIM_OK && p->row == ps->lines[c->node].row && !ps->im->ending)
        post_node_fails(ps, c->node);
    wk_call_fini(c);
    wk_free(p);
}

/* The slots of the walk on this shard, or only one, each with the leadership that sends.  The node
 * takes it that all its clients of these slots have the parcel now: where it is not whole, or the
 * walk is not over, some get it later. */
static void post_put_slots(struct im_posts *ps, const struct im_walk *w, uint16_t node,
                           const struct im_slot *only)
{
    struct wk_cursor at = wk_cursor(w->delivery->slots_asked);
    struct wk_cluster *cl = w->im->opt.cluster;
    struct wk_buf *slots = &ps->request_slots;
    uint32_t slot;
    uint64_t route;

    wk_buf_clear(slots);
    while (im_next_slot_of(w->im, ps->shard, &at, &slot, &route)) {
        const uint8_t part = w->delivery->part[slot];
        if (part != IM_SLOT_OURS && part != IM_SLOT_HAD)
            continue;
        const struct im_slot *is = im_slot_of(wk_cluster_slot(cl, slot));
        const struct im_holder *h = im_holder_find(is, node);
        if (only && only != is)
            continue;
        if (!h || !h->whole || h->off)
            continue;
        wk_buf_u32(slots, slot);
        wk_buf_u64(slots, is->login_no);
    }
    wk_buf_str(&ps->request, wk_buf_slice(slots));
    ps->request.oom |= slots->oom;
}

/* Behind a new link the node may have started anew, and would refuse the middle of a row.  A push
 * without an answer is going to fail, which begins a new one, too. */
static void post_follow_link(struct im_posts *ps, uint16_t node)
{
    const uint32_t link = wk_cluster_member_link(ps->im->opt.cluster, node);

    if (link == ps->links[node])
        return;
    ps->links[node] = link;
    for (const struct wk_list *n = ps->pushes.next; n != &ps->pushes; n = n->next)
        if (WK_CONTAINER(n, struct push, link)->call.node == node)
            return;
    im_line_break(&ps->lines[node]);
}

static uint8_t post_bits(const struct im_walk *w)
{
    if (w->parcel->is_event)
        return IM_PUSH_EVENT;
    return im_away_is_deferred(w) ? IM_PUSH_WALKED : 0;
}

/* The call goes by the first slot of the shard, so that all of them keep their order. */
static void post_send(struct im_posts *ps, const struct im_walk *w, uint16_t node,
                      const struct im_slot *only, const struct wk_buf *conns)
{
    struct push *p = wk_calloc(1, sizeof(*p));
    struct wk_buf *b = &ps->request;
    const bool repeats = (only || w->parcel->repeated) && im_level(ps->im) >= WK_LEVEL_10;

    post_follow_link(ps, node);
    const uint64_t row = ps->lines[node].row;
    wk_buf_clear(b);
    im_line_put(b, &ps->lines[node]);
    wk_buf_u32(b, w->parcel->from);
    wk_buf_u64(b, w->parcel->id);
    wk_buf_u8(b, (uint8_t)(post_bits(w) | (repeats ? IM_PUSH_REPEAT : 0)));
    if (repeats)
        wk_buf_u64(b, im_cutoff_age_us(ps->im, w->parcel->cutoff));
    post_put_slots(ps, w, node, only);
    wk_buf_str(b, wk_buf_slice(conns));
    wk_buf_bytes(b, w->parcel->blob->p, w->parcel->blob->n);
    struct wk_blob *in = p && !b->oom && !conns->oom ? wk_blob_copy(b->p, b->n) : NULL;
    if (b->cap > REQUEST_KEPT_BYTES)
        wk_buf_fini(b);
    if (!in) {
        wk_free(p);
        post_node_fails(ps, node);
        return;
    }
    wk_call_init(&p->call, IM_PUSH, in, post_answered);
    p->call.slot = ps->shard->index;
    p->call.origin = ps->shard;
    p->posts = ps;
    p->number = ++ps->pushed;
    p->row = row;
    p->report = only || im_away_is_deferred(w) ? NULL : w->report;
    if (p->report)
        atomic_fetch_add_explicit(&p->report->left, 1, memory_order_relaxed);
    ps->bytes += in->n;
    wk_list_push(&ps->pushes, &p->link);
    wk_call_send_node(ps->im->opt.cluster, &p->call, node);
}

/* ---- a walk ---------------------------------------------------------------------------------- */

static uint64_t post_bytes(const struct im_walk *w)
{
    return sizeof(*w) + sizeof(*w->parcel) + w->parcel->blob->n + w->delivery->in->n;
}

bool im_posts_full(const struct im *im)
{
    return atomic_load_explicit(&im->held_bytes, memory_order_relaxed) >
           2 * im->shares.bytes[WK_FOR_UNCONFIRMED];
}

static void post_arm(struct im_posts *ps)
{
    if (!ps->look.pos)
        (void)wk_timer_arm(&ps->shard->timers, &ps->look, wk_shard_next_period_ms(ps->shard));
}

/* Whether this node leads the slot in the leadership that was meant. */
static bool post_leads(const struct im *im, uint32_t slot, uint64_t route)
{
    const struct im_slot *is = im_slot_of(wk_cluster_slot(im->opt.cluster, slot));
    uint16_t node;

    return is && is->leads && wk_cluster_route(im->opt.cluster, slot, &node) == route &&
           node == im->opt.node_id;
}

static bool post_all_whole(const struct im_slot *is)
{
    bool all = is->leads && is->holders_known;

    for (const struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        const struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        all &= h->whole || h->off;
    }
    return all;
}

/* Which of the slots it goes to, and whose clients here had it already. */
void im_post_begin(struct wk_shard *s, struct im_walk *w)
{
    struct im_posts *ps = post_of(w->im, s);
    struct im_delivery *d = w->delivery;
    struct wk_cursor at = wk_cursor(d->slots_asked);
    struct im_had *had = &w->im->shards[s->index].had;
    const struct im_parcel *p = w->parcel;
    const struct im_had_message m = im_had_message(had, p->from, p->id, &p->record);
    uint32_t slot;
    uint64_t route;

    while (im_next_slot_of(d->im, s, &at, &slot, &route)) {
        if (!post_leads(w->im, slot, route)) {
            d->part[slot] = IM_SLOT_REFUSED;
            continue;
        }
        d->part[slot] = p->id && im_had(had, &m, slot, s->now_ms) ? IM_SLOT_HAD : IM_SLOT_OURS;
        struct im_slot *is = im_slot_of(wk_cluster_slot(w->im->opt.cluster, slot));
        is->unsettled++;
        w->logins_unknown |= im_away_is_deferred(w) && !post_all_whole(is);
    }
    wk_list_push(&ps->open, &w->posted);
    atomic_fetch_add_explicit(&w->im->held_bytes, post_bytes(w), memory_order_relaxed);
}

/* A client of another node gets it. */
void im_post_add(struct wk_shard *s, struct im_walk *w, uint32_t slot, const struct im_login *l)
{
    struct im_out *out = w->outs;

    if (!l->holder->whole || l->holder->off || l->missed)
        return; /* it gets all that is kept for it, or is closed */
    while (out < w->outs + w->n_outs && out->node != l->holder->node)
        out++;
    if (out == w->outs + w->n_outs) {
        struct im_out *more = wk_realloc(w->outs, (w->n_outs + 1) * sizeof(*more));
        if (!more) {
            im_holder_fails(l->holder, s->now_ms);
            return;
        }
        w->outs = more;
        out = &more[w->n_outs++];
        *out = (struct im_out){ .node = l->holder->node, .conns = WK_BUF_INIT };
    }
    wk_buf_u32(&out->conns, slot);
    wk_buf_u64(&out->conns, l->conn);
}

/* The walk counts no more for its slots. */
static void post_count_off(const struct im_posts *ps, const struct im_walk *w)
{
    struct wk_cursor at = wk_cursor(w->delivery->slots_asked);
    uint32_t slot;
    uint64_t route;

    while (im_next_slot_of(w->im, ps->shard, &at, &slot, &route)) {
        const uint8_t part = w->delivery->part[slot];
        if (part == IM_SLOT_OURS || part == IM_SLOT_HAD)
            im_slot_of(wk_cluster_slot(ps->im->opt.cluster, slot))->unsettled--;
    }
}

static void post_settle(const struct im_posts *ps, struct im_walk *w)
{
    post_count_off(ps, w);
    atomic_fetch_sub_explicit(&ps->im->held_bytes, post_bytes(w), memory_order_relaxed);
    im_delivery_settled(w->delivery);
    im_walk_free(w);
}

bool im_post_slows(const struct wk_shard *s, const struct im_walk *w)
{
    return w->n_outs && (w->heavy || (!w->parcel->id && post_of(w->im, s)->bytes > BEHIND_BYTES));
}

/* The other half of the room is for stored messages, and for the questions without which a node
 * closes its clients. */
bool im_post_leaves_out(struct im *im, const struct wk_shard *s, const struct im_parcel *p,
                        uint16_t node)
{
    if (p->id || p->quiet || !wk_cluster_is_crowded(im->opt.cluster, s, node))
        return false;
    struct im_posts *ps = post_of(im, s);
    if (s->now_ms >= ps->log_ms) {
        ps->log_ms = s->now_ms + LOG_MS;
        wk_log(im->opt.log, WK_LOG_WARN, "im", "delivery_skipped",
               "node=%u reason=\"too much waits for it: events and messages that are not stored "
               "are left out\"", node);
    }
    return true;
}

static void post_end_decided(struct im_posts *ps)
{
    for (struct wk_list *n; (n = wk_list_pop(&ps->decided));) {
        struct im_walk *w = WK_CONTAINER(n, struct im_walk, link);
        if (!w->parcel->id)
            post_settle(ps, w);
    }
}

static void post_review(struct im_posts *ps)
{
    im_away_review(ps);
    post_end_decided(ps);
}

void im_post_end(struct wk_shard *s, struct im_walk *w)
{
    struct im_posts *ps = post_of(w->im, s);

    for (uint32_t i = 0; i < w->n_outs; i++) {
        if (!im_post_leaves_out(w->im, s, w->parcel, w->outs[i].node))
            post_send(ps, w, w->outs[i].node, NULL, &w->outs[i].conns);
        wk_buf_fini(&w->outs[i].conns);
    }
    wk_free(w->outs);
    w->outs = NULL;
    w->n_outs = 0;
    im_walk_set_walked(w);
    if (im_away_is_deferred(w)) {
        post_arm(ps);
        im_away_hold(ps, w);
        post_end_decided(ps);
        return;
    }
    if (w->report)
        im_report_done(w->report);
    w->report = NULL;
    if (w->parcel->id)
        post_arm(ps);
    else
        post_settle(ps, w); /* it is sent once */
}

/* ---- again ----------------------------------------------------------------------------------- */

struct again {
    const struct im_parcel *parcel;
    struct im_slot *is;
    const struct im_holder *holder;
    struct wk_buf conns;
};

static void post_collect(void *arg, wkim_slice uid)
{
    struct again *a = arg;
    const struct im_user *u = im_user_find(a->is, uid);

    for (const struct im_login *l = NULL; u && (l = im_next_recipient(u, l));) {
        if (l->holder != a->holder || im_parcel_skips(a->parcel, uid, l->conn, im_login_device(l)))
            continue;
        wk_buf_u32(&a->conns, wk_slot_id(a->is->slot));
        wk_buf_u64(&a->conns, l->conn);
    }
}

static void post_list_again(struct im_posts *ps, struct wk_list *list, struct again *a)
{
    const uint32_t slot = wk_slot_id(a->is->slot);

    for (struct wk_list *n = list->next; n != list; n = n->next) {
        struct im_walk *w = WK_CONTAINER(n, struct im_walk, posted);
        const uint8_t part = w->delivery->part[slot];
        if (!w->parcel->id || w->parcel->quiet || w->over ||
            (part != IM_SLOT_OURS && part != IM_SLOT_HAD))
            continue;
        wk_buf_clear(&a->conns);
        a->parcel = w->parcel;
        im_parcel_each(w->parcel, a->is, post_collect, a);
        if (a->conns.n || a->conns.oom)
            post_send(ps, w, a->holder->node, a->is, &a->conns);
        if (!a->holder->whole)
            return; /* it failed at once */
    }
}

void im_post_again(struct im_slot *is, struct im_holder *h)
{
    struct im_posts *ps = post_of(is->im, wk_slot_shard(is->slot));
    struct again a = { .is = is, .holder = h, .conns = WK_BUF_INIT };

    post_list_again(ps, &ps->settling, &a);
    if (h->whole)
        post_list_again(ps, &ps->open, &a);
    wk_buf_fini(&a.conns);
    h->resent = ps->settle_to = ps->pushed;
}

/* ---- settling -------------------------------------------------------------------------------- */

/* Everybody has what is in `settling`, if this node leads. */
static bool post_is_answered(const struct im_posts *ps)
{
    if (!wk_list_empty(&ps->pushes) &&
        WK_CONTAINER(ps->pushes.next, struct push, link)->number <= ps->settle_to)
        return false;
    for (uint32_t i = ps->shard->index; i < ps->im->n_owners;
         i = wk_slot_after(i, ps->im->opt.n_shards)) {
        const struct im_slot *is = im_slot_of(wk_cluster_slot(ps->im->opt.cluster, i));
        if (is && is->unsettled && !post_all_whole(is))
            return false;
    }
    return true;
}

static void post_begin_settling(struct im_posts *ps)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &ps->open) {
        const struct im_walk *w = WK_CONTAINER(it, struct im_walk, posted);
        if (!w->walked)
            continue;
        if (w->report)
            break; /* its answer has to precede its SETTLED, and later walks stay behind it */
        wk_list_remove(it);
        wk_list_push(&ps->settling, it);
    }
    ps->settle_to = ps->pushed;
}

static void post_end_confirmation(struct im_posts *ps)
{
    if (--ps->confirming || ps->unsure)
        return;
    while (!wk_list_empty(&ps->settling))
        post_settle(ps, WK_CONTAINER(ps->settling.next, struct im_walk, posted));
}

static void post_confirmed(struct wk_call *c)
{
    struct im_posts *ps = c->mark;

    ps->unsure |= c->code != WKIM_OK;
    wk_call_free(c);
    post_end_confirmation(ps);
}

enum wk_call_result im_confirm_handle(struct im_slot *is, struct wk_call *c)
{
    (void)is;
    (void)c;
    return WK_CALL_DONE; /* the slot confirms every answer */
}

static void post_confirm(struct im_posts *ps, struct im_slot *is)
{
    struct wk_call *c = wk_call_new(IM_CONFIRM, wk_blob_new(0), ps->shard, post_confirmed);

    if (!c) {
        ps->unsure = true;
        return;
    }
    c->mark = ps;
    c->settles = true;
    ps->confirming++;
    wk_slot_send(is->slot, c);
}

static void post_ask_confirmation(struct im_posts *ps)
{
    ps->unsure = false;
    ps->confirming = 1; /* answers that come at once do not end it */
    for (uint32_t i = ps->shard->index; i < ps->im->n_owners;
         i = wk_slot_after(i, ps->im->opt.n_shards)) {
        struct im_slot *is = im_slot_of(wk_cluster_slot(ps->im->opt.cluster, i));
        if (is && is->unsettled)
            post_confirm(ps, is);
    }
    post_end_confirmation(ps);
}

/* Too much waits for nodes that are not whole: they are written off at once, as if they had been
 * silent for long. */
static void post_give_up(const struct im_posts *ps)
{
    for (uint32_t i = ps->shard->index; i < ps->im->n_owners;
         i = wk_slot_after(i, ps->im->opt.n_shards)) {
        const struct im_slot *is = im_slot_of(wk_cluster_slot(ps->im->opt.cluster, i));
        for (const struct wk_list *n = is && is->unsettled ? is->holders.next : NULL;
             n && n != &is->holders; n = n->next) {
            struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
            if (!h->whole)
                h->silent_ms = 0;
        }
    }
}

static void post_look(struct wk_timer *t)
{
    struct im_posts *ps = WK_CONTAINER(t, struct im_posts, look);

    if (atomic_load_explicit(&ps->im->held_bytes, memory_order_relaxed) >
        ps->im->shares.bytes[WK_FOR_UNCONFIRMED])
        post_give_up(ps);
    im_away_look(ps);
    post_end_decided(ps);
    if (!ps->confirming && wk_list_empty(&ps->settling))
        post_begin_settling(ps);
    if (!ps->confirming && !wk_list_empty(&ps->settling) && post_is_answered(ps))
        post_ask_confirmation(ps);
    if (!wk_list_empty(&ps->settling) || !wk_list_empty(&ps->open))
        post_arm(ps);
}

/* ---- life ------------------------------------------------------------------------------------ */

static void post_refuse_slot(struct wk_list *list, uint32_t slot)
{
    for (struct wk_list *n = list->next; n != list; n = n->next) {
        uint8_t *part = &WK_CONTAINER(n, struct im_walk, posted)->delivery->part[slot];
        if (*part != IM_SLOT_OTHERS)
            *part = IM_SLOT_REFUSED;
    }
}

/* Whoever asked goes to the next leader. */
void im_posts_unlead(struct im_slot *is)
{
    struct im_posts *ps = post_of(is->im, wk_slot_shard(is->slot));

    if (!ps)
        return;
    post_refuse_slot(&ps->open, wk_slot_id(is->slot));
    post_refuse_slot(&ps->settling, wk_slot_id(is->slot));
    is->unsettled = 0;
}

int im_posts_new(struct im *im)
{
    const uint64_t wall_ms = im_wall_ms(im);

    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_posts *ps = wk_calloc(1, sizeof(*ps));
        if (!ps)
            return WKIM_ENOMEM;
        im->shards[i].posts = ps;
        ps->im = im;
        ps->shard = &im->opt.shards[i];
        ps->look.fire = post_look;
        wk_list_init(&ps->open);
        wk_list_init(&ps->settling);
        wk_list_init(&ps->pushes);
        wk_list_init(&ps->undecided);
        wk_list_init(&ps->questions);
        wk_list_init(&ps->decided);
        ps->all_answered = post_review;
        for (uint32_t node = 0; node < WK_NODES_MAX; node++)
            im_line_begin(&ps->lines[node], wall_ms);
    }
    return WKIM_OK;
}

void im_posts_free(struct im *im)
{
    struct wk_list *n;

    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_posts *ps = im->shards[i].posts;
        if (!ps)
            continue;
        wk_timer_disarm(&ps->shard->timers, &ps->look);
        while ((n = wk_list_pop(&ps->open)) || (n = wk_list_pop(&ps->settling)))
            im_walk_free(WK_CONTAINER(n, struct im_walk, posted));
        wk_buf_fini(&ps->request);
        wk_buf_fini(&ps->request_slots);
        wk_free(ps);
    }
}
