/* A parcel to its receivers on this node: each shard walks its own users, or the connections that
 * another node names.  A heavy parcel is walked in pieces, one piece per round and shard whatever
 * the number of channels, so that large groups and long messages do not hold up others.  Parcels of
 * a channel that wait meanwhile walk together then: a connection gets their messages in one
 * write.  Of a long list, only the members who are online are visited (online.c), unless somebody
 * wants to know who is away. */
#include "im/deliver/internal.h"
#include "im/channel/bounds.h"
#include "im/conversation/cleared.h"
#include "im/deliver/online.h"
#include "im/owner/owner.h"
#include "im/user/user.h"

/* Work is counted in looks at a member. */
#define PIECE_WORK 8192
#define WRITE_WORK 64    /* for a receiver who is online, */
#define COPY_WORK 8      /* for each message to that one, */
#define WORK_BYTES 64    /* and one more for so many of its bytes */
#define PARCEL_WORK 16   /* its beginning and its end */
#define SLOT_MARKS 4096  /* as many as there can be slots */
#define CONVOY_MAX 128   /* walks that go together */
#define CONVOY_SHARE 4   /* and at most this part of what a client may leave unacknowledged */

/* Walks of one channel on one shard while one of them is heavy: in order. */
struct walk_queue {
    struct wk_map_entry entry; /* im_shard.walks */
    struct wk_list ready;      /* im_shard.walks_ready */
    struct wk_timer gather;    /* instead, while messages for viewers collect */
    struct wk_shard *shard;
    struct wk_list all;        /* struct im_walk */
    uint32_t convoy;           /* of them go together, 0: the next have not begun */
    uint64_t copies_work;      /* of these, for one receiver */
    bool asks;                 /* one of them has to report who is away */
    struct im_online online;
    const struct im_members *members; /* whom they visit: the parcels' list, or a part of it */
    struct im_members_at at;   /* where they are: among the members, */
    size_t conn;               /* or among the connections of a pushed parcel */
    uint64_t owed;             /* work that light parcels have added to the next piece */
    size_t key_n;
    uint8_t key[];             /* type, stored id */
};

/* A receiver, looked up once for all walks of a convoy. */
struct walk_receiver {
    wkim_slice uid;
    uint32_t slot;
    struct im_slot *is;         /* of the user, if online */
    struct im_user *user;       /* NULL: not online */
    struct im_conn *conn;       /* the last of its connections that was looked up, or NULL */
};

uint64_t im_walk_copy_work(size_t bytes)
{
    return COPY_WORK + bytes / WORK_BYTES;
}

static uint64_t walk_receivers(const struct im_parcel *p)
{
    if (p->is_live)
        return p->live.viewers;
    return p->is_pushed ? p->conns.n / IM_PUSHED_CONN_BYTES : p->members ? p->members->n : 0;
}

/* One copy cannot be divided. */
bool im_walk_is_heavy(uint64_t receivers, size_t bytes)
{
    return receivers > IM_LONG_MEMBERS ||
           (receivers > 1 && (receivers - 1) * im_walk_copy_work(bytes) > PIECE_WORK);
}

bool im_parcel_is_heavy(const struct im_parcel *p)
{
    return im_walk_is_heavy(walk_receivers(p), p->blob->n);
}

static bool walk_is_remote(const struct im_login *l)
{
    return l->holder && !l->holder->here;
}

static void walk_push_event(struct wk_shard *s, struct im_walk *w, const struct walk_receiver *to)
{
    const struct im_parcel *p = w->parcel;
    const struct wk_channel_key key = { p->record.channel_type, p->record.channel_id };
    const struct im_user *u = to->user;
    const uint32_t slot = to->slot;

    if (p->about_seq && im_conv_has_cleared(to->is, to->user, &key, p->about_digest, p->about_seq))
        return;
    for (const struct im_login *l = NULL; (l = im_next_recipient(u, l));) {
        if (walk_is_remote(l))
            im_post_add(s, w, slot, l);
        else
            im_owner_event(w->im, slot, l->conn, &w->parcel->event);
    }
}

static void walk_push_message(struct wk_shard *s, struct im_walk *w, struct walk_receiver *to)
{
    const struct im_parcel *p = w->parcel;
    const struct im_user *u = to->user;
    const uint32_t slot = to->slot;
    const bool had = w->delivery && w->delivery->part[slot] == IM_SLOT_HAD;
    const struct im_push push = im_walk_push(w, to->uid);

    for (const struct im_login *l = NULL; (l = im_next_recipient(u, l));) {
        const bool skips = im_parcel_skips(p, to->uid, l->conn, im_login_device(l));
        if (walk_is_remote(l)) {
            /* Its node skips the sender, too.  With equal lists parcels walk together there. */
            if (!skips || w->heavy)
                im_post_add(s, w, slot, l);
        } else if (!had && !skips) {
            if (!to->conn || to->conn->conn != l->conn)
                to->conn = im_owner_find(w->im, slot, l->conn);
            if (to->conn && !im_parcel_predates(p, to->conn))
                to->conn->ops->push(to->conn, &push);
            w->pushed++;
        }
    }
}

static void walk_give(struct wk_shard *s, struct im_walk *w, struct walk_receiver *to)
{
    if (!to->user || w->parcel->quiet)
        return;
    if (w->parcel->is_event)
        walk_push_event(s, w, to);
    else
        walk_push_message(s, w, to);
}

/* A DELIVER has a report for its answer, also when nobody wants to know who is away. */
static bool walk_lists_away(const struct im_walk *w)
{
    return w->report && w->report->asks;
}

static void walk_report(const struct wk_shard *s, struct im_walk *w, wkim_slice uid,
                        const struct im_user *u)
{
    if (im_away_is_deferred(w) && (u || w->logins_unknown)) {
        if (im_report_lists(w->im, w->parcel, uid))
            wk_buf_str(&w->unsure, uid);
    } else if (walk_lists_away(w)) {
        im_report_note(w->report, s->index, uid, u);
    }
}

static void walk_to(struct wk_shard *s, struct im_walk *w, struct walk_receiver *to)
{
    if (w->over)
        return;
    if (w->report)
        walk_report(s, w, to->uid, to->user);
    walk_give(s, w, to);
}

/* A slot that is not open yet has nobody. */
static struct walk_receiver walk_find(const struct im *im, uint32_t slot, wkim_slice uid)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(im->opt.cluster, slot));

    return (struct walk_receiver){ uid, slot, is, is ? im_user_find(is, uid) : NULL, NULL };
}

static struct walk_receiver walk_find_member(const struct im *im, const struct wk_shard *s,
                                             const struct im_member *m, wkim_slice uid)
{
    if (im->shards[s->index].presence[m->hash % IM_PRESENCE_CELLS])
        return walk_find(im, m->slot, uid);
    return (struct walk_receiver){ .uid = uid, .slot = m->slot };
}

static void walk_to_user(struct wk_shard *s, struct im_walk *w, wkim_slice uid)
{
    struct walk_receiver to = walk_find(w->im, wk_cluster_slot_of(w->im->opt.cluster, uid), uid);

    walk_to(s, w, &to);
}

static size_t walk_held_bytes(const struct im_walk *w)
{
    return sizeof(*w) + sizeof(*w->parcel) + w->parcel->blob->n + w->parcel->conns.n;
}

/* Takes the walk. */
static void walk_end(struct wk_shard *s, struct im_walk *w)
{
    const bool posts = w->delivery && !w->im->ending;

    wk_list_remove(&w->link);
    if (w->report && w->im->alone && !w->im->ending) {
        im_away_hold_alone(s, w);
        return;
    }
    if (w->report && !(posts && (im_post_slows(s, w) || im_away_is_deferred(w)))) {
        im_report_done(w->report);
        w->report = NULL;
    }
    if (posts)
        im_post_end(s, w);
    else
        im_walk_free(w);
}

static void walk_drop_queue(struct im_shard *sh, struct walk_queue *q)
{
    wk_map_remove(&sh->walks, &q->entry);
    wk_list_remove(&q->ready);
    if (q->gather.pos)
        wk_timer_disarm(&q->shard->timers, &q->gather);
    im_online_end(&q->online, false);
    wk_free(q);
}

void im_walks_drop_all(struct im *im)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_shard *sh = &im->shards[i];
        struct wk_list *it;
        wk_timer_disarm(&im->opt.shards[i].timers, &sh->walk_pause);
        im_away_stop(im, i);
        for (struct wk_map_entry *e; (e = wk_map_next(&sh->walks, NULL));) {
            struct walk_queue *q = WK_CONTAINER(e, struct walk_queue, entry);
            while ((it = wk_list_pop(&q->all))) {
                struct im_walk *w = WK_CONTAINER(it, struct im_walk, link);
                if (w->report)
                    im_report_skipped(w->report, i);
                im_walk_free(w);
            }
            walk_drop_queue(sh, q);
        }
    }
}

/* ---- a walk ---------------------------------------------------------------------------------- */

/* Other shards write what they do with their slots. */
static bool walk_is_here(const struct im_walk *w, const struct wk_shard *s, uint32_t slot)
{
    if (wk_cluster_shard_of(w->im->opt.cluster, slot) != s)
        return false;
    return !w->delivery || w->delivery->part[slot] == IM_SLOT_OURS ||
           w->delivery->part[slot] == IM_SLOT_HAD;
}

static void walk_to_named(struct wk_shard *s, struct im_walk *w)
{
    const struct im_parcel *p = w->parcel;
    const struct wk_cluster *cl = w->im->opt.cluster;

    for (uint8_t i = 0; i < p->channel.n_uids; i++) {
        const wkim_slice uid = p->channel.uids[i];
        if (walk_is_here(w, s, wk_cluster_slot_of(cl, uid)) &&
            !(p->members && im_members_has(p->members, uid)))
            walk_to_user(s, w, uid);
    }
    struct wk_cursor c = wk_cursor(p->uids);
    while (wk_cursor_left(&c) && !c.bad) {
        wkim_slice uid = wk_cursor_str(&c);
        if (walk_is_here(w, s, wk_cluster_slot_of(cl, uid)))
            walk_to_user(s, w, uid);
    }
}

/* Before the SEND is answered: events on it may leave the sender out. */
static void walk_note_sender(const struct im_walk *w, const struct wk_shard *s)
{
    const struct im_parcel *p = w->parcel;
    const struct wk_cluster *cl = w->im->opt.cluster;

    for (uint8_t i = 0; i < p->channel.n_uids; i++) {
        const uint32_t slot = wk_cluster_slot_of(cl, p->channel.uids[i]);
        struct im_slot *is =
            walk_is_here(w, s, slot) ? im_slot_of(wk_cluster_slot(cl, slot)) : NULL;
        if (is)
            im_anchor_sent(is, p->channel.uids[i], &p->record, p->api);
    }
}

static void walk_begin(struct wk_shard *s, struct im_walk *w)
{
    const struct im_parcel *p = w->parcel;

    if (p->is_pushed)
        return;
    if (w->delivery)
        im_post_begin(s, w);
    if (p->record.setting & WKIM_SETTING_STREAM && p->record.channel_type == WKIM_CHANNEL_PERSON &&
        !p->quiet)
        walk_note_sender(w, s);
    w->over = !p->is_event && im_expired(s->clock, &p->record, s->wall_ms);
    if (!w->over && p->is_live)
        w->over = !im_viewed_begin(s, w);
    if (!w->over)
        walk_to_named(s, w);
}

static void walk_finish(struct wk_shard *s, struct im_walk *w)
{
    if (w->pushed && w->parcel->stored_us && w->im->opt.on_delivered)
        w->im->opt.on_delivered(w->im->opt.user, s, w->parcel->stored_us);
    walk_end(s, w);
}

/* All of it at once. */
static void walk_all(struct wk_shard *s, struct im_walk *w)
{
    const struct im_members *members = w->parcel->members;
    struct im_members_at at = { 0 };
    const struct im_member *m;
    wkim_slice uid;

    walk_begin(s, w);
    while (members && (m = im_members_next(members, &at, &uid))) {
        if (!walk_is_here(w, s, m->slot))
            continue;
        struct walk_receiver to = walk_find_member(w->im, s, m, uid);
        walk_to(s, w, &to);
    }
    for (size_t i = 0; w->parcel->is_pushed && i < walk_receivers(w->parcel); i++)
        (void)im_pushed_give(w, i, &(struct im_conn *){ NULL });
    while (w->parcel->is_live && im_viewed_next(s, w, 1))
        continue;
    walk_finish(s, w);
}

/* ---- walks that wait for each other ---------------------------------------------------------- */

static struct walk_queue *walk_queue_of(struct im_shard *sh, const struct im_parcel *p, bool make)
{
    /* Viewers have one cursor, so commands share the queue of their channel.  A thread shares that
     * of its parent, which has its events. */
    const size_t n = (p->is_live ? p->channel.base.n : p->channel.stored.n) + 1;
    struct walk_queue *q;
    uint8_t room[512], *key = n <= sizeof(room) ? room : wk_malloc(n);

    if (!key)
        return NULL;
    key[0] = p->channel.channel_type;
    if (n > 1)
        memcpy(key + 1, p->channel.stored.p, n - 1);
    struct wk_map_entry *e = wk_map_get(&sh->walks, wk_slice(key, n));
    q = e ? WK_CONTAINER(e, struct walk_queue, entry) : NULL;
    if (!q && make && (q = wk_calloc(1, sizeof(*q) + n))) {
        memcpy(q->key, key, n);
        q->key_n = n;
        wk_list_init(&q->all);
        wk_list_init(&q->ready);
        if (wk_map_put(&sh->walks, &q->entry, wk_slice(q->key, n)) != WKIM_OK) {
            wk_free(q);
            q = NULL;
        }
    }
    if (key != room)
        wk_free(key);
    return q;
}

static struct im_walk *walk_head_of(const struct walk_queue *q)
{
    return WK_CONTAINER(q->all.next, struct im_walk, link);
}

/* Members count only in slots that this node leads as the sender meant, so that must be equal. */
static bool walk_same_receivers(const struct im_walk *a, const struct im_walk *b)
{
    const struct im_parcel *p = a->parcel, *q = b->parcel;

    if (p->is_live)
        return q->is_live;
    if (p->is_pushed)
        return q->is_pushed && wk_slice_eq(p->conns, q->conns);
    return p->members && p->members == q->members &&
           (!a->delivery || wk_slice_eq(a->delivery->slots_asked, b->delivery->slots_asked));
}

/* Repeated u32 slot and a u64: all its receivers are in these.  Empty: in any. */
static wkim_slice walk_slots(const struct im_walk *w)
{
    return w->delivery ? w->delivery->slots_asked : w->parcel->slots;
}

static uint32_t walk_next_slot(struct wk_cursor *c)
{
    const uint32_t slot = wk_cursor_u32(c);

    (void)wk_cursor_u64(c);
    return slot % SLOT_MARKS;
}

/* Whether each of its slots is marked, or (mark false) none. */
static bool walk_slots_are(const struct im_walk *w, const bool *marked, bool mark)
{
    struct wk_cursor c = wk_cursor(walk_slots(w));
    bool all = true;

    while (all && wk_cursor_left(&c) && !c.bad)
        all = marked[walk_next_slot(&c)] == mark;
    return all;
}

static bool walk_can_join(const struct walk_queue *q, const struct im_walk *w, const bool *marked)
{
    const uint32_t unacked = w->im->opt.quotas[WK_CLASS_USER].unacked;

    return q->convoy < CONVOY_MAX && (!unacked || q->convoy < unacked / CONVOY_SHARE) &&
           q->copies_work + im_walk_copy_work(w->parcel->blob->n) <= PIECE_WORK &&
           walk_same_receivers(walk_head_of(q), w) && walk_slots_are(w, marked, true);
}

/* The head and those that go to the very same receivers, as far as one of these can take them.
 * They pass walks for other slots: each leader of receivers sends its own. */
static void walk_form_convoy(struct wk_shard *s, struct walk_queue *q)
{
    struct wk_list *it, *tmp, *behind = q->all.next;
    bool marked[SLOT_MARKS] = { false };
    struct wk_cursor c = wk_cursor(walk_slots(walk_head_of(q)));

    while (wk_cursor_left(&c) && !c.bad)
        marked[walk_next_slot(&c)] = true;
    q->convoy = 0;
    q->copies_work = 0;
    q->asks = false;
    q->members = walk_head_of(q)->parcel->members;
    q->at = (struct im_members_at){ 0 };
    q->conn = 0;
    WK_LIST_EACH(it, tmp, &q->all) {
        struct im_walk *w = WK_CONTAINER(it, struct im_walk, link);
        if (q->convoy && walk_slots(w).n && walk_slots_are(w, marked, false))
            continue;
        if (q->convoy && !walk_can_join(q, w, marked))
            return;
        if (it == behind) {
            behind = tmp;
        } else {
            wk_list_remove(it);
            wk_list_push(behind, it);
        }
        walk_begin(s, w);
        walk_head_of(q)->batch = ++q->convoy;
        walk_head_of(q)->batch_bytes += (uint32_t)w->parcel->blob->n;
        q->asks |= walk_lists_away(w) || w->logins_unknown;
        q->copies_work += im_walk_copy_work(w->parcel->blob->n);
    }
}

/* Returns the work that it took. */
static uint64_t walk_begin_convoy(struct wk_shard *s, struct walk_queue *q)
{
    const struct im_walk *head = walk_head_of(q);

    walk_form_convoy(s, q);
    if (!q->asks && im_parcel_is_long(head->parcel))
        q->members = im_online_begin(&q->online, head->im, s, head->parcel);
    return q->online.work;
}

/* The convoy to its next receiver.  The work that it took; 0: there is none left. */
static uint64_t walk_next_member(struct wk_shard *s, struct walk_queue *q)
{
    const struct im_walk *head = walk_head_of(q);
    wkim_slice uid;
    const struct im_member *m = q->members ? im_members_next(q->members, &q->at, &uid) : NULL;

    if (!m || wk_cluster_shard_of(head->im->opt.cluster, m->slot) != s)
        return m != NULL;
    struct walk_receiver to = walk_find_member(head->im, s, m, uid);
    im_online_note(&q->online, uid, to.user != NULL);
    if ((!to.user && !q->asks) || !walk_is_here(head, s, m->slot))
        return 1;
    struct wk_list *it = q->all.next;
    for (uint32_t i = 0; i < q->convoy; i++, it = it->next)
        walk_to(s, WK_CONTAINER(it, struct im_walk, link), &to);
    return to.user ? WRITE_WORK + q->copies_work : q->convoy;
}

static uint64_t walk_next_conn(struct walk_queue *q)
{
    struct wk_list *it = q->all.next;
    struct im_conn *found = NULL;
    bool any = false;

    if (q->conn == walk_receivers(walk_head_of(q)->parcel))
        return 0;
    for (uint32_t i = 0; i < q->convoy; i++, it = it->next)
        any |= im_pushed_give(WK_CONTAINER(it, struct im_walk, link), q->conn, &found);
    q->conn++;
    return any ? WRITE_WORK + q->copies_work : 1;
}

static void walk_finish_convoy(struct wk_shard *s, struct im_shard *sh, struct walk_queue *q)
{
    q->members = NULL;
    im_online_end(&q->online, true);
    for (; q->convoy; q->convoy--) {
        struct im_walk *w = walk_head_of(q);
        wk_count(&sh->count.deliveries, (uint64_t)-1);
        atomic_fetch_sub_explicit(&w->im->backlog_bytes, walk_held_bytes(w), memory_order_relaxed);
        walk_finish(s, w);
    }
}

static void walk_piece(struct wk_shard *s, struct im_shard *sh, struct walk_queue *q)
{
    const bool tiny = walk_head_of(q)->im->opt.piece_pause_ms;
    const uint64_t most = (tiny ? WRITE_WORK : PIECE_WORK) + q->owed;
    const uint64_t until = sh->walk_work + most;

    q->owed = 0;
    while (sh->walk_work < until && !wk_list_empty(&q->all)) {
        const struct im_walk *head = walk_head_of(q);
        const uint64_t due_ms = q->convoy ? 0 : head->due_ms;
        if (due_ms > s->now_ms && wk_timer_arm(&s->timers, &q->gather, due_ms) == WKIM_OK)
            return;
        if (!q->convoy)
            sh->walk_work += walk_begin_convoy(s, q);
        const uint64_t step = head->parcel->is_pushed              ? walk_next_conn(q)
                              : !head->parcel->is_live             ? walk_next_member(s, q)
                              : im_viewed_next(s, head, q->convoy) ? WRITE_WORK + q->copies_work
                                                                   : 0;
        sh->walk_work += step ? step : PARCEL_WORK * q->convoy;
        if (!step)
            walk_finish_convoy(s, sh, q);
    }
}

static void walk_pump(struct wk_shard *s, struct wk_post *p);

static void walk_end_pause(struct wk_timer *t)
{
    struct im_shard *sh = WK_CONTAINER(t, struct im_shard, walk_pause);

    walk_pump(sh->walk_shard, &sh->walk_post);
}

/* The next piece comes in the next round. */
static void walk_go_on(const struct im *im, struct wk_shard *s)
{
    struct im_shard *sh = &im->shards[s->index];
    const uint32_t pause_ms = im->opt.piece_pause_ms;

    if (sh->walk_posted || wk_list_empty(&sh->walks_ready))
        return;
    sh->walk_posted = true;
    sh->walk_post.run = walk_pump;
    sh->walk_pause.fire = walk_end_pause;
    sh->walk_shard = s;
    if (!pause_ms || wk_timer_arm(&s->timers, &sh->walk_pause, s->now_ms + pause_ms) != WKIM_OK)
        wk_shard_post(s, &sh->walk_post);
}

static void walk_pump(struct wk_shard *s, struct wk_post *p)
{
    struct im_shard *sh = WK_CONTAINER(p, struct im_shard, walk_post);
    struct wk_list *n = wk_list_pop(&sh->walks_ready);

    sh->walk_posted = false;
    if (!n)
        return;
    struct walk_queue *q = WK_CONTAINER(n, struct walk_queue, ready);
    const struct im *im = walk_head_of(q)->im;
    walk_piece(s, sh, q);
    if (wk_list_empty(&q->all))
        walk_drop_queue(sh, q);
    else if (!q->gather.pos)
        wk_list_push(&sh->walks_ready, &q->ready);
    walk_go_on(im, s);
}

static void walk_gathered(struct wk_timer *t)
{
    struct walk_queue *q = WK_CONTAINER(t, struct walk_queue, gather);
    const struct im *im = walk_head_of(q)->im;

    wk_list_push(&im->shards[q->shard->index].walks_ready, &q->ready);
    walk_go_on(im, q->shard);
}

/* The rest of a convoy that has begun, for one slot. */
static void walk_hurry(struct wk_shard *s, const struct walk_queue *q, struct im_slot *is)
{
    const struct im_members *members = q->members;
    const uint32_t slot = wk_slot_id(is->slot);
    struct im_members_at at = q->at;
    const struct im_member *m;
    wkim_slice uid;

    while (members && (m = im_members_next(members, &at, &uid))) {
        struct wk_list *it = q->all.next;
        for (uint32_t i = 0; m->slot == slot && i < q->convoy; i++, it = it->next) {
            struct im_walk *w = WK_CONTAINER(it, struct im_walk, link);
            if (!w->over && walk_is_here(w, s, slot))
                walk_give(s, w,
                          &(struct walk_receiver){ uid, slot, is, im_user_find(is, uid), NULL });
        }
    }
}

/* When a walk begins it is noted that the clients of this node have it (im/had.h), and what the
 * next leader sends is left out for them.  So all of them get it now. */
void im_walks_unlead(struct im_slot *is)
{
    struct wk_shard *s = wk_slot_shard(is->slot);
    const struct wk_map *walks = &is->im->shards[s->index].walks;

    for (struct wk_map_entry *e = NULL; (e = wk_map_next(walks, e));) {
        const struct walk_queue *q = WK_CONTAINER(e, struct walk_queue, entry);
        if (q->convoy)
            walk_hurry(s, q, is);
    }
}

/* The queue in which the parcel has to wait; NULL: it walks at once.  So it does when there is no
 * memory for a queue: late is better than lost. */
static struct walk_queue *walk_waits_in(struct im_shard *sh, const struct im_parcel *p)
{
    const bool heavy = im_parcel_is_heavy(p);

    return heavy || sh->walks.count ? walk_queue_of(sh, p, heavy) : NULL;
}

static void walk_enqueue(struct wk_shard *s, struct walk_queue *q, struct im_walk *w)
{
    struct im_shard *sh = &w->im->shards[s->index];

    q->shard = s;
    q->gather.fire = walk_gathered;
    if (w->parcel->is_live)
        w->due_ms = im_viewed_due_ms(s, w);
    if (wk_list_empty(&q->all))
        wk_list_push(&sh->walks_ready, &q->ready);
    wk_list_push(&q->all, &w->link);
    /* Nothing refuses light parcels, so they must not come faster than the queue is walked. */
    if (!w->heavy)
        q->owed += PARCEL_WORK + walk_receivers(w->parcel) *
                                     (WRITE_WORK + im_walk_copy_work(w->parcel->blob->n));
    wk_count(&sh->count.deliveries, 1);
    atomic_fetch_add_explicit(&w->im->backlog_bytes, walk_held_bytes(w), memory_order_relaxed);
    walk_go_on(w->im, s);
}

static void walk_arrive(struct wk_shard *s, struct wk_post *post)
{
    struct im_walk *w = WK_CONTAINER(post, struct im_walk, post);
    struct walk_queue *q = walk_waits_in(&w->im->shards[s->index], w->parcel);

    if (w->parcel->is_pushed)
        im_pushed_choose(s, w);
    if (q) {
        walk_enqueue(s, q, w);
        return;
    }
    walk_all(s, w);
}

/* ---- to the shards --------------------------------------------------------------------------- */

/* Whether the shard may hold a receiver. */
static bool walk_concerns(const struct im *im, const struct im_parcel *p,
                          const struct im_delivery *d, const struct wk_shard *s)
{
    const struct wk_cluster *cl = im->opt.cluster;
    bool any = p->members || p->uids.n || p->is_live;

    if (p->is_pushed)
        return im_pushed_concerns(im, p, s);
    if (d) {
        struct wk_cursor at = wk_cursor(d->slots_asked);
        uint32_t slot;
        uint64_t route;
        return im_next_slot_of(d->im, s, &at, &slot, &route);
    }
    for (uint8_t i = 0; i < p->channel.n_uids && !any; i++)
        any = wk_cluster_shard_of(cl, wk_cluster_slot_of(cl, p->channel.uids[i])) == s;
    return any;
}

uint32_t im_walks(const struct im *im, const struct im_parcel *p, const struct im_delivery *d)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < im->opt.n_shards; i++)
        n += walk_concerns(im, p, d, &im->opt.shards[i]);
    return n;
}

/* *w is zeroed. */
static void walk_init(struct im_walk *w, struct im *im, struct im_parcel *p,
                      struct im_report *report)
{
    w->im = im;
    w->parcel = im_parcel_ref(p);
    if (p->paced)
        p->undelivered++;
    w->heavy = im_parcel_is_heavy(p);
    w->report = report;
    w->post.run = walk_arrive;
    wk_list_init(&w->link);
    wk_list_init(&w->posted);
}

static struct im_walk *walk_new(struct im *im, struct im_parcel *p, struct im_report *report,
                                struct im_delivery *d)
{
    struct im_walk *w = wk_calloc(1, sizeof(*w) + (p->is_pushed ? im->n_owners : 0));

    if (!w)
        return NULL;
    walk_init(w, im, p, report);
    w->delivery = im_delivery_ref(d);
    return w;
}

/* Most walks without a report are over before anybody else has a turn, and need no memory. */
static void walk_at_once(struct wk_shard *s, struct im *im, struct im_parcel *p)
{
    struct im_walk w = { .lent = true };

    walk_init(&w, im, p, NULL);
    walk_all(s, &w);
}

static void walk_start(struct wk_shard *to, struct im_walk *w)
{
    if (wk_shard_is_owner(to))
        walk_arrive(to, &w->post);
    else
        wk_shard_post(to, &w->post);
}

void im_walk(struct im *im, struct im_parcel *p, struct im_report *report)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct wk_shard *to = &im->opt.shards[i];
        if (!walk_concerns(im, p, NULL, to))
            continue;
        if (!report && wk_shard_is_owner(to) && !walk_waits_in(&im->shards[i], p)) {
            walk_at_once(to, im, p);
            continue;
        }
        struct im_walk *w = walk_new(im, p, report, NULL);
        if (w) {
            walk_start(to, w);
            continue;
        }
        /* The message is stored; who misses the push finds it by syncing. */
        wk_log(im->opt.log, WK_LOG_WARN, "im", "delivery_skipped",
               "shard=%u reason=\"out of memory\"", to->index);
        if (report)
            im_report_skipped(report, to->index);
    }
}

int im_walk_asked(struct im *im, struct im_parcel *p, struct im_report *report,
                  struct im_delivery *d)
{
    struct wk_list all, *n;
    uint32_t missing = im_walks(im, p, d);

    wk_list_init(&all);
    for (struct im_walk *w; missing && (w = walk_new(im, p, report, d)); missing--)
        wk_list_push(&all, &w->link);
    for (uint32_t i = 0; !missing && i < im->opt.n_shards; i++) {
        if (walk_concerns(im, p, d, &im->opt.shards[i]))
            walk_start(&im->opt.shards[i], WK_CONTAINER(wk_list_pop(&all), struct im_walk, link));
    }
    while ((n = wk_list_pop(&all)))
        im_walk_free(WK_CONTAINER(n, struct im_walk, link));
    return missing ? WKIM_ENOMEM : WKIM_OK;
}
