#include "im/owner/owner.h"
#include "im/owner/internal.h"

#define RETRY_MS 500
#define LOGIN_BYTES_USUAL 2048
#define LOGINS_BYTES_MAX (2u << 20) /* under way in a cluster */
/* A leader asks every 5 s whether it knows all clients, and writes this node off when it was not
 * heard for 15 s: messages then pass the clients by.  They go where they are reached. */
#define CUT_OFF_MS 12000

/* What the leader hears of a connection: first that it comes, in the end that it went.  Made at the
 * login, so that no memory is needed when it goes. */
struct owner_word {
    struct wk_call call;
    struct im_owner *owner;
    struct im_conn *conn; /* NULL: it has gone */
    bool under_way;
    uint32_t name_bytes;  /* of the request: uid and number, all that a goodbye needs */
};

static struct im_owner *owner_of(const struct im *im, wkim_slice uid)
{
    return &im->owners[wk_cluster_slot_of(im->opt.cluster, uid)];
}

struct im_conn *im_owner_find(const struct im *im, uint32_t slot, uint64_t conn)
{
    struct wk_map_entry *e = wk_map_get(&im->owners[slot].conns, wk_slice(&conn, sizeof(conn)));

    return e ? WK_CONTAINER(e, struct im_conn, entry) : NULL;
}

/* Every change of what the leader compares goes through here. */
static void owner_set(struct im_conn *c, bool online, bool kicked, bool send_ban)
{
    uint64_t *digest = &c->word->owner->digest;

    if (c->online)
        *digest -= im_conn_mix(c->conn, c->kicked, c->send_ban);
    c->online = online;
    c->kicked = kicked;
    c->send_ban = send_ban;
    if (c->online)
        *digest += im_conn_mix(c->conn, c->kicked, c->send_ban);
}

/* ---- goodbyes -------------------------------------------------------------------------------- */

static void owner_free_word(struct owner_word *w)
{
    wk_call_fini(&w->call);
    wk_free(w);
}

static void owner_ask(struct owner_word *w)
{
    w->call.code = WKIM_OK;
    w->under_way = true;
    wk_call_send(w->owner->im->opt.cluster, &w->call);
}

static void owner_say_goodbye(struct owner_word *w)
{
    w->call.op = IM_GONE;
    owner_ask(w);
}

static void owner_say_again(struct wk_timer *t)
{
    struct im_owner *o = WK_CONTAINER(t, struct im_owner, again);
    struct wk_list again, *n;

    wk_list_init(&again);
    while ((n = wk_list_pop(&o->owed)))
        wk_list_push(&again, n);
    while ((n = wk_list_pop(&again)))
        owner_say_goodbye(WK_CONTAINER(n, struct owner_word, call.link));
}

/* A slot in trouble takes no calls, and would count the connection as online for ever. */
static void owner_owe_goodbye(struct owner_word *w)
{
    struct im_owner *o = w->owner;
    struct wk_shard *s = o->shard;

    wk_list_push(&o->owed, &w->call.link);
    o->again.fire = owner_say_again;
    if (!o->again.pos &&
        wk_timer_arm(&s->timers, &o->again, s->now_ms + RETRY_MS) != WKIM_OK)
        wk_log(o->im->opt.log, WK_LOG_ERROR, "im", "goodbye_waits_for_next", "slot=%u", o->slot);
}

/* ---- coming and going ------------------------------------------------------------------------ */

static void owner_forget(struct im_conn *c)
{
    owner_set(c, false, c->kicked, c->send_ban);
    wk_map_remove(&c->word->owner->conns, &c->entry);
    c->word = NULL;
}

/* Only uid and number are left of the request: no token stays in memory. */
static void owner_cut_request(struct owner_word *w)
{
    struct wk_blob *in = w->call.in;
    struct wk_blob *less = wk_blob_copy(in->p, w->name_bytes);

    explicit_bzero(in->p + w->name_bytes, in->n - w->name_bytes);
    in->n = w->name_bytes;
    if (less) {
        wk_blob_unref(in);
        w->call.in = less;
    }
}

/* Clients come back one by one: what they end is taken out before the next is looked for. */
void im_owner_close_all(struct im_owner *o)
{
    struct wk_map_entry *e = wk_map_next(&o->conns, NULL);

    while (e) {
        struct im_conn *c = WK_CONTAINER(e, struct im_conn, entry);
        e = wk_map_next(&o->conns, e);
        if (c->online)
            c->ops->close(c);
    }
}

static void owner_look(struct wk_timer *t)
{
    struct im_owner *o = WK_CONTAINER(t, struct im_owner, watch);

    if (o->shard->now_ms >= o->asked_ms + CUT_OFF_MS) {
        wk_log(o->im->opt.log, WK_LOG_WARN, "im", "clients_cut_off",
               "slot=%u clients=%zu reason=\"no leader asked for them\"", o->slot,
               (size_t)o->conns.count);
        im_owner_close_all(o);
        o->asked_ms = o->shard->now_ms;
    }
    if (o->conns.count)
        (void)wk_timer_arm(&o->shard->timers, t, o->asked_ms + CUT_OFF_MS);
}

static void owner_watch(struct im_owner *o)
{
    if (o->im->alone || o->watch.pos)
        return;
    o->asked_ms = o->shard->now_ms; /* nobody had to ask before */
    o->watch.fire = owner_look;
    (void)wk_timer_arm(&o->shard->timers, &o->watch, o->asked_ms + CUT_OFF_MS);
}

static void owner_login_answered(struct owner_word *w)
{
    const int code = w->call.code;
    const int32_t reason = w->call.reason;
    const uint16_t cause = w->call.cause;
    const bool in = code == WKIM_OK && reason == WKIM_REASON_SUCCESS;
    struct im_owner *o = w->owner;
    struct im_conn *c = w->conn;

    if (c && in && w->call.number[1] <= o->asked_no) {
        owner_ask(w); /* the leader believes that this client never came */
        return;
    }
    atomic_fetch_sub(&o->im->login_bytes, w->call.in->n);
    owner_cut_request(w);
    if (c && in) {
        c->level = (uint8_t)w->call.number[0];
        c->login_index = w->call.number[0] >> 16;
        c->login_no = w->call.number[1];
        if (c->login_no >> 32 > o->asked_no >> 32)
            o->asked_no = c->login_no >> 32 << 32; /* an earlier leader does not know this client */
        owner_set(c, true, c->kicked, w->call.number[0] >> 8 & 1);
        owner_watch(o);
    } else if (c) {
        owner_forget(c);
    }
    if (!in)
        owner_free_word(w);
    else if (!c)
        owner_say_goodbye(w);
    if (c)
        c->ops->login(c, code, reason, cause);
}

static void owner_answered(struct wk_call *call)
{
    struct owner_word *w = WK_CONTAINER(call, struct owner_word, call);

    w->under_way = false;
    if (call->op == IM_LOGIN)
        owner_login_answered(w);
    else if (call->code == WKIM_OK || call->code == WKIM_ESTOPPED)
        owner_free_word(w);
    else
        owner_owe_goodbye(w);
}

static struct owner_word *owner_new_word(struct im_owner *o, struct im_conn *c, wkim_slice token)
{
    struct owner_word *w = wk_calloc(1, sizeof(*w));
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, c->uid);
    wk_buf_u64(&b, c->conn);
    const size_t name_bytes = b.n;
    wk_buf_u8(&b, c->device_flag);
    wk_buf_str(&b, c->device_id);
    wk_buf_str(&b, token);
    struct wk_blob *in = w && !b.oom ? wk_blob_copy(b.p, b.n) : NULL;
    if (b.n)
        explicit_bzero(b.p, b.n);
    wk_buf_fini(&b);
    if (!in) {
        wk_free(w);
        return NULL;
    }
    wk_call_init(&w->call, IM_LOGIN, in, owner_answered);
    w->call.slot = o->slot;
    w->call.origin = o->shard;
    w->owner = o;
    w->conn = c;
    w->name_bytes = (uint32_t)name_bytes;
    return w;
}

/* Anybody can send logins faster than a link to another node takes them, and calls of users would
 * wait behind them.  Long ones have less room, so that they push out no usual ones. */
static bool owner_has_room(const struct im *im, size_t bytes)
{
    return im->alone || atomic_load(&im->login_bytes) <
                            (bytes > LOGIN_BYTES_USUAL ? LOGINS_BYTES_MAX / 4 : LOGINS_BYTES_MAX);
}

void im_owner_login(struct im *im, struct im_conn *c, wkim_slice token)
{
    struct im_owner *o = owner_of(im, c->uid);

    WK_ASSERT_SHARD(o->shard);
    if (!owner_has_room(im, c->uid.n + c->device_id.n + token.n)) {
        c->ops->login(c, WKIM_EBUSY, 0, 0);
        return;
    }
    c->conn = im_conn_of(im->opt.node_id, c->id);
    struct owner_word *w = owner_new_word(o, c, token);
    if (!w || wk_map_put(&o->conns, &c->entry, wk_slice(&c->conn, sizeof(c->conn))) != WKIM_OK) {
        if (w)
            owner_free_word(w);
        c->ops->login(c, WKIM_ENOMEM, 0, 0);
        return;
    }
    c->word = w;
    c->recent = &im->shards[o->shard->index].recent;
    c->who = im_presence_hash(c->uid);
    atomic_fetch_add(&im->login_bytes, w->call.in->n);
    owner_ask(w);
}

void im_owner_gone(struct im *im, struct im_conn *c)
{
    struct owner_word *w = c->word;

    if (!w)
        return;
    WK_ASSERT_SHARD(w->owner->shard);
    (void)im;
    owner_forget(c);
    w->conn = NULL;
    if (!w->under_way) /* else when the login is answered */
        owner_say_goodbye(w);
}

/* ---- from the leader ------------------------------------------------------------------------- */

void im_owner_push(struct im *im, uint32_t slot, uint64_t conn, const struct im_push *p)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (c)
        c->ops->push(c, p);
}

void im_owner_event(struct im *im, uint32_t slot, uint64_t conn, const struct wk_event *e)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (c)
        c->ops->event(c, e);
}

/* SENDs of a kicked connection are refused at once; it receives until its socket closes after the
 * delay, so that the client can read why. */
void im_owner_kick(struct im *im, uint32_t slot, uint64_t conn, wkim_slice text, uint32_t delay_ms,
                   bool silent)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (!c)
        return;
    owner_set(c, c->online, true, c->send_ban);
    c->ops->kick(c, WKIM_REASON_KICK, text, delay_ms, silent);
}

void im_owner_ban(struct im *im, uint32_t slot, uint64_t conn, bool send_ban)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (c)
        owner_set(c, c->online, c->kicked, send_ban);
}

void im_owner_close(struct im *im, uint32_t slot, uint64_t conn)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (c)
        c->ops->close(c);
}

/* ---- life ------------------------------------------------------------------------------------ */

int im_owners_new(struct im *im)
{
    const uint32_t slots = wk_cluster_slot_count(im->opt.cluster);
    uint64_t seed = 0;

    if (wk_clock_random(im->opt.clock, &seed, sizeof(seed)) != WKIM_OK)
        return WKIM_EIO;
    im->owners = wk_calloc(slots, sizeof(*im->owners));
    if (!im->owners)
        return WKIM_ENOMEM;
    im->n_owners = slots;
    for (uint32_t i = 0; i < slots; i++) {
        struct im_owner *o = &im->owners[i];
        o->im = im;
        o->shard = wk_cluster_shard_of(im->opt.cluster, i);
        o->slot = i;
        wk_map_init(&o->conns, seed + i);
        wk_list_init(&o->owed);
    }
    return WKIM_OK;
}

static void owner_free(struct im_owner *o)
{
    struct wk_map_entry *e;
    struct wk_list *n;

    while ((e = wk_map_next(&o->conns, NULL))) {
        struct im_conn *c = WK_CONTAINER(e, struct im_conn, entry);
        struct owner_word *w = c->word;
        owner_forget(c);
        owner_free_word(w);
    }
    while ((n = wk_list_pop(&o->owed)))
        owner_free_word(WK_CONTAINER(n, struct owner_word, call.link));
    wk_timer_disarm(&o->shard->timers, &o->again);
    wk_timer_disarm(&o->shard->timers, &o->watch);
    wk_map_fini(&o->conns);
}

void im_owners_free(struct im *im)
{
    for (uint32_t i = 0; i < im->n_owners; i++)
        owner_free(&im->owners[i]);
    wk_free(im->owners);
}
