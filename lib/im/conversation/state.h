/* Settings, clearing, reading and the unread total.  @shard of the uid's slot, unless noted. */
#ifndef WK_IM_CONVERSATION_STATE_H
#define WK_IM_CONVERSATION_STATE_H
#include "im/internal.h"
#include "im/state_requests.h"

static inline bool im_conv_is_muted(const struct wk_row_conversation *row, uint64_t now_ms)
{
    return row->mute_until < 0 || (uint64_t)row->mute_until > now_ms / 1000;
}

/* `forced` of im_read_to. */
static inline uint64_t im_conv_forced(const struct wk_row_conversation *row)
{
    return row->unread_shift > 0 ? (uint64_t)row->unread_shift : 0;
}

/* extra.c.  get appends to *out, on any thread; put deletes the row if `extra` is empty. */
int im_conv_extra_get(struct wk_store *store, uint32_t slot, wkim_slice uid,
                      const struct wk_channel_key *channel, struct wk_buf *out);
void im_conv_extra_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                       const struct wk_channel_key *channel, wkim_slice extra);
/* state.c.  Sets the call's stage if the row has changed. */
int im_conv_state_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* total.c */
enum wk_call_result im_conv_unread_handle(struct im_slot *is, struct wk_call *c);
#endif
