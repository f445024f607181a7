/* Ends a user's access.
 *
 * A ban, a sign-out, a new token of a master device and an erasure each leave a row in the slot of
 * the uid.  Every login and every request of the client API is checked against those rows, and so
 * is a push notification.  That leaves the connections that are already open, and this file ends
 * them for every cause, whichever node has them.
 *
 * What always holds:
 * - From the moment of the loss, the leader gives the connection no message and no event.  It stays
 *   open for a moment only so that the client can read why it ends.
 * - A connection that one leader could not reach is ended by the next, which finds the cause in the
 *   same rows.
 * - Once a ban or a sign-out is answered, no node takes a SEND of such a connection (lease.c).
 *
 * The expiry of a token needs no row and no leader.  The login's answer has its time, and the node
 * of the connection closes it then (node/conn/conn.c). */
#include "im/device_rows.h"
#include "im/user/user.h"

/* A client that gets a DISCONNECT stays away.  One that is closed silently comes back, and so has
 * to show a valid token again. */
static const struct {
    const char *text;
    uint32_t delay_ms; /* until the connection is closed */
    bool silent;
} kicks[] = {
    [IM_LOSS_BAN] = { .text = IM_BAN_TEXT, .delay_ms = 2000 },
    [IM_LOSS_SIGN_OUT] = { .text = "", .delay_ms = 2000 },
    [IM_LOSS_NEW_TOKEN] = { .text = "账号在其他设备上登录", .delay_ms = 10000 },
    [IM_LOSS_ERASURE] = { .text = "the user is erased", .delay_ms = 2000 },
    [IM_LOSS_REVOKED] = { .text = "", .silent = true },
};

struct im_kick im_kick_for(enum im_loss loss, wkim_slice farewell)
{
    struct im_farewell given;

    WK_ASSERT(loss != IM_LOSS_NONE);
    if (im_farewell_decode(&given, farewell) != WKIM_OK)
        given = (struct im_farewell){ .text = wk_str(kicks[loss].text) };
    return (struct im_kick){ .text = given.text,
                             .code = given.code,
                             .delay_ms = kicks[loss].delay_ms,
                             .silent = kicks[loss].silent };
}

void im_lock_out_login(struct im_slot *is, struct im_login *l, enum im_loss loss,
                       wkim_slice farewell)
{
    l->locked_out = true;
    if (loss == IM_LOSS_BAN)
        im_login_refuse(is, l);
    if (l->kicked)
        return;
    im_login_set(l, l->coming, true, l->send_ban);
    im_login_kick(is, l, im_kick_for(loss, farewell), NULL);
}

static bool lockout_means(const struct im_lockout *which, const struct im_login *l)
{
    const wkim_slice device = im_login_signed_in_as(l);

    if (which->flag != IM_ALL_DEVICES && l->flag != which->flag)
        return false;
    if (which->device.n && !wk_slice_eq(device, which->device))
        return false;
    if (which->spared.n && wk_slice_eq(device, which->spared))
        return false;
    return which->loss != IM_LOSS_REVOKED || l->any_flag;
}

void im_lock_out(struct im_slot *is, wkim_slice uid, const struct im_lockout *which)
{
    struct im_user *u = im_user_find(is, uid);
    struct wk_list *it, *tmp;

    if (!u)
        return;
    WK_LIST_EACH(it, tmp, &u->logins)
    {
        struct im_login *l = WK_CONTAINER(it, struct im_login, link);

        if (lockout_means(which, l))
            im_lock_out_login(is, l, which->loss, which->farewell);
    }
}

/* Whether the sign-out of another device may have revoked the token of a login.  That of all
 * devices leaves no kick for a custom flag, so the app's stands for it. */
static int lockout_find_other_sign_out(struct im_slot *is, const struct im_earlier_login *who,
                                       enum im_loss *out)
{
    int rc = im_revoked_flags_load(is);

    for (int flag = IM_ALL_DEVICES; rc == WKIM_OK && !*out && flag <= UINT8_MAX; flag++) {
        const bool is_all = flag == IM_ALL_DEVICES;
        enum im_loss loss = IM_LOSS_NONE;

        if ((is_all || who->any_flag) && im_revoked_flags_has(&is->revoked, flag))
            rc = im_kick_since(is, who->uid, is_all ? WKIM_DEVICE_APP : (uint8_t)flag, who->index,
                               &loss, NULL);
        if (loss == IM_LOSS_SIGN_OUT)
            *out = IM_LOSS_REVOKED;
    }
    return rc;
}

int im_lockout_since(struct im_slot *is, const struct im_earlier_login *who, enum im_loss *out,
                     struct wk_buf *farewell)
{
    *out = IM_LOSS_BAN;
    if (who->is_banned)
        return WKIM_OK;
    const int rc = im_kick_of_login(is, who, out, farewell);
    if (rc != WKIM_OK || *out || (!who->any_flag && who->flag <= WKIM_DEVICE_PC))
        return rc;
    return lockout_find_other_sign_out(is, who, out);
}
