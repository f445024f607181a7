/* A data source denies and admits users without a command, so nothing stored tells an incremental
 * reader that a conversation is back.  The row therefore records that an answer has withheld it,
 * and both the first denial and the first admission after it count as changes of the row. */
#include "im/conversation/view.h"
#include "im/actor.h"
#include "im/state_requests.h"

struct marking {
    struct wk_call call;
    struct im_conv_view *view;
};

int im_conv_withheld_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_conv_withheld r;
    struct im_conv_withheld_item item;
    int rc = im_conv_withheld_decode(&r, cmd->in) == WKIM_OK ? WKIM_OK : WKIM_EPROTO;
    struct wk_cursor items = wk_cursor(rc == WKIM_OK ? r.items : WK_LIT(""));

    while (rc == WKIM_OK && im_conv_withheld_item_next(&item, &items)) {
        struct wk_row_conversation row;
        rc = im_conv_get(is, r.uid, &item.key, &row);
        if (rc == WKIM_OK && row.withheld != item.withheld) {
            row.withheld = item.withheld;
            row.updated_ms = r.now_ms > row.updated_ms ? r.now_ms : row.updated_ms;
            rc = im_conv_put(is, txn, r.uid, &item.key, &row);
        }
        rc = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    }
    return rc;
}

/* The read goes on after a failure, such as a full disk: the next one tries again. */
static void withheld_marked(struct wk_call *c)
{
    struct marking *m = WK_CONTAINER(c, struct marking, call);
    struct im_conv_view *v = m->view;

    wk_call_fini(c);
    wk_free(m);
    v->done(v);
}

static void withheld_collect(struct im_conv_view *v, struct wk_buf *items)
{
    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        const bool of_source = v->is->im->opt.source.members && it->type != WKIM_CHANNEL_PERSON;
        const struct im_conv_withheld_item item = { .key = { it->type, im_conv_view_id(v, it) },
                                                    .withheld = it->denied && of_source };
        if (it->absent || (it->omit && !it->denied))
            continue;
        if (item.withheld != it->row.withheld) {
            it->revised = true;
            im_conv_withheld_item_encode(items, &item);
        }
    }
}

void im_conv_view_mark_withheld(struct im_conv_view *v)
{
    struct wk_buf items = WK_BUF_INIT, in = WK_BUF_INIT;

    withheld_collect(v, &items);
    struct marking *m = items.n && !items.oom ? wk_malloc(sizeof(*m)) : NULL;
    if (m)
        im_conv_withheld_encode(&in, &(struct im_conv_withheld){ .uid = v->uid,
                                                                 .now_ms = im_wall_ms(v->is->im),
                                                                 .items = wk_buf_slice(&items) });
    wk_buf_fini(&items);
    if (!m) {
        v->done(v);
        return;
    }
    m->view = v;
    im_ask(v->is->im, wk_slot_shard(v->is->slot), &m->call, IM_CONV_WITHHELD,
           wk_slot_id(v->is->slot), &in, withheld_marked);
}
