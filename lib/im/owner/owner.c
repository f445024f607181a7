#include "im/owner/owner.h"
#include "im/cutoff.h"
#include "im/lease.h"
#include "im/owner/internal.h"
#include "im/owner/viewers.h"
#include "im/refusal.h"

#define RETRY_MS 500
#define LOGIN_BYTES_USUAL 2048
#define LOGINS_BYTES_MAX (2u << 20) /* under way in a cluster */

/* What the leader hears of a connection: first that it comes, in the end that it went. */
struct owner_call {
    struct wk_call call;
    struct owner_name *name;
    uint64_t asked_ms; /* by im_lease_now_ms */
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
    uint64_t *digest = &c->name->owner->digest;

    if (c->online)
        *digest -= im_conn_mix(c->conn, c->kicked, c->send_ban);
    c->online = online;
    c->kicked = kicked;
    c->send_ban = send_ban;
    if (c->online)
        *digest += im_conn_mix(c->conn, c->kicked, c->send_ban);
}

/* ---- calls ----------------------------------------------------------------------------------- */

static void owner_put_name(struct wk_buf *b, const struct owner_name *name)
{
    wk_buf_str(b, wk_slice(name->uid, name->uid_len));
    wk_buf_u64(b, name->conn);
}

/* Takes the request, and leaves no token in it.  NULL: no memory. */
static struct owner_call *owner_new_call(struct owner_name *name, uint16_t op,
                                         struct wk_buf *request, void (*done)(struct wk_call *))
{
    struct owner_call *oc = wk_calloc(1, sizeof(*oc));
    struct wk_blob *in = oc && !request->oom ? wk_blob_copy(request->p, request->n) : NULL;

    if (request->n)
        explicit_bzero(request->p, request->n);
    wk_buf_fini(request);
    if (!in) {
        wk_free(oc);
        return NULL;
    }
    wk_call_init(&oc->call, op, in, done);
    oc->call.slot = name->owner->slot;
    oc->call.origin = name->owner->shard;
    oc->name = name;
    return oc;
}

static void owner_free_call(struct owner_call *oc)
{
    if (oc->call.op == IM_LOGIN) /* no token stays in memory */
        explicit_bzero(oc->call.in->p, oc->call.in->n);
    wk_call_fini(&oc->call);
    wk_free(oc);
}

static void owner_ask(struct owner_call *oc)
{
    const struct im_owner *o = oc->name->owner;

    oc->call.code = WKIM_OK;
    oc->asked_ms = im_lease_now_ms(o->im, o->shard);
    wk_call_send(o->im->opt.cluster, &oc->call);
}

/* ---- goodbyes -------------------------------------------------------------------------------- */

static void owner_say_goodbye(struct owner_name *name);

static void owner_say_again(struct wk_timer *t)
{
    struct im_owner *o = WK_CONTAINER(t, struct im_owner, again);
    struct wk_list again, *n;

    wk_list_init(&again);
    while ((n = wk_list_pop(&o->owed)))
        wk_list_push(&again, n);
    while ((n = wk_list_pop(&again)))
        owner_say_goodbye(WK_CONTAINER(n, struct owner_name, link));
}

/* A slot in trouble takes no calls, and would count the connection as online for ever. */
static void owner_owe_goodbye(struct owner_name *name)
{
    struct im_owner *o = name->owner;
    struct wk_shard *s = o->shard;

    wk_list_push(&o->owed, &name->link);
    o->again.fire = owner_say_again;
    if (!o->again.pos &&
        wk_timer_arm(&s->timers, &o->again, s->now_ms + RETRY_MS) != WKIM_OK)
        wk_log(o->im->opt.log, WK_LOG_ERROR, "im", "goodbye_waits_for_next", "slot=%u", o->slot);
}

static void owner_goodbye_answered(struct wk_call *call)
{
    struct owner_call *oc = WK_CONTAINER(call, struct owner_call, call);

    if (call->code == WKIM_OK || call->code == WKIM_ESTOPPED)
        wk_free(oc->name);
    else
        owner_owe_goodbye(oc->name);
    owner_free_call(oc);
}

static void owner_say_goodbye(struct owner_name *name)
{
    struct wk_buf request = WK_BUF_INIT;

    owner_put_name(&request, name);
    wk_buf_u8(&request, name->close);
    struct owner_call *oc = owner_new_call(name, IM_GONE, &request, owner_goodbye_answered);
    if (oc)
        owner_ask(oc);
    else
        owner_owe_goodbye(name);
}

/* ---- coming and going ------------------------------------------------------------------------ */

static void owner_forget(struct im_conn *c)
{
    owner_set(c, false, c->kicked, c->send_ban);
    wk_map_remove(&c->name->owner->conns, &c->entry);
    c->name = NULL;
    wk_blob_unref(c->claim);
    c->claim = NULL;
    im_viewers_gone(c);
}

/* Returns WKIM_OK, or WKIM_ENOMEM if the connection has to close. */
static int owner_let_in(struct im_owner *o, struct im_conn *c, const struct wk_call *call)
{
    const uint64_t *answer = call->number, now_ms = o->shard->wall_ms;
    struct wk_cursor more = wk_cursor(wk_buf_slice(&call->out));
    const uint64_t expires_ms = wk_cursor_u64(&more);
    const uint64_t left_s = expires_ms > now_ms ? (expires_ms - now_ms) / 1000 + 1 : 1;

    c->token_left_s = expires_ms && left_s <= UINT32_MAX ? (uint32_t)left_s : 0;
    c->level = (uint8_t)answer[0];
    c->any_flag = answer[0] >> 9 & 1;
    c->login_index = answer[0] >> 16;
    c->login_no = answer[1];
    c->login_us = im_cutoff_now(o->im); /* the client syncs after its CONNACK */
    if (c->login_no >> 32 > o->asked_no >> 32)
        o->asked_no = c->login_no >> 32 << 32; /* an earlier leader does not know this client */
    /* A later change of the ban may have overtaken the answer. */
    owner_set(c, true, c->kicked, c->ban_no >= c->login_no ? c->send_ban : answer[0] >> 8 & 1);
    if (!wk_cursor_left(&more))
        return WKIM_OK;
    const wkim_slice claim = wk_cursor_str(&more);
    c->claim = wk_blob_copy(claim.p, claim.n);
    return c->claim ? WKIM_OK : WKIM_ENOMEM;
}

static void owner_login_answered(struct wk_call *call)
{
    struct owner_call *oc = WK_CONTAINER(call, struct owner_call, call);
    int code = call->code;
    const int32_t reason = call->reason;
    const uint16_t cause = call->cause;
    const bool in = code == WKIM_OK && reason == WKIM_REASON_SUCCESS;
    struct owner_name *name = oc->name;
    struct im_owner *o = name->owner;
    struct im_conn *c = im_owner_find(o->im, o->slot, name->conn);

    if (c && in && call->number[1] <= o->asked_no) {
        owner_ask(oc); /* the leader believes that this client never came */
        return;
    }
    if (c && in && !im_owner_extend_lease(o, oc->asked_ms)) {
        owner_ask(oc); /* The user may have been banned while the answer waited. */
        return;
    }
    atomic_fetch_sub(&o->im->login_bytes, call->in->n);
    if (c && in)
        code = owner_let_in(o, c, call);
    else if (c)
        owner_forget(c);
    owner_free_call(oc);
    if (!c)
        name->close = IM_CLOSE_PEER;
    if (!in)
        wk_free(name);
    else if (!c)
        owner_say_goodbye(name);
    if (c)
        c->ops->login(c, code, reason, cause);
}

/* NULL: no memory. */
static struct owner_call *owner_new_login(struct im_owner *o, const struct im_conn *c,
                                          wkim_slice token)
{
    struct owner_name *name = wk_calloc(1, sizeof(*name) + c->uid.n);
    struct wk_buf request = WK_BUF_INIT;

    if (!name)
        return NULL;
    wk_list_init(&name->link);
    name->owner = o;
    name->conn = c->conn;
    name->uid_len = (uint16_t)c->uid.n;
    if (c->uid.n)
        memcpy(name->uid, c->uid.p, c->uid.n);
    owner_put_name(&request, name);
    wk_buf_u8(&request, c->device_flag);
    wk_buf_str(&request, c->device_id);
    wk_buf_str(&request, token);
    struct owner_call *oc = owner_new_call(name, IM_LOGIN, &request, owner_login_answered);
    if (!oc)
        wk_free(name);
    return oc;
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
    struct owner_call *oc = owner_new_login(o, c, token);
    if (oc && wk_map_put(&o->conns, &c->entry, wk_slice(&c->conn, sizeof(c->conn))) != WKIM_OK) {
        wk_free(oc->name);
        owner_free_call(oc);
        oc = NULL;
    }
    if (!oc) {
        c->ops->login(c, WKIM_ENOMEM, 0, 0);
        return;
    }
    c->name = oc->name;
    c->recent = &im->shards[o->shard->index].recent;
    c->who = im_presence_hash(c->uid);
    atomic_fetch_add(&im->login_bytes, oc->call.in->n);
    owner_ask(oc);
}

void im_owner_gone(struct im *im, struct im_conn *c)
{
    struct owner_name *name = c->name;
    const bool online = c->online;

    if (!name)
        return;
    WK_ASSERT_SHARD(name->owner->shard);
    (void)im;
    name->close = c->close;
    owner_forget(c);
    if (online) /* else when the login is answered */
        owner_say_goodbye(name);
}

/* ---- from the leader ------------------------------------------------------------------------- */

void im_owner_event(struct im *im, uint32_t slot, uint64_t conn, const struct wk_event *e)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (c)
        c->ops->event(c, e);
}

/* SENDs of a kicked connection are refused at once.  Its socket closes after the delay, so that the
 * client can read why.  A second kick changes nothing. */
void im_owner_kick(struct im *im, uint32_t slot, uint64_t conn, uint8_t reason, wkim_slice text,
                   uint32_t delay_ms, bool silent)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (!c || c->kicked)
        return;
    owner_set(c, c->online, true, c->send_ban);
    c->ops->kick(c, reason, text, delay_ms, silent);
}

void im_owner_ban(struct im *im, uint32_t slot, uint64_t conn, bool send_ban, uint64_t login_no)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (!c)
        return;
    c->ban_no = login_no;
    owner_set(c, c->online, c->kicked, send_ban);
}

void im_owner_refuse(struct im *im, uint32_t slot, uint64_t conn)
{
    struct im_conn *c = im_owner_find(im, slot, conn);

    if (!c || c->online)
        return;
    owner_forget(c); /* the goodbye follows when the login is answered */
    c->ops->login(c, WKIM_OK, im_refusal_reason(IM_REFUSED_USER_BAN), IM_REFUSED_USER_BAN);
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
        wk_list_init(&o->reports);
    }
    return WKIM_OK;
}

static void owner_free(struct im_owner *o)
{
    struct wk_map_entry *e;
    struct wk_list *n;

    while ((e = wk_map_next(&o->conns, NULL))) {
        struct im_conn *c = WK_CONTAINER(e, struct im_conn, entry);
        struct owner_name *name = c->name;
        owner_forget(c);
        wk_free(name);
    }
    while ((n = wk_list_pop(&o->owed)))
        wk_free(WK_CONTAINER(n, struct owner_name, link));
    im_owner_drop_reports(o);
    wk_timer_disarm(&o->shard->timers, &o->again);
    wk_timer_disarm(&o->shard->timers, &o->watch);
    wk_map_fini(&o->conns);
}

void im_owners_free(struct im *im)
{
    for (uint32_t i = 0; i < im->n_owners; i++)
        owner_free(&im->owners[i]);
    wk_free(im->owners);
    im_viewers_free(im);
}
