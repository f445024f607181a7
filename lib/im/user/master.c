/* Whether a connected user has a master device (level 1), which decides about msg.offline.
 *
 * A back-end wakes the master device through that event, so the user's other connections do not
 * count.  Without such a device, they are all that the user has.  A delivery cannot wait for the
 * disk, so the answer is kept with the user, from each login and each change of a token. */
#include "im/user/devices.h"
#include "im/user/user.h"

static bool master_matters(const struct im_options *o)
{
    return o->on_offline && o->token_auth && !o->any_device_counts && !o->only_masters_count;
}

/* A row that cannot be read counts as a master: one event too many is better than one too few. */
bool im_master_exists(struct im_slot *is, wkim_slice uid)
{
    struct wk_buf token = WK_BUF_INIT;
    struct im_devices_row devices;
    bool exists = false;

    if (!master_matters(&is->im->opt))
        return false;
    for (int flag = WKIM_DEVICE_APP; flag <= WKIM_DEVICE_PC; flag++) {
        struct wk_row_device row;

        wk_buf_clear(&token);
        const int rc = wk_device_get(wk_slot_store(is->slot), wk_slot_id(is->slot), uid,
                                     (uint8_t)flag, &row, &token);
        if (rc == WKIM_OK)
            exists |= row.token.n && row.level == WKIM_DEVICE_MASTER;
        else
            exists |= rc != WKIM_ENOTFOUND;
    }
    wk_buf_clear(&token);
    if (!exists && im_devices_load_head(is, uid, &token) != WKIM_OK)
        exists = true;
    if (token.n && im_devices_row_decode(&devices, wk_buf_slice(&token)) == WKIM_OK)
        exists |= devices.has_master;
    wk_buf_fini(&token);
    return exists;
}

void im_master_note(struct im_slot *is, wkim_slice uid)
{
    struct im_user *u = im_user_find(is, uid);

    if (u)
        u->has_master = im_master_exists(is, uid);
}
