/* The part that a user's slot has in enforced reads. */
#include "im/conversation/view.h"
#include "im/access_requests.h"

static void enforce_checked(struct wk_scatter *answers)
{
    struct im_conv_view *v = wk_scatter_user(answers);

    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        struct im_access_item access = { .first_seq = 0 };
        if (it->omit)
            continue;
        int rc = wk_scatter_code_of(answers, it->slot);
        if (rc == WKIM_OK)
            rc = im_access_item_take(&access, wk_scatter_answer(answers, it->slot)) ? -access.error
                                                                                    : WKIM_EPROTO;
        it->omit = rc != WKIM_OK;
        it->denied = rc == WKIM_EDENIED;
        it->unresolved = it->omit && !it->denied;
        if (it->unresolved && !v->partial)
            v->rc = rc;
        /* What precedes the join is hidden in the same way as what the user has deleted. */
        if (access.first_seq > it->row.deleted_seq)
            it->row.deleted_seq = access.first_seq - 1;
        if (access.first_seq > it->from)
            it->from = access.first_seq;
    }
    if (v->followed && v->rc == WKIM_OK)
        im_conv_view_mark_withheld(v);
    else
        v->done(v);
}

void im_conv_view_check(struct im_conv_view *v, void (*done)(struct im_conv_view *v))
{
    if (!v->enforce) {
        done(v);
        return;
    }
    struct wk_buf head = WK_BUF_INIT;
    im_access_encode(&head, &(struct im_access){ .uid = v->uid });
    im_conv_view_ask_keys(v, IM_ACCESS, &head, enforce_checked, done);
}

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
