/* IM_GROUP_GET. */
#include "im/group/internal.h"
#include "im/message/check.h"

static void read_group(struct im_slot *is, struct wk_call *c)
{
    struct wk_store *store = wk_slot_store(is->slot);
    struct wk_row_channel row = { 0 };
    struct im_group_user r;
    uint64_t first_seq;
    int rc = im_group_user_decode(&r, wk_blob_slice(c->in));

    if (rc == WKIM_OK && r.uid.n)
        rc = im_check_stored(is, &r.key, r.uid, &first_seq);
    if (rc == WKIM_OK)
        rc = wk_channel_get(store, c->slot, &r.key, &row);
    if (rc == WKIM_OK && row.has_roles)
        rc = im_roles_read(store, c->slot, &r.key, &c->out);
    c->number[0] = row.n_subscribers;
    im_group_result(
        c, rc == WKIM_EDENIED || rc == WKIM_ENOTFOUND || row.disband ? IM_GROUP_NO_ACCESS : rc);
}

enum wk_call_result im_group_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), read_group, NULL);
}
