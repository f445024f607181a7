/* Connections that come and go, for user.onlinestatus: one string with -1- when a login is
 * answered, one with -0- for each of them when the connection ends, a crash of the node included.
 *
 * A command writes the string into the queue and notes (-1-) or forgets (-0-) the connection in
 * IM_TABLE_PRESENT; one that changes nothing there writes none, so that strings come in pairs
 * whatever is asked twice.  The login is answered when its command is durable, so that a string is
 * never about a connection that nobody had.  Who is noted but not logged in is gone: the leader
 * looks for such when it begins, and when another node has named its clients or is written off.
 *
 * Back-ends believe the counts of the last string.  So they are taken when a command is proposed,
 * each time: its place in the log is its place among the strings.
 *
 * From level 10, the same commands write the items of user.session.status (session_news.h). */
#include "im/user/user.h"
#include "im/queue_rows.h"
#include "base/be64.h"
#include "im/device_rows.h"
#include "im/level.h"
#include "im/owner/owner.h"
#include "im/refusal.h"
#include "im/user/noted.h"
#include "im/user/session_news.h"
#include "store/txn.h"

#define RETRY_MS 500

enum state { COMING, HERE, LEAVING };

struct im_status {
    struct wk_call call;   /* its command, used for both strings */
    struct wk_list link;   /* im_slot.statuses */
    struct im_slot *is;    /* NULL: the slot has closed */
    struct im_login *login; /* NULL: it has gone */
    struct wk_call *asks;   /* IM_LOGIN, to be answered; not NULL exactly while COMING */
    im_status_end *end;
    enum state state;
    bool under_way;         /* the call: this is not freed before it ends */
    uint64_t gone_ms;       /* Unix time */
    uint8_t close;          /* enum im_close */
    struct wk_buf farewell; /* of a kick */
};

/* Returns enum im_status_event, or-ed. */
static uint8_t status_events(struct im *im)
{
    const uint8_t online = im_pending_wanted(im, IM_PENDING_ONLINESTATUS) ? IM_STATUS_ONLINE : 0;

    if (!im_pending_wanted(im, IM_PENDING_SESSION))
        return online;
    if (im_level(im) >= WK_LEVEL_10)
        return online | IM_STATUS_SESSION;
    if (!atomic_exchange(&im->session_level_logged, true))
        wk_log(im->opt.log, WK_LOG_WARN, "im", "webhook_not_sent",
               "reason=\"user.session.status needs feature level 10: run `wkim-server upgrade`\"");
    return online;
}

bool im_status_is_wanted(struct im *im)
{
    return status_events(im);
}

/* The layout is in ops.def. */
static struct wk_blob *status_encode(const struct im_status_entry *e)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u8(&b, e->online);
    wk_buf_u8(&b, e->flag);
    wk_buf_u64(&b, e->now_ms);
    wk_buf_u64(&b, e->node);
    wk_buf_u64(&b, e->conn);
    wk_buf_u64(&b, e->device_count);
    wk_buf_u64(&b, e->user_count);
    wk_buf_str(&b, e->uid);
    if (e->news.events & IM_STATUS_SESSION)
        im_session_news_encode(&b, &e->news);
    struct wk_blob *blob = wk_blob_take(&b);
    return blob;
}

/* These change a command in place: no memory is needed when a connection ends. */
static void status_patch_end(struct wk_blob *b, uint64_t now_ms)
{
    b->p[0] = 0;
    wk_put_be64(b->p + 2, now_ms);
}

static void status_patch_counts(struct wk_blob *b, uint64_t device_count, uint64_t user_count)
{
    wk_put_be64(b->p + 26, device_count);
    wk_put_be64(b->p + 34, user_count);
}

static int status_decode(struct im_status_entry *e, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    e->online = wk_cursor_u8(&c);
    e->flag = wk_cursor_u8(&c);
    e->now_ms = wk_cursor_u64(&c);
    e->node = wk_cursor_u64(&c);
    e->conn = wk_cursor_u64(&c);
    e->device_count = wk_cursor_u64(&c);
    e->user_count = wk_cursor_u64(&c);
    e->uid = wk_cursor_str(&c);
    e->news = (struct im_session_news){ .events = IM_STATUS_ONLINE };
    (void)im_session_news_next(&e->news, &c);
    return c.bad || wkim_uid_check(e->uid) != WKIM_ID_FINE ? WKIM_EPROTO : WKIM_OK;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static int status_is_noted(struct im_slot *is, wkim_slice key, bool *noted)
{
    struct wk_buf row = WK_BUF_INIT;
    wkim_slice fresh;
    int rc = im_round_get(is, IM_ROUND_PRESENT, key, &fresh);

    if (rc == WKIM_OK) {
        *noted = fresh.p[0];
        return WKIM_OK;
    }
    if (rc == WKIM_ENOTFOUND)
        rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_PRESENT, key,
                        &row);
    *noted = rc == WKIM_OK;
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* A row of IM_TABLE_PRESENT is the flag, and for user.session.status the device as a str. */
static int status_write(struct im_slot *is, struct wk_txn *txn, uint64_t id, wkim_slice key,
                        const struct im_status_entry *e)
{
    struct wk_buf present = WK_BUF_INIT, online = WK_BUF_INIT, session = WK_BUF_INIT;

    wk_buf_u8(&present, e->flag);
    if (e->news.device_id.n)
        wk_buf_str(&present, e->news.device_id);
    if (e->news.events & IM_STATUS_ONLINE) {
        im_queued_text_encode(&online,
                              &(struct im_queued_text){ .now_ms = e->now_ms, .text = e->uid });
        wk_buf_printf(&online, "-%u-%u-%llu-%llu-%llu", e->flag, e->online,
                      (unsigned long long)e->conn, (unsigned long long)e->device_count,
                      (unsigned long long)e->user_count);
    }
    if (e->news.events & IM_STATUS_SESSION) {
        im_queued_text_encode(&session, &(struct im_queued_text){ .now_ms = e->now_ms });
        im_session_json(&session, e);
    }
    const int rc = present.oom || online.oom || session.oom
                       ? WKIM_ENOMEM
                       : im_round_put(is, IM_ROUND_PRESENT, key, wk_slice(&e->online, 1));
    if (rc == WKIM_OK && e->online)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_PRESENT, key, wk_buf_slice(&present));
    else if (rc == WKIM_OK)
        wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_PRESENT, key);
    if (rc == WKIM_OK && online.n)
        im_pending_put(is, txn, IM_PENDING_ONLINESTATUS, id, wk_buf_slice(&online));
    if (rc == WKIM_OK && session.n)
        im_pending_put(is, txn, IM_PENDING_SESSION, id, wk_buf_slice(&session));
    wk_buf_fini(&present);
    wk_buf_fini(&online);
    wk_buf_fini(&session);
    return rc;
}

int im_status_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf key = WK_BUF_INIT;
    struct im_status_entry e;
    bool noted = false;

    if (status_decode(&e, cmd->in) != WKIM_OK)
        return WKIM_OK;
    im_noted_put_key(&key, e.uid, e.node, e.conn);
    int rc = key.oom ? WKIM_ENOMEM : status_is_noted(is, wk_buf_slice(&key), &noted);
    if (rc == WKIM_OK && noted != e.online)
        rc = status_write(is, txn, cmd->id, wk_buf_slice(&key), &e);
    wk_buf_fini(&key);
    return rc;
}

bool im_status_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_status_entry e;

    if (status_decode(&e, cmd->in) != WKIM_OK)
        return true;
    const enum wk_class cls = im_quota_of(is->im, e.uid)->cls;
    if (e.news.events & IM_STATUS_ONLINE)
        im_pending_tell(is, IM_PENDING_ONLINESTATUS, cls);
    if (e.news.events & IM_STATUS_SESSION)
        im_pending_tell(is, IM_PENDING_SESSION, cls);
    return true;
}

/* ---- one connection -------------------------------------------------------------------------- */

static void status_free(struct im_status *st)
{
    wk_list_remove(&st->link);
    wk_call_fini(&st->call);
    wk_buf_fini(&st->farewell);
    wk_free(st);
}

static struct im_status_entry status_entry(const struct im_status *st)
{
    struct im_status_entry e;

    (void)status_decode(&e, wk_blob_slice(st->call.in)); /* status_encode has made it */
    return e;
}

/* Only connections count whose -0- is still to come. */
static void status_count(struct im_status *st)
{
    const struct im_status_entry e = status_entry(st);
    const struct im_user *u = im_user_find(st->is, e.uid);
    uint64_t of_flag = u ? im_user_count_flag(u, e.flag, true) : 0, of_user = u ? u->n_statuses : 0;

    im_noted_count(st->is->noted, e.uid, e.flag, &of_flag, &of_user);
    status_patch_counts(st->call.in, of_flag, of_user);
}

static void status_propose(struct im_status *st)
{
    status_count(st);
    st->under_way = true;
    st->call.code = WKIM_OK;
    st->call.rides = st->state == LEAVING;
    wk_slot_send(st->is->slot, &st->call);
}

/* Whether the node has asked for the same login again, which now has the row. */
static bool status_is_replaced(const struct im_status *st)
{
    const struct im_status_entry e = status_entry(st);
    const struct im_login *l =
        im_login_find(st->is, im_user_find(st->is, e.uid), im_conn_of(e.node, e.conn));

    return l && l->status;
}

/* Without memory, the command stays as it is, and does not say why the connection has ended. */
static void status_add_close(struct im_status *st)
{
    struct im_status_entry e = status_entry(st);

    e.news.events = status_events(st->is->im);
    if (!(e.news.events & IM_STATUS_SESSION))
        return;
    e.news.close = st->close;
    e.news.farewell = st->farewell.oom ? WK_LIT("") : wk_buf_slice(&st->farewell);
    struct wk_blob *in = status_encode(&e);
    if (!in)
        return;
    wk_blob_unref(st->call.in);
    st->call.in = in;
}

static void status_leave(struct im_status *st)
{
    if (status_is_replaced(st)) {
        status_free(st);
        return;
    }
    status_add_close(st);
    status_patch_end(st->call.in, st->gone_ms);
    st->state = LEAVING;
    status_propose(st);
}

static void status_try_again(struct wk_timer *t);

static void status_retry_later(struct im_slot *is)
{
    struct wk_shard *s = wk_slot_shard(is->slot);

    is->status_retry.fire = status_try_again;
    if (!is->status_retry.pos &&
        wk_timer_arm(&s->timers, &is->status_retry, s->now_ms + RETRY_MS) != WKIM_OK)
        wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "status_waits_for_next", "slot=%u",
               wk_slot_id(is->slot));
}

/* The command of a -0- has ended.  When it failed because this node lost the slot, the next leader
 * finds the connection in IM_TABLE_PRESENT and writes the -0-.  A command that timed out is in the
 * log.  Only other failures are tried again. */
static void status_left(struct im_status *st)
{
    struct im_slot *is = st->is;
    const int rc = st->call.code;

    if (!is || rc == WKIM_OK || rc == WKIM_ENOTLEADER || rc == WKIM_EUNKNOWN ||
        rc == WKIM_ESTOPPED || rc == WKIM_ETIMEOUT) {
        status_free(st);
        return;
    }
    status_retry_later(is);
}

/* The login has failed, but its -1- is in the log and will be told. */
static void status_take_back(struct im_status *st)
{
    st->gone_ms = wk_slot_shard(st->is->slot)->wall_ms;
    status_leave(st);
}

/* Of a -1-: the login is answered. */
static void status_came(struct im_status *st)
{
    struct wk_call *asks = st->asks;
    struct im_login *login = st->login;
    WK_ASSERT(asks != NULL);
    bool ok = st->call.code == WKIM_OK && st->is;

    st->asks = NULL;
    asks->code = ok ? WKIM_OK : st->call.code != WKIM_OK ? st->call.code : WKIM_ENOTLEADER;
    st->state = HERE;
    if (!ok)
        st->login = NULL;
    if (login)
        st->end(st->is, login, ok);
    if (st->is && st->call.code == WKIM_ETIMEOUT)
        status_take_back(st);
    else if (!ok)
        status_free(st);
    else if (!login)
        status_leave(st); /* it went before it had come */
    wk_call_finish(asks);
}

static void status_answered(struct wk_call *c)
{
    struct im_status *st = WK_CONTAINER(c, struct im_status, call);

    st->under_way = false;
    if (st->state == COMING)
        status_came(st);
    else
        status_left(st);
}

static struct im_status *status_new(struct im_slot *is, struct im_status_entry *e,
                                    wkim_slice device_id)
{
    e->news = (struct im_session_news){ .events = status_events(is->im), .device_id = device_id };
    struct im_status *st = wk_calloc(1, sizeof(*st));
    struct wk_blob *in = st ? status_encode(e) : NULL;

    if (!in) {
        wk_free(st);
        return NULL;
    }
    wk_call_init(&st->call, IM_STATUS, in, status_answered);
    st->call.origin = wk_slot_shard(is->slot);
    st->is = is;
    wk_list_push(&is->statuses, &st->link);
    im_noted_take(is->noted, e->uid, im_conn_of(e->node, e->conn));
    return st;
}

enum wk_call_result im_status_login(struct im_slot *is, struct im_login *l, struct wk_call *c,
                                    im_status_end *end)
{
    struct im_status_entry e = { .online = 1,
                                 .flag = l->flag,
                                 .now_ms = wk_slot_shard(is->slot)->wall_ms,
                                 .node = im_conn_node(l->conn),
                                 .conn = im_conn_id(l->conn),
                                 .uid = wk_slice(l->user->uid, l->user->uid_len) };
    struct im_status *st = status_new(is, &e, im_login_signed_in_as(l));

    if (!st) {
        end(is, l, false);
        im_refuse(c, IM_REFUSED_MEMORY);
        return WK_CALL_DONE;
    }
    st->login = l;
    st->asks = c;
    st->end = end;
    l->coming = true;
    im_login_set_status(l, st);
    status_propose(st);
    return WK_CALL_PENDING;
}

/* The first kick counts, as it does for the connection. */
void im_status_kicked(const struct im_login *l, const struct im_kick *kick)
{
    struct im_status *st = l->status;

    if (!st || st->close)
        return;
    st->close = kick->replaced ? IM_CLOSE_REPLACED : IM_CLOSE_KICKED;
    if (!kick->silent)
        im_farewell_encode(&st->farewell,
                           &(struct im_farewell){ .code = kick->code, .text = kick->text });
}

void im_status_gone(struct im_login *l, uint8_t close)
{
    struct im_status *st = l->status;

    if (!st->close)
        st->close = close;
    l->status = NULL;
    st->login = NULL;
    st->gone_ms = wk_slot_shard(st->is->slot)->wall_ms;
    if (st->state != COMING) /* else its command is under way */
        status_leave(st);
}

int im_status_heard(struct im_slot *is, struct im_login *l)
{
    /* This leader let it in, so it has also told its end: the goodbye overtook the list. */
    if (l->number >> 32 == is->login_no >> 32)
        return WKIM_OK;
    struct im_status_entry e = { .flag = l->flag,
                                 .node = im_conn_node(l->conn),
                                 .conn = im_conn_id(l->conn),
                                 .uid = wk_slice(l->user->uid, l->user->uid_len) };
    struct im_status *st = status_new(is, &e, im_login_signed_in_as(l));

    if (!st)
        return WKIM_ENOMEM;
    st->state = HERE;
    st->login = l;
    im_login_set_status(l, st);
    return WKIM_OK;
}

/* ---- connections that nobody has any more ---------------------------------------------------- */

/* Rows that have a status are left out: that writes their -0-. */
static int status_read_noted(struct im_slot *is)
{
    struct im_noted *noted;
    size_t n = 0;

    for (const struct wk_list *it = is->statuses.next; it != &is->statuses; it = it->next)
        n++;
    uint64_t *known = wk_calloc(n + 1, sizeof(*known));
    if (!known)
        return WKIM_ENOMEM;
    n = 0;
    for (const struct wk_list *it = is->statuses.next; it != &is->statuses; it = it->next) {
        const struct im_status_entry e = status_entry(WK_CONTAINER(it, struct im_status, link));
        known[n++] = im_conn_of(e.node, e.conn);
    }
    const int rc = im_noted_read(&noted, wk_slot_store(is->slot), wk_slot_id(is->slot), known, n);
    wk_free(known);
    if (rc == WKIM_OK) {
        im_noted_free(is->noted);
        is->noted = noted;
    }
    return rc;
}

static void status_forget_noted(struct im_slot *is)
{
    im_noted_free(is->noted);
    is->noted = NULL;
}

/* They are gone, unless their node has still to name its clients. */
static int status_end_noted(struct im_slot *is)
{
    bool any_left = false;

    for (size_t i = 0; is->noted && i < is->noted->n; i++) {
        const struct im_noted_conn *c = &is->noted->conns[i];
        const struct im_holder *h = im_holder_find(is, im_conn_node(c->conn));
        if (h && h->unlisted && !h->off) {
            any_left = true;
            continue;
        }
        struct im_status_entry e = { .flag = c->flag,
                                     .node = im_conn_node(c->conn),
                                     .conn = im_conn_id(c->conn),
                                     .uid = c->uid };
        struct im_status *st = status_new(is, &e, c->device_id);
        if (!st)
            return WKIM_ENOMEM;
        st->gone_ms = wk_slot_shard(is->slot)->wall_ms;
        status_leave(st);
    }
    if (!any_left)
        status_forget_noted(is);
    return WKIM_OK;
}

void im_status_recover(struct im_slot *is)
{
    int rc = status_read_noted(is);

    if (rc == WKIM_OK)
        rc = status_end_noted(is);
    is->status_scan = rc != WKIM_OK;
    if (rc != WKIM_OK) {
        wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "connections_not_recovered", "slot=%u code=%s",
               wk_slot_id(is->slot), wkim_err_name(rc));
        status_retry_later(is);
    }
}

static void status_try_again(struct wk_timer *t)
{
    struct im_slot *is = WK_CONTAINER(t, struct im_slot, status_retry);
    struct wk_list again, *n;

    wk_list_init(&again);
    while ((n = wk_list_pop(&is->statuses)))
        wk_list_push(&again, n);
    while ((n = wk_list_pop(&again))) {
        struct im_status *st = WK_CONTAINER(n, struct im_status, link);
        wk_list_push(&is->statuses, n);
        if (st->state == LEAVING && !st->under_way)
            status_leave(st); /* may free it */
    }
    if (is->status_scan)
        im_status_recover(is);
}

void im_status_drop_all(struct im_slot *is)
{
    struct wk_list *n;

    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->status_retry);
    status_forget_noted(is);
    while ((n = wk_list_pop(&is->statuses))) {
        struct im_status *st = WK_CONTAINER(n, struct im_status, link);
        st->is = NULL;
        if (st->login)
            im_login_set_status(st->login, NULL);
        st->login = NULL;
        if (!st->under_way)
            status_free(st);
        /* Otherwise its answer still comes and frees it. */
    }
}
