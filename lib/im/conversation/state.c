/* Applies IM_CONV_STATE, which update/conversation.c has admitted. */
#include "im/conversation/state.h"
#include <wkim/conversation.h>
#include "im/conversation/conversation.h"

/* Always grows, because it is also the version that a sync compares. */
static void state_stamp(struct wk_row_conversation *row, uint64_t now_ms)
{
    row->state_ms = now_ms > row->state_ms ? now_ms : row->state_ms + 1;
}

static void state_configure(struct im_slot *is, struct wk_txn *txn, const struct im_conv_state *r,
                            struct wk_row_conversation *row)
{
    if (r->fields & WKIM_CONVERSATION_MUTE)
        row->mute_until = (int64_t)r->mute_until;
    if (r->fields & WKIM_CONVERSATION_PIN)
        row->pinned = r->pinned;
    if (r->fields & WKIM_CONVERSATION_EXTRA) {
        row->has_extra = r->extra.n != 0;
        im_conv_extra_put(is, txn, r->uid, &r->key, r->extra);
    }
    row->activated = !row->deleted; /* other devices must see it, even without a message */
    state_stamp(row, r->now_ms);
}

int im_conv_state_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_row_conversation row;
    struct im_conv_state r;

    if (im_conv_state_decode(&r, cmd->in) != WKIM_OK || im_key_id(&r.key).command ||
        r.extra.n > WKIM_CONVERSATION_EXTRA_MAX)
        return WKIM_EPROTO;
    const uint64_t seq = r.seq < r.last_seq ? r.seq : r.last_seq;
    const int rc = im_conv_get(is, r.uid, &r.key, &row);
    if (rc == WKIM_ENOTFOUND)
        row = (struct wk_row_conversation){ .created_ms = r.now_ms };
    else if (rc != WKIM_OK)
        return rc;
    im_conv_resume(&row);

    if (r.action == IM_CONV_CONFIGURE) {
        if (rc == WKIM_ENOTFOUND)
            row.read_seq = row.join_seq = r.last_seq;
        state_configure(is, txn, &r, &row);
    } else if (r.action == IM_CONV_CLEAR_TO && seq > row.deleted_seq) {
        row.deleted_seq = seq;
        row.deleted = false;
        row.activated = true;
        state_stamp(&row, r.now_ms);
    } else if (r.action == IM_CONV_READ_TO && seq > row.read_seq && (rc == WKIM_OK || !r.open)) {
        row.read_seq = seq;
    } else {
        return WKIM_OK;
    }
    row.updated_ms = r.now_ms;
    if (cmd->call)
        cmd->call->stage = 1;
    return im_conv_put(is, txn, r.uid, &r.key, &row);
}
