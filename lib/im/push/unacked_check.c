/* IM_UNACKED_CHECK, in the user's slot: who has missed the messages that a connection has not
 * acknowledged.
 *
 * When a message is stored, msg.offline and msg.push leave out whoever has a connection whose
 * socket took it, and note on that login that they have relied on it.  A report takes this back:
 * - A message for which the event has not relied on the login is left to the event.  That has told
 *   of it already, or has yet to decide and will find the mark that the report leaves.
 * - If another login may have the message, the event relies on that one from now on.  It reports
 *   the message in its turn, unless it acknowledges it.
 * - Otherwise the user or the device has missed the message.
 *
 * This concerns connections only.  The events ask whether the user is told at all. */
#include "im/push/push.h"
#include "im/deliver/written.h"
#include "im/unacked_requests.h"
#include "im/user/user.h"

struct check {
    struct im_slot *is;
    struct im_unacked_check request;
    struct im_user *user;   /* NULL: the user has no connection any more. */
    struct im_login *login; /* NULL: it has ended, and what relied on it is not known. */
    struct wk_buf registrations, others, uids, devices;
};

static struct im_login *check_next_login(const struct check *k, const struct im_login *after)
{
    if (!k->user)
        return NULL;
    struct wk_list *n = after ? after->link.next : k->user->logins.next;
    return n == &k->user->logins ? NULL : WK_CONTAINER(n, struct im_login, link);
}

static bool check_was_relied_on(const struct check *k, enum im_away_event event, uint64_t stored_ms)
{
    return !k->login || k->login->written.relied_ms[event] >= stored_ms;
}

/* Whether another login was given the message, and has not reported it. */
static bool check_may_have(const struct check *k, const struct im_login *l, uint64_t stored_ms)
{
    return l != k->login && !l->kicked && !l->coming && im_login_is_reachable(l) &&
           l->since_ms <= stored_ms && l->written.unacked_ms < stored_ms &&
           l->written.missed_ms < stored_ms;
}

static void check_user(struct check *k, uint64_t stored_ms)
{
    for (struct im_login *l = NULL; (l = check_next_login(k, l));) {
        if (check_may_have(k, l, stored_ms) && im_report_counts_login(k->is->im, l)) {
            im_written_rely(l, IM_AWAY_OFFLINE, stored_ms);
            return;
        }
    }
    wk_buf_str(&k->uids, k->request.uid);
}

static void check_device(struct check *k, const struct im_registration *d, uint64_t stored_ms)
{
    im_push_list_others(&k->others, wk_buf_slice(&k->registrations), d);
    k->devices.oom |= k->others.oom;
    const wkim_slice others = wk_buf_slice(&k->others);
    if (!im_push_stands_for(k->request.device_flag, k->request.device_id, d->device_flag, others))
        return;
    for (struct im_login *l = NULL; (l = check_next_login(k, l));) {
        if (check_may_have(k, l, stored_ms) &&
            im_push_stands_for(l->flag, im_login_device(l), d->device_flag, others)) {
            im_written_rely(l, IM_AWAY_PUSH, stored_ms);
            return;
        }
    }
    im_push_target_add(&k->devices,
                       &(struct im_push_target){ .uid = d->uid, .device_id = d->device_id });
}

static void check_message(struct check *k, const struct im_unacked_message *m, struct wk_buf *out)
{
    const bool for_offline = m->offline && !k->is->im->opt.connected_is_online;
    struct wk_cursor registrations = wk_cursor(wk_buf_slice(&k->registrations));

    wk_buf_clear(&k->uids);
    wk_buf_clear(&k->devices);
    if (for_offline && check_was_relied_on(k, IM_AWAY_OFFLINE, m->stored_ms))
        check_user(k, m->stored_ms);
    if (m->push && check_was_relied_on(k, IM_AWAY_PUSH, m->stored_ms)) {
        for (struct im_registration d; im_registration_next(&d, &registrations);)
            check_device(k, &d, m->stored_ms);
    }
    if (k->uids.n || k->devices.n)
        im_unacked_encode(out, &(struct im_unacked){ .key = m->key,
                                                     .seq = m->seq,
                                                     .named = m->named,
                                                     .uids = wk_buf_slice(&k->uids),
                                                     .devices = wk_buf_slice(&k->devices) });
    out->oom |= k->uids.oom || k->devices.oom;
}

/* The selection for msg.push looks at the logins again.  Neither the one that reports nor one that
 * came after a message may then count as having it. */
static void check_leave_marks(const struct check *k, uint64_t stored_ms)
{
    for (struct im_login *l = NULL; (l = check_next_login(k, l));) {
        if ((l == k->login || l->since_ms > stored_ms) && l->written.unacked_ms < stored_ms)
            l->written.unacked_ms = stored_ms;
    }
}

static int check_all(struct check *k, struct wk_buf *out)
{
    struct wk_cursor at = wk_cursor(k->request.messages);
    struct im_unacked_message m;

    while (im_unacked_message_next(&m, &at))
        check_message(k, &m, out);
    if (at.bad)
        return WKIM_EPROTO;
    for (at = wk_cursor(k->request.messages); im_unacked_message_next(&m, &at);)
        check_leave_marks(k, m.stored_ms);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

enum wk_call_result im_unacked_check_handle(struct im_slot *is, struct wk_call *c)
{
    struct check k = { .is = is };

    c->code = im_unacked_check_decode(&k.request, wk_blob_slice(c->in));
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    k.user = im_user_find(is, k.request.uid);
    k.login = im_login_find(is, k.user, k.request.conn);
    if (!k.login && im_logins_may_be_unlisted(is, im_conn_node(k.request.conn)))
        c->code = WKIM_EBUSY; /* A login that is listed later would lack its mark. */
    else if (im_pending_wanted(is->im, IM_PENDING_PUSH))
        c->code = im_push_optional(wk_row_get(wk_slot_store(is->slot), c->slot, IM_TABLE_PUSH,
                                              k.request.uid, &k.registrations));
    if (c->code == WKIM_OK)
        c->code = check_all(&k, &c->out);
    wk_buf_fini(&k.registrations);
    wk_buf_fini(&k.others);
    wk_buf_fini(&k.uids);
    wk_buf_fini(&k.devices);
    return WK_CALL_DONE;
}
