/* The part that a user's slot has in enforced reads. */
#include "im/conversation/view.h"
#include "im/access_requests.h"

static void enforce_read_hidden(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_conversation row = { 0 };
    struct im_conv_hidden r;
    int rc = im_conv_hidden_decode(&r, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = wk_conversation_get(wk_slot_store(is->slot), c->slot, r.uid, &r.key, &row);
    c->code = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    c->number[0] = row.deleted_seq;
}

enum wk_call_result im_conv_hidden_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), enforce_read_hidden, NULL);
}
