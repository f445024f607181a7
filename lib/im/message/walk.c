/* A parcel to its receivers on this node: each shard walks its own users.  A long list is walked in
 * pieces, one piece per round and shard whatever the number of channels, so that large groups do
 * not hold up others.  Parcels of a channel that wait meanwhile walk together then: a connection
 * gets their messages in one write. */
#include "im/message/internal.h"
#include "im/channel/bounds.h"
#include "im/owner/owner.h"
#include "im/user/user.h"

#define PIECE_LOOKS 8192 /* members looked at per piece */
#define PIECE_WORK 1024  /* per piece: of each member online one, and one per message */
#define CONVOY_MAX 32    /* walks that go together */

/* Walks of one channel on one shard while one of them is long: in order. */
struct walk_queue {
    struct wk_map_entry entry; /* im_shard.walks */
    struct wk_list ready;      /* im_shard.walks_ready */
    struct wk_list all;        /* struct im_walk */
    uint32_t convoy;           /* of them go together, 0: the next have not begun */
    struct im_members_at at;   /* where they are */
    size_t key_n;
    uint8_t key[];             /* type, stored id */
};

static bool walk_is_remote(const struct im_login *l)
{
    return l->holder && !l->holder->here;
}

static void walk_push_event(struct wk_shard *s, struct im_walk *w, uint32_t slot,
                            const struct im_user *u)
{
    for (const struct wk_list *n = u->logins.next; n != &u->logins; n = n->next) {
        const struct im_login *l = WK_CONTAINER(n, struct im_login, link);
        if (walk_is_remote(l))
            im_post_add(s, w, slot, l);
        else
            im_owner_event(w->im, slot, l->conn, &w->parcel->event);
    }
}

static void walk_push_message(struct wk_shard *s, struct im_walk *w, uint32_t slot, wkim_slice uid,
                              const struct im_user *u)
{
    const struct im_parcel *p = w->parcel;
    const struct wk_record *r = &p->record;
    const bool had = w->delivery && w->delivery->part[slot] == IM_SLOT_HAD;
    struct im_push push;

    im_push_for(&push, p->blob, r, &p->channel, uid);
    for (const struct wk_list *n = u->logins.next; n != &u->logins; n = n->next) {
        const struct im_login *l = WK_CONTAINER(n, struct im_login, link);
        if (im_parcel_skips(p, uid, l))
            continue;
        if (walk_is_remote(l)) {
            im_post_add(s, w, slot, l);
        } else if (!had) {
            im_owner_push(w->im, slot, l->conn, &push);
            w->pushed++;
        }
    }
}

static void walk_to_user(struct wk_shard *s, struct im_walk *w, wkim_slice uid)
{
    struct wk_cluster *cl = w->im->opt.cluster;
    struct wk_slot *slot = wk_cluster_slot(cl, wk_cluster_slot_of(cl, uid));
    struct im_slot *is = im_slot_of(slot);
    const struct im_user *u = is ? im_user_find(is, uid) : NULL;

    if (w->report) /* a slot that is not open yet has nobody */
        im_report_note(w->report, s->index, uid, u);
    if (!u || w->parcel->quiet)
        return;
    if (w->parcel->is_event)
        walk_push_event(s, w, wk_slot_id(slot), u);
    else
        walk_push_message(s, w, wk_slot_id(slot), uid, u);
}

static size_t walk_held_bytes(const struct im_walk *w)
{
    return sizeof(*w) + sizeof(*w->parcel) + w->parcel->blob->n;
}

/* Takes the walk. */
static void walk_end(struct wk_shard *s, struct im_walk *w)
{
    const bool posts = w->delivery && !w->im->ending;

    wk_list_remove(&w->link);
    if (w->report && !(posts && im_post_slows(s, w))) {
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
    wk_free(q);
}

void im_walks_drop_all(struct im *im)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_shard *sh = &im->shards[i];
        struct wk_list *n, *it;
        while ((n = wk_list_pop(&sh->walks_ready))) {
            struct walk_queue *q = WK_CONTAINER(n, struct walk_queue, ready);
            while ((it = wk_list_pop(&q->all)))
                walk_end(NULL, WK_CONTAINER(it, struct im_walk, link));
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
            im_anchor_sent(is, p->channel.uids[i], p->record.client_msg_no, p->record.from_uid);
    }
}

static void walk_begin(struct wk_shard *s, struct im_walk *w)
{
    const struct im_parcel *p = w->parcel;

    if (w->delivery)
        im_post_begin(s, w);
    if (p->record.setting & WKIM_SETTING_STREAM && p->record.channel_type == WKIM_CHANNEL_PERSON &&
        !p->quiet)
        walk_note_sender(w, s);
    w->over = !p->is_event && im_expired(&p->record, s->wall_ms);
    if (!w->over)
        walk_to_named(s, w);
}

static void walk_to_member(struct wk_shard *s, struct im_walk *w, wkim_slice uid, bool maybe_online)
{
    if (w->over)
        return;
    if (maybe_online)
        walk_to_user(s, w, uid);
    else if (w->report)
        im_report_note(w->report, s->index, uid, NULL);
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
    const uint8_t *presence = w->im->shards[s->index].presence;
    const struct im_members *members = w->parcel->members;
    struct im_members_at at = { 0 };
    const struct im_member *m;
    wkim_slice uid;

    walk_begin(s, w);
    while (members && (m = im_members_next(members, &at, &uid))) {
        if (walk_is_here(w, s, m->slot))
            walk_to_member(s, w, uid, presence[m->hash % IM_PRESENCE_CELLS]);
    }
    walk_finish(s, w);
}

/* ---- walks that wait for each other ---------------------------------------------------------- */

static struct walk_queue *walk_queue_of(struct im_shard *sh, const struct im_parcel *p, bool make)
{
    const struct wk_record *r = &p->record;
    const size_t n = r->channel_id.n + 1;
    struct walk_queue *q;
    uint8_t room[512], *key = n <= sizeof(room) ? room : wk_malloc(n);

    if (!key)
        return NULL;
    key[0] = r->channel_type;
    if (n > 1)
        memcpy(key + 1, r->channel_id.p, n - 1);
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

/* Those at the head that go to the very same members. */
static void walk_form_convoy(struct wk_shard *s, struct walk_queue *q)
{
    const struct im_members *members = walk_head_of(q)->parcel->members;
    struct wk_list *it, *tmp;

    q->convoy = 0;
    q->at = (struct im_members_at){ 0 };
    WK_LIST_EACH(it, tmp, &q->all) {
        struct im_walk *w = WK_CONTAINER(it, struct im_walk, link);
        if (q->convoy == CONVOY_MAX || (q->convoy && (!members || w->parcel->members != members)))
            return;
        walk_begin(s, w);
        q->convoy++;
    }
}

/* One piece of the convoy; true when it was the last. */
static bool walk_step(struct wk_shard *s, struct walk_queue *q)
{
    const struct im_walk *head = walk_head_of(q);
    const uint8_t *presence = head->im->shards[s->index].presence;
    const struct im_members *members = head->parcel->members;
    uint32_t work = 0;

    for (uint32_t looks = 0; members; looks++) {
        wkim_slice uid;
        if (looks == PIECE_LOOKS || work >= PIECE_WORK)
            return false;
        const struct im_member *m = im_members_next(members, &q->at, &uid);
        if (!m)
            break;
        if (!walk_is_here(head, s, m->slot))
            continue;
        const bool online = presence[m->hash % IM_PRESENCE_CELLS];
        struct wk_list *it = q->all.next;
        for (uint32_t i = 0; i < q->convoy; i++, it = it->next)
            walk_to_member(s, WK_CONTAINER(it, struct im_walk, link), uid, online);
        if (online)
            work += 1 + q->convoy;
    }
    return true;
}

static void walk_finish_convoy(struct wk_shard *s, struct im_shard *sh, struct walk_queue *q)
{
    for (; q->convoy; q->convoy--) {
        struct im_walk *w = walk_head_of(q);
        wk_count(&sh->count.deliveries, (uint64_t)-1);
        atomic_fetch_sub_explicit(&w->im->backlog_bytes, walk_held_bytes(w), memory_order_relaxed);
        walk_finish(s, w);
    }
}

static void walk_pump(struct wk_shard *s, struct wk_post *p)
{
    struct im_shard *sh = WK_CONTAINER(p, struct im_shard, walk_post);
    struct wk_list *n = wk_list_pop(&sh->walks_ready);

    sh->walk_posted = false;
    if (!n)
        return;
    struct walk_queue *q = WK_CONTAINER(n, struct walk_queue, ready);
    if (!q->convoy)
        walk_form_convoy(s, q);
    if (walk_step(s, q))
        walk_finish_convoy(s, sh, q);
    if (wk_list_empty(&q->all))
        walk_drop_queue(sh, q);
    else
        wk_list_push(&sh->walks_ready, &q->ready);
    if (!wk_list_empty(&sh->walks_ready)) {
        sh->walk_posted = true;
        wk_shard_post(s, &sh->walk_post);
    }
}

/* The queue in which the parcel has to wait; NULL: it walks at once.  So it does when there is no
 * memory for a queue: late is better than lost. */
static struct walk_queue *walk_waits_in(struct im_shard *sh, const struct im_parcel *p)
{
    const bool is_long = im_parcel_is_long(p);

    return is_long || sh->walks.count ? walk_queue_of(sh, p, is_long) : NULL;
}

static void walk_enqueue(struct wk_shard *s, struct walk_queue *q, struct im_walk *w)
{
    struct im_shard *sh = &w->im->shards[s->index];

    if (wk_list_empty(&q->all))
        wk_list_push(&sh->walks_ready, &q->ready);
    wk_list_push(&q->all, &w->link);
    wk_count(&sh->count.deliveries, 1);
    atomic_fetch_add_explicit(&w->im->backlog_bytes, walk_held_bytes(w), memory_order_relaxed);
    if (!sh->walk_posted) {
        sh->walk_posted = true;
        sh->walk_post.run = walk_pump;
        wk_shard_post(s, &sh->walk_post);
    }
}

static void walk_arrive(struct wk_shard *s, struct wk_post *post)
{
    struct im_walk *w = WK_CONTAINER(post, struct im_walk, post);
    struct walk_queue *q = walk_waits_in(&w->im->shards[s->index], w->parcel);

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
    bool any = p->members || p->uids.n;

    if (d) {
        struct wk_cursor at = wk_cursor(d->slots_asked);
        uint32_t slot;
        uint64_t route;
        return im_delivery_next(d, s, &at, &slot, &route);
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

static void walk_init(struct im_walk *w, struct im *im, struct im_parcel *p,
                      struct im_report *report)
{
    *w = (struct im_walk){ .im = im, .parcel = im_parcel_ref(p), .report = report };
    w->post.run = walk_arrive;
    wk_list_init(&w->link);
    wk_list_init(&w->posted);
}

static struct im_walk *walk_new(struct im *im, struct im_parcel *p, struct im_report *report,
                                struct im_delivery *d)
{
    struct im_walk *w = wk_malloc(sizeof(*w));

    if (!w)
        return NULL;
    walk_init(w, im, p, report);
    w->delivery = im_delivery_ref(d);
    return w;
}

/* Most walks are over before anybody else has a turn, and need no memory. */
static void walk_at_once(struct wk_shard *s, struct im *im, struct im_parcel *p,
                         struct im_report *report)
{
    struct im_walk w;

    walk_init(&w, im, p, report);
    w.lent = true;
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
        if (wk_shard_is_owner(to) && !walk_waits_in(&im->shards[i], p)) {
            walk_at_once(to, im, p, report);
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
