/* The leader's side of the lease on logins (im/lease.h): it grants leases, and holds back the
 * answer to a ban or a sign-out while some node may still take a SEND of that user. */
#include "im/lease.h"
#include "im/user/user.h"

struct waiter {
    struct wk_list link; /* im_slot.lockouts */
    struct wk_call *call;
    size_t uid_len;
    uint8_t uid[];
};

static uint64_t lease_now_ms(const struct im_slot *is)
{
    return im_lease_now_ms(is->im, wk_slot_shard(is->slot));
}

uint64_t im_lease_grant(const struct im_slot *is)
{
    return lease_now_ms(is) + IM_LEASE_GRANTED_MS;
}

enum wk_call_result im_lease_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_lease request;

    c->code = im_lease_decode(&request, wk_blob_slice(c->in));
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    struct im_holder *h = im_holder_find(is, request.node);
    if (h && !h->off)
        h->lease_ms = im_lease_grant(is);
    else
        c->code = WKIM_EBUSY; /* The node has to close its clients. */
    return WK_CALL_DONE;
}

/* ---- answers that wait ----------------------------------------------------------------------- */

static bool lease_has_login_on(const struct im_user *u, const struct im_holder *h)
{
    for (const struct wk_list *n = u ? u->logins.next : NULL; n && n != &u->logins; n = n->next) {
        if (WK_CONTAINER(n, struct im_login, link)->holder == h)
            return true;
    }
    return false;
}

/* Whether some node may go by an older state of the user than the leader has. */
static bool lease_is_unconfirmed(struct im_slot *is, wkim_slice uid)
{
    const struct im_user *u = im_user_find(is, uid);
    const uint64_t now_ms = lease_now_ms(is);

    for (const struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        const struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        const bool may_have_unknown_logins = h->unlisted || h->off;
        const bool may_lack_news = h->untold || h->telling;

        if (now_ms < h->lease_ms &&
            (may_have_unknown_logins || (may_lack_news && lease_has_login_on(u, h))))
            return true;
    }
    return !is->holders_known && now_ms < is->inherited_lease_ms;
}

void im_lease_await(struct im_slot *is, wkim_slice uid, struct wk_call *c)
{
    if (is->im->alone || !lease_is_unconfirmed(is, uid))
        return;
    struct waiter *w = wk_malloc(sizeof(*w) + uid.n);
    if (!w) {
        c->code = WKIM_EUNKNOWN;
        return;
    }
    *w = (struct waiter){ .call = c, .uid_len = uid.n };
    if (uid.n)
        memcpy(w->uid, uid.p, uid.n);
    c->number[1]++;
    wk_list_push(&is->lockouts, &w->link);
}

/* An answer may bring the next call at once, so the waiters have left the slot's list before. */
static void lease_answer(struct wk_list *waiters, int code)
{
    for (struct wk_list *n; (n = wk_list_pop(waiters));) {
        struct waiter *w = WK_CONTAINER(n, struct waiter, link);
        struct wk_call *c = w->call;

        wk_free(w);
        if (code != WKIM_OK)
            c->code = code;
        WK_ASSERT(c->number[1] > 0);
        if (--c->number[1] == 0)
            wk_call_finish(c);
    }
}

void im_lease_review(struct im_slot *is)
{
    struct wk_list confirmed, *it, *tmp;

    wk_list_init(&confirmed);
    WK_LIST_EACH(it, tmp, &is->lockouts)
    {
        const struct waiter *w = WK_CONTAINER(it, struct waiter, link);

        if (lease_is_unconfirmed(is, wk_slice(w->uid, w->uid_len)))
            continue;
        wk_list_remove(it);
        wk_list_push(&confirmed, it);
    }
    lease_answer(&confirmed, WKIM_OK);
}

void im_lease_unlead(struct im_slot *is)
{
    struct wk_list all;

    wk_list_init(&all);
    wk_list_move(&is->lockouts, &all);
    lease_answer(&all, WKIM_EUNKNOWN);
}

uint64_t im_lease_wait_ms(uint16_t op, wkim_slice in)
{
    struct wk_cursor request = wk_cursor(in);
    const bool sets_flags = op == IM_CHANNEL_SET || op == IM_SEND_BAN_SET;
    const bool signs_out =
        op == IM_DEVICE_QUIT || op == IM_DEVICE_REVOKE || op == IM_USER_KICK || op == IM_DEVICE_OUT;
    const bool may_ban = sets_flags && wk_cursor_u8(&request) == WKIM_CHANNEL_PERSON;

    return signs_out || may_ban ? IM_LEASE_GRANTED_MS : 0;
}
