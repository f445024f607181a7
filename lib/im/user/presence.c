/* Who is online: kept by the leader of the uid's slot, in memory.  It has no connection, only a
 * record of each; im/owner reaches the connection by its number. */
#include "im/user/user.h"
#include <stdlib.h>
#include <wkim/channel.h>
#include "base/limits.h"
#include "im/channel/channel.h"
#include "im/device_rows.h"
#include "im/owner/owner.h"
#include "im/refusal.h"

#define KICK_DELAY_MS 2000

/* ---- users ----------------------------------------------------------------------------------- */

static wkim_slice presence_uid(const struct im_user *u)
{
    return wk_slice(u->uid, u->uid_len);
}

static uint8_t *presence_cell(struct im_slot *is, wkim_slice uid)
{
    return &is->im->shards[wk_slot_shard(is->slot)->index]
                .presence[im_presence_hash(uid) % IM_PRESENCE_CELLS];
}

static void presence_forget_user(struct im_slot *is, struct im_user *u)
{
    uint8_t *cell = presence_cell(is, presence_uid(u));

    WK_ASSERT(u->n_logins == 0 && *cell > 0);
    if (*cell != UINT8_MAX)
        --*cell;
    wk_map_remove(&is->users, &u->entry);
    wk_list_remove(&u->arrival);
    wk_count(&is->count->users, (uint64_t)-1);
    wk_free(u->cleared);
    wk_free(u);
}

static struct im_user *presence_user_get(struct im_slot *is, wkim_slice uid)
{
    struct im_user *u = im_user_find(is, uid);

    if (u)
        return u;
    u = wk_calloc(1, sizeof(*u) + uid.n + 1);
    if (!u)
        return NULL;
    u->uid_len = (uint16_t)uid.n;
    memcpy(u->uid, uid.p, uid.n);
    wk_list_init(&u->logins);
    if (wk_map_put(&is->users, &u->entry, wk_slice(u->uid, uid.n)) != WKIM_OK) {
        wk_free(u);
        return NULL;
    }
    wk_count(&is->count->users, 1);
    u->arrived = ++im_shard_of(is)->arrived;
    wk_list_push(&im_shard_of(is)->arrivals, &u->arrival);
    uint8_t *cell = presence_cell(is, uid);
    if (*cell != UINT8_MAX)
        ++*cell;
    return u;
}

static struct im_login *presence_login_at(const struct wk_list *n)
{
    return WK_CONTAINER(n, struct im_login, link);
}

static void presence_tell_online(struct im *im, const struct im_user *u, const struct im_login *l,
                                 bool online)
{
    if (im->opt.on_online)
        im->opt.on_online(im->opt.user, presence_uid(u), l->flag, online,
                          im_conn_id(l->conn),
                          im_user_count_flag(u, l->flag, false), u->n_logins);
}

/* ---- logins that end ------------------------------------------------------------------------- */

static void presence_take_out(struct im_slot *is, struct im_login *l)
{
    const bool coming = l->coming;

    WK_ASSERT(l->user->n_logins > 0);
    im_login_set(l, true, l->kicked, l->send_ban); /* it counts no more */
    l->coming = coming;
    im_login_unlink(is, l);
    wk_count(&is->count->devices, (uint64_t)-1);
}

/* l is taken out. */
static void presence_free_login(struct im_slot *is, struct im_login *l)
{
    struct im_user *u = l->user;

    wk_free(l);
    if (wk_list_empty(&u->logins))
        presence_forget_user(is, u);
}

void im_users_drop_all(struct im_slot *is)
{
    for (struct wk_map_entry *e = wk_map_next(&is->users, NULL); e;) {
        const struct im_user *u = WK_CONTAINER(e, struct im_user, entry);
        e = wk_map_next(&is->users, e);
        for (uint32_t left = u->n_logins; left; left--) {
            struct im_login *l = presence_login_at(u->logins.next);
            presence_take_out(is, l);
            presence_free_login(is, l); /* the last one frees the user */
        }
    }
}

static void presence_end(struct im_slot *is, struct im_login *l, uint8_t close)
{
    const struct im_user *u = l->user;

    presence_take_out(is, l);
    if (!l->coming)
        presence_tell_online(is->im, u, l, false);
    if (l->status)
        im_status_gone(l, close);
    presence_free_login(is, l);
}

enum wk_call_result im_gone_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const wkim_slice uid = wk_cursor_str(&cur);
    const uint64_t conn = wk_cursor_u64(&cur);
    const struct im_user *u = cur.bad ? NULL : im_user_find(is, uid);
    struct im_login *l = im_login_find(is, u, conn);

    if (l)
        presence_end(is, l, wk_cursor_left(&cur) ? wk_cursor_u8(&cur) : IM_CLOSE_LOST);
    return WK_CALL_DONE;
}

/* A kicked connection no longer counts as online. */
static void presence_kick(struct im_slot *is, struct im_login *l, struct im_kick kick,
                          struct wk_call *waiting)
{
    im_login_set(l, l->coming, true, l->send_ban);
    im_login_kick(is, l, kick, waiting);
}

static void presence_push_out(struct im_slot *is, struct im_login *old, bool by_same_device)
{
    const bool as_version_3 = is->im->opt.version3;
    const struct im_kick replaced = { .delay_ms = as_version_3 ? 0 : KICK_DELAY_MS,
                                      .silent = true,
                                      .replaced = true };
    const struct im_kick conflict = {
        .text = wk_str(as_version_3 ? "presence_conflict" : "login in other device"),
        .delay_ms = KICK_DELAY_MS
    };

    presence_kick(is, old, by_same_device ? replaced : conflict, NULL);
}

/* Only connections of the same device flag are touched. */
static void presence_kick_older(struct im_slot *is, const struct im_login *fresh)
{
    struct wk_list *it, *tmp;

    WK_LIST_EACH(it, tmp, &fresh->user->logins) {
        struct im_login *old = presence_login_at(it);
        if (old->number >= fresh->number || old->kicked || old->coming || old->flag != fresh->flag)
            continue;
        const bool same_device =
            wk_slice_eq(im_login_device(old), im_login_device(fresh)) &&
            wk_slice_eq(im_login_signed_in_as(old), im_login_signed_in_as(fresh));
        if (same_device || fresh->level == WKIM_DEVICE_MASTER)
            presence_push_out(is, old, same_device);
    }
}

bool im_user_gate(struct im_slot *is, const struct im_command *cmd, struct wk_channel_key key,
                  uint32_t flags)
{
    const bool bans = flags & (WKIM_CHANNEL_FLAG_BAN | WKIM_CHANNEL_FLAG_SEND_BAN);

    if (key.type != WKIM_CHANNEL_PERSON)
        return true;
    const struct im_user *u = im_user_find(is, key.id);
    cmd->call->number[1]++; /* so that answers that come at once do not end it */
    for (const struct wk_list *n = u ? u->logins.next : NULL; n && n != &u->logins; n = n->next) {
        struct im_login *l = presence_login_at(n);
        im_login_set(l, l->coming, l->kicked, flags & WKIM_CHANNEL_FLAG_SEND_BAN);
        im_login_ban(is, l, bans ? NULL : cmd->call);
    }
    if (flags & WKIM_CHANNEL_FLAG_BAN)
        im_lock_out(is, key.id,
                    &(struct im_lockout){ .loss = IM_LOSS_BAN, .flag = IM_ALL_DEVICES });
    if (bans)
        im_lease_await(is, key.id, cmd->call);
    return --cmd->call->number[1] == 0;
}

/* ---- logins ---------------------------------------------------------------------------------- */

/* What a connection says of itself (IM_LOGIN), or its node (IM_GATHER). */
struct comer {
    wkim_slice uid, device_id, token;
    wkim_slice claim; /* the device of its JWT, unless device_id names the same */
    uint64_t conn, number;
    uint64_t index; /* applied when it was let in */
    uint64_t expires_ms; /* of its token; 0: never */
    uint8_t flag, level;
    bool kicked, send_ban, any_flag;
};

static int presence_decode_comer(struct comer *who, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    *who = (struct comer){ .uid = wk_cursor_str(&c) };
    who->conn = wk_cursor_u64(&c);
    who->flag = wk_cursor_u8(&c);
    who->device_id = wk_cursor_str(&c);
    who->token = wk_cursor_str(&c);
    return c.bad || who->device_id.n > WK_ID_BYTES_MAX ? WKIM_EPROTO : WKIM_OK;
}

/* Whether the limit is reached by those that this login leaves alone. */
static bool presence_too_many(struct im_slot *is, const struct comer *who)
{
    const uint64_t max = is->im->opt.user_connections_max;
    const struct im_user *u = max ? im_user_find(is, who->uid) : NULL;
    uint64_t n = 0;

    if (!u || u->n_logins < max)
        return false;
    for (const struct wk_list *it = u->logins.next; it != &u->logins; it = it->next) {
        const struct im_login *old = presence_login_at(it);
        const bool goes = old->kicked || (old->flag == who->flag &&
                                          (who->level == WKIM_DEVICE_MASTER ||
                                           wk_slice_eq(im_login_device(old), who->device_id)));
        n += !goes;
    }
    return n >= max;
}

/* Each connection multiplies what a message to the uid costs, also a kicked one until it ends. */
static bool presence_over_quota(struct im_slot *is, wkim_slice uid)
{
    const uint32_t max = im_quota_of(is->im, uid)->uid_connections;
    const struct im_user *u = max ? im_user_find(is, uid) : NULL;

    return u && u->n_logins >= max;
}

/* The claim borrows from `grant`. */
static enum im_refusal presence_admit(struct im_slot *is, struct comer *who, struct im_grant *grant)
{
    struct wk_row_channel person;

    if (wkim_uid_check(who->uid) != WKIM_ID_FINE)
        return IM_REFUSED_UID;
    if (wk_slice_eq(who->device_id, WK_LIT(IM_SYSTEM_DEVICE)) ||
        wk_slice_eq(who->uid, WK_LIT(WKIM_SYSTEM_UID)))
        return IM_REFUSED_SYSTEM_ACCOUNT;
    const struct im_credentials login = { .uid = who->uid,
                                          .token = who->token,
                                          .now_ms = wk_slot_shard(is->slot)->wall_ms,
                                          .device_flag = who->flag,
                                          .device_id = im_device_of(who->device_id) };
    const enum im_refusal why = im_authenticate(is, &login, grant);
    if (why != IM_PERMITTED)
        return why;
    who->level = grant->level;
    who->any_flag = grant->any_flag;
    who->expires_ms = grant->expires_ms;
    if (grant->device_len && !wk_slice_eq(im_grant_device(grant), login.device_id))
        who->claim = im_grant_device(grant);
    if (im_channel_row(is, WKIM_CHANNEL_PERSON, who->uid, &person) != WKIM_OK)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    who->send_ban = person.send_ban;
    if (person.ban)
        return IM_REFUSED_USER_BAN;
    if (presence_too_many(is, who) || presence_over_quota(is, who->uid))
        return IM_REFUSED_USER_CONNECTIONS;
    return IM_PERMITTED;
}

static struct im_login *presence_enter(struct im_slot *is, const struct comer *who)
{
    struct im_login *l = wk_calloc(1, sizeof(*l) + who->device_id.n + who->claim.n);
    struct im_user *u = l ? presence_user_get(is, who->uid) : NULL;

    if (!u) {
        wk_free(l);
        return NULL;
    }
    l->user = u;
    l->holder = im_holder_find(is, im_conn_node(who->conn));
    l->conn = who->conn;
    l->number = who->number;
    l->flag = who->flag;
    l->level = who->level;
    l->kicked = l->locked_out = who->kicked; /* why it was kicked is not known any more */
    l->any_flag = who->any_flag;
    l->send_ban = who->send_ban;
    l->coming = true;
    l->device_len = (uint16_t)who->device_id.n;
    if (who->device_id.n)
        memcpy(l->device, who->device_id.p, who->device_id.n);
    l->claim_len = (uint8_t)who->claim.n;
    if (who->claim.n)
        memcpy(l->device + l->device_len, who->claim.p, who->claim.n);
    if (im_login_link(is, l) != WKIM_OK) {
        presence_free_login(is, l);
        return NULL;
    }
    wk_count(&is->count->devices, 1);
    u->has_master = im_master_exists(is, who->uid);
    return l;
}

/* The login counts from now on; or it is taken back, which frees l. */
static void presence_end_login(struct im_slot *is, struct im_login *l, bool counts)
{
    if (counts) {
        l->since_ms = wk_slot_shard(is->slot)->wall_ms;
        l->admitted_ms = wk_slot_shard(is->slot)->now_ms;
        im_login_set(l, false, l->kicked, l->send_ban);
        presence_kick_older(is, l);
        presence_tell_online(is->im, l->user, l, true);
        return;
    }
    presence_take_out(is, l);
    presence_free_login(is, l);
}

uint16_t im_login_node(const struct wk_call *c)
{
    struct comer who;

    return presence_decode_comer(&who, wk_blob_slice(c->in)) == WKIM_OK ? im_conn_node(who.conn)
                                                                        : WK_NODES_MAX;
}

/* The answer to an earlier question did not reach the node. */
static void presence_forget_earlier(struct im_slot *is, const struct comer *who)
{
    const struct im_user *u = is->im->alone ? NULL : im_user_find(is, who->uid);
    struct im_login *l = im_login_find(is, u, who->conn);

    if (l)
        presence_end(is, l, IM_CLOSE_LOST);
}

enum wk_call_result im_login_admit(struct im_slot *is, struct wk_call *c)
{
    struct comer who;
    struct im_grant grant;
    enum im_refusal why = IM_REFUSED_UID;

    if (presence_decode_comer(&who, wk_blob_slice(c->in)) == WKIM_OK) {
        presence_forget_earlier(is, &who);
        why = presence_admit(is, &who, &grant);
    }
    if (who.expires_ms || who.claim.n)
        wk_buf_u64(&c->out, who.expires_ms);
    if (who.claim.n)
        wk_buf_str(&c->out, who.claim);
    who.number = ++is->login_no;
    struct im_login *l = why == IM_PERMITTED && !c->out.oom ? presence_enter(is, &who) : NULL;
    if (why == IM_PERMITTED && !l)
        why = IM_REFUSED_MEMORY;
    im_refuse_login(c, why);
    if (!l)
        return WK_CALL_DONE;
    if (l->holder)
        l->holder->lease_ms = im_lease_grant(is);
    struct wk_slot_look slot;
    wk_cluster_look(wk_slot_cluster(is->slot), wk_slot_id(is->slot), &slot);
    c->number[0] =
        (uint64_t)(who.level | who.send_ban << 8 | who.any_flag << 9) | slot.applied << 16;
    c->number[1] = who.number;
    if (im_status_is_wanted(is->im))
        return im_status_login(is, l, c, presence_end_login);
    presence_end_login(is, l, true);
    return WK_CALL_DONE;
}

/* ---- clients of a node ----------------------------------------------------------------------- */

static bool presence_next_row(struct wk_cursor *c, struct comer *who)
{
    if (!wk_cursor_left(c) || c->bad)
        return false;
    *who = (struct comer){ .uid = wk_cursor_str(c) };
    who->conn = wk_cursor_u64(c);
    who->number = wk_cursor_u64(c);
    who->index = wk_cursor_u64(c);
    who->flag = wk_cursor_u8(c);
    who->level = wk_cursor_u8(c);
    const uint8_t bits = wk_cursor_u8(c);
    who->kicked = bits & 1;
    who->send_ban = bits & 2;
    who->any_flag = bits & 4;
    who->device_id = wk_cursor_str(c);
    if (bits & 8)
        who->claim = wk_cursor_str(c);
    return !c->bad && wkim_uid_check(who->uid) == WKIM_ID_FINE &&
           who->device_id.n <= WK_ID_BYTES_MAX && who->claim.n <= WKIM_DEVICE_ID_BYTES_MAX;
}

/* The node missed what it was told of the client. */
static void presence_tell_again(struct im_slot *is, struct im_login *l, const struct comer *who)
{
    l->heard = true;
    if (l->missed) {
        im_login_close(is, l);
        return;
    }
    if (l->kicked && !who->kicked)
        im_login_kick(is, l, (struct im_kick){ .silent = true }, NULL);
    if (l->send_ban != who->send_ban)
        im_login_ban(is, l, NULL);
}

struct rival {
    struct im_login *login;
    bool replaced; /* its device has a later login */
};

static int presence_device_order(const struct im_login *a, const struct im_login *b)
{
    return a->flag != b->flag ? a->flag - b->flag
                              : wk_slice_cmp(im_login_device(a), im_login_device(b));
}

/* The logins of a device follow each other, the latest first. */
static int presence_rival_order(const void *x, const void *y)
{
    const struct im_login *a = ((const struct rival *)x)->login;
    const struct im_login *b = ((const struct rival *)y)->login;
    const int order = presence_device_order(a, b);

    return order ? order : (a->number < b->number) - (a->number > b->number);
}

/* A new leader decides again who pushes out whom: an earlier one may not have known all of them.
 * The result is that of presence_kick_older for each login, without comparing every pair. */
static int presence_settle_kicks(struct im_slot *is, struct im_user *u)
{
    struct rival *all = wk_calloc(u->n_logins, sizeof(*all));
    uint64_t latest_master[UINT8_MAX + 1] = { 0 }; /* by flag */
    size_t n = 0;

    if (!all)
        return WKIM_ENOMEM;
    u->kicks_unsettled = false;
    for (const struct wk_list *it = u->logins.next; it != &u->logins; it = it->next) {
        struct im_login *l = all[n++].login = presence_login_at(it);
        if (l->level == WKIM_DEVICE_MASTER && l->number > latest_master[l->flag])
            latest_master[l->flag] = l->number;
    }
    qsort(all, n, sizeof(*all), presence_rival_order);
    for (size_t i = 1; i < n; i++)
        all[i].replaced = presence_device_order(all[i - 1].login, all[i].login) == 0;
    for (size_t i = 0; i < n; i++) {
        struct im_login *l = all[i].login;
        const bool loses = all[i].replaced || l->number < latest_master[l->flag];
        if (loses && !l->kicked && !l->coming)
            presence_push_out(is, l, all[i].replaced);
    }
    wk_free(all);
    return WKIM_OK;
}

static int presence_settle_all_kicks(struct im_slot *is)
{
    int rc = WKIM_OK;

    for (struct wk_map_entry *e = wk_map_next(&is->users, NULL); e && rc == WKIM_OK;) {
        struct im_user *u = WK_CONTAINER(e, struct im_user, entry);
        e = wk_map_next(&is->users, e);
        if (u->kicks_unsettled)
            rc = presence_settle_kicks(is, u);
    }
    return rc;
}

/* `farewell` is room for that of a sign-out. */
static int presence_hear(struct im_slot *is, struct im_holder *h, const struct comer *who,
                         struct wk_buf *farewell)
{
    const struct im_user *u = im_user_find(is, who->uid);
    struct im_login *l = im_login_find(is, u, who->conn);
    enum im_loss loss = IM_LOSS_NONE;
    struct wk_row_channel person; /* the node may have missed the last change of its flags */

    if (l) {
        presence_tell_again(is, l, who);
        return WKIM_OK;
    }
    int rc = im_channel_row(is, WKIM_CHANNEL_PERSON, who->uid, &person);
    if (rc == WKIM_OK && !who->kicked) {
        const wkim_slice device = who->claim.n ? who->claim : im_device_of(who->device_id);
        const struct im_earlier_login earlier = { who->uid,      who->index, who->flag,
                                                  who->any_flag, person.ban, device };
        wk_buf_clear(farewell);
        rc = im_lockout_since(is, &earlier, &loss, farewell);
    }
    if (rc != WKIM_OK)
        return rc;
    l = presence_enter(is, who);
    if (!l)
        return WKIM_ENOMEM;
    if (im_status_is_wanted(is->im) &&
        im_status_heard(is, l) != WKIM_OK) {
        presence_take_out(is, l);
        presence_free_login(is, l);
        return WKIM_ENOMEM;
    }
    /* An earlier leader may have relied on it for any message up to now. */
    for (int event = 0; event < IM_AWAY_EVENTS; event++)
        l->written.relied_ms[event] = wk_slot_shard(is->slot)->wall_ms;
    /* What was pushed meanwhile has passed it by.  It counts as kicked, so that the node is asked
     * again until it has closed it. */
    const bool missed = h->whole;
    l->missed = missed;
    im_login_set(l, false, who->kicked || missed, person.send_ban);
    presence_tell_again(is, l, who);
    if (loss)
        im_lock_out_login(is, l, loss, wk_buf_slice(farewell));
    if (!missed && l->user->n_logins > 1) /* one that missed something is gone, perhaps */
        l->user->kicks_unsettled = true;
    return WKIM_OK;
}

/* Logins of the node up to a number that it did not name.  It cannot name one that waits for its
 * row; but none may outlive a holder that is written off. */
static void presence_end_unheard(struct im_slot *is, struct im_user *u, const struct im_holder *h,
                                 uint64_t login_no)
{
    struct im_login *l = presence_login_at(u->logins.next);

    while (l) {
        struct im_login *next =
            l->link.next == &u->logins ? NULL : presence_login_at(l->link.next);
        const bool goes =
            l->holder == h && (h->off || (!l->heard && !l->coming && l->number <= login_no));
        l->heard = false;
        if (goes)
            presence_end(is, l, IM_CLOSE_LOST); /* the last one takes the user with it */
        l = next;
    }
}

static void presence_end_all_unheard(struct im_slot *is, const struct im_holder *h,
                                     uint64_t login_no)
{
    struct wk_map_entry *e = wk_map_next(&is->users, NULL);

    while (e) {
        struct im_user *u = WK_CONTAINER(e, struct im_user, entry);
        e = wk_map_next(&is->users, e);
        presence_end_unheard(is, u, h, login_no);
    }
}

int im_logins_heard(struct im_slot *is, struct im_holder *h, uint64_t login_no, wkim_slice rows)
{
    struct wk_cursor c = wk_cursor(rows);
    struct wk_buf farewell = WK_BUF_INIT;
    struct comer who;
    int rc = WKIM_OK;

    wk_count(&is->count->reregistered, 1);
    while (rc == WKIM_OK && presence_next_row(&c, &who))
        rc = im_conn_node(who.conn) == h->node ? presence_hear(is, h, &who, &farewell)
                                               : WKIM_EPROTO;
    wk_buf_fini(&farewell);
    if (rc == WKIM_OK && wk_cursor_left(&c))
        rc = WKIM_EPROTO;
    if (rc == WKIM_OK)
        rc = presence_settle_all_kicks(is);
    if (rc == WKIM_OK)
        presence_end_all_unheard(is, h, login_no);
    return rc;
}

void im_logins_prefetch(struct im_slot *is, wkim_slice rows)
{
    struct wk_cursor c = wk_cursor(rows);
    struct wk_row_channel person;
    struct comer who;

    while (presence_next_row(&c, &who)) {
        const struct im_user *u = im_user_find(is, who.uid);

        if (im_login_find(is, u, who.conn))
            continue;
        (void)im_channel_row(is, WKIM_CHANNEL_PERSON, who.uid, &person);
        (void)im_master_exists(is, who.uid);
    }
}

void im_logins_lost(struct im_slot *is, struct im_holder *h)
{
    presence_end_all_unheard(is, h, UINT64_MAX);
}

/* ---- questions ------------------------------------------------------------------------------- */

static void presence_put_session(struct wk_buf *out, const struct im_login *l, uint64_t position)
{
    const struct im_device_item item = { .uid = presence_uid(l->user),
                                         .id = im_login_signed_in_as(l),
                                         .flag = l->flag,
                                         .conn = l->conn };

    im_device_item_add(out, &item, position);
}

enum wk_call_result im_online_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));

    while (wk_cursor_left(&cur) && !cur.bad) {
        if (c->out.n > IM_ANSWER_BYTES_MAX) { /* a uid with many connections, named often */
            c->code = WKIM_ETOOBIG;
            return WK_CALL_DONE;
        }
        wkim_slice uid = wk_cursor_str(&cur);
        uint64_t position = wk_cursor_u64(&cur);
        struct im_user *u = cur.bad ? NULL : im_user_find(is, uid);
        struct wk_list *it, *tmp;
        if (!u)
            continue;
        WK_LIST_EACH(it, tmp, &u->logins) {
            const struct im_login *l = presence_login_at(it);
            if (!l->kicked && c->op == IM_SESSIONS)
                presence_put_session(&c->out, l, position);
            else if (!l->kicked)
                im_row_a(&c->out, uid, l->flag, position, im_conn_id(l->conn));
        }
    }
    c->code = cur.bad ? WKIM_EPROTO : c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    return WK_CALL_DONE;
}

/* Whether the login's node may have missed what it was told. */
static bool presence_may_be_untold(const struct im_login *l)
{
    return l->holder && !l->holder->whole && !l->holder->here;
}

bool im_logins_may_be_unlisted(const struct im_slot *is, uint64_t node)
{
    for (const struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        const struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        if (h->unlisted && !h->off && (!node || h->node == node))
            return true;
    }
    return false;
}

/* Node 0 and IM_ANY_FLAG stand for any. */
static bool presence_is_session(const struct im_login *l, uint64_t id, uint64_t node, uint64_t flag)
{
    return im_conn_id(l->conn) == id && (!node || im_conn_node(l->conn) == node) &&
           (flag == IM_ANY_FLAG || l->flag == flag);
}

static size_t presence_count_sessions(const struct im_user *u, uint64_t id, uint64_t node,
                                      uint64_t flag)
{
    size_t count = 0;

    for (const struct wk_list *n = u ? u->logins.next : NULL; n && n != &u->logins; n = n->next)
        count += presence_is_session(presence_login_at(n), id, node, flag);
    return count;
}

/* It leaves no row for the next leader, so it succeeds only when the node has heard of it. */
enum wk_call_result im_conn_kick_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    wkim_slice uid = wk_cursor_str(&cur);
    uint64_t conn = wk_cursor_u64(&cur);
    bool silent = wk_cursor_u8(&cur);
    const uint64_t node = wk_cursor_u64(&cur);
    const struct im_user *u = cur.bad ? NULL : im_user_find(is, uid);
    const struct im_login *found = NULL;

    c->code = cur.bad ? WKIM_EPROTO : WKIM_OK;
    if (cur.bad)
        return WK_CALL_DONE;
    const bool ban = wk_cursor_left(&cur) && wk_cursor_u8(&cur);
    const struct im_kick kick = { .text = wk_str(ban ? IM_BAN_TEXT : "server kick"),
                                  .delay_ms = silent ? 0 : KICK_DELAY_MS,
                                  .silent = silent };
    struct im_session_end end = { .flag = IM_ANY_FLAG };
    const bool signs_out = im_session_end_next(&end, &cur);
    if (cur.bad || (signs_out && presence_count_sessions(u, conn, node, end.flag) > 1)) {
        c->code = cur.bad ? WKIM_EPROTO : WKIM_ECONFLICT;
        return WK_CALL_DONE;
    }
    c->number[1] = 1; /* so that answers that come at once do not end it */
    for (const struct wk_list *n = u ? u->logins.next : NULL; n && n != &u->logins; n = n->next) {
        struct im_login *l = presence_login_at(n);
        if (!presence_is_session(l, conn, node, end.flag))
            continue;
        found = l;
        /* Also one that is kicked already: its node may not have heard of that. */
        l->locked_out |= signs_out;
        presence_kick(is, l, signs_out ? im_kick_for(IM_LOSS_SIGN_OUT, end.farewell) : kick, c);
    }
    if (found ? presence_may_be_untold(found) : im_logins_may_be_unlisted(is, node))
        c->code = WKIM_EUNKNOWN;
    return --c->number[1] ? WK_CALL_PENDING : WK_CALL_DONE;
}
