/* Conversations of a user: rows with positions, and what answers show of them.
 * @shard of the uid's slot. */
#ifndef WK_IM_CONVERSATION_CONVERSATION_H
#define WK_IM_CONVERSATION_CONVERSATION_H
#include "im/internal.h"

/* conversation.c: rows */
/* As the commands of this round left it.  WKIM_ENOTFOUND. */
int im_conv_get(struct im_slot *is, wkim_slice uid, const struct wk_channel_key *ch,
                struct wk_row_conversation *out);
int im_conv_ensure_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_conv_remove_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_conv_position_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_conv_move_handle(struct im_slot *is, struct wk_call *c);
/* row NULL: delete.  Seen by im_conv_get at once.  The row is awake afterwards. */
int im_conv_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                const struct wk_channel_key *ch, const struct wk_row_conversation *row);
int im_conv_put_dormant(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                        const struct wk_channel_key *ch, const struct wk_row_conversation *row,
                        struct wk_dormancy dormancy);
/* Whether the positions or the visibility differ. */
bool im_conv_differs(const struct wk_row_conversation *a, const struct wk_row_conversation *b);
/* What would create a conversation brings a suspended one back. */
static inline void im_conv_resume(struct wk_row_conversation *row)
{
    if (row->kind == WK_CONVERSATION_SUSPENDED)
        row->kind = 0;
}
/* dormant.c */
uint64_t im_conv_digest(const struct wk_row_conversation *r); /* of what its dormancy depends on */
enum wk_call_result im_conv_tidy_handle(struct im_slot *is, struct wk_call *c);
int im_conv_index_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_conv_notices_apply(struct im_slot *is, struct wk_txn *txn, wkim_slice part);
/* withheld.c */
int im_conv_withheld_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* left.c */
/* A conversation of uid went away: lists of changes tell it. */
int im_left_note(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                 const struct wk_channel_key *key, uint64_t now_ms);
/* A row of the slot that last changed by then has ended without a tombstone. */
int im_left_forget(struct im_slot *is, struct wk_txn *txn, uint64_t changed_ms);
/* Reader thread.  Raises *kept_since_ms to the latest of these times. */
int im_left_forgotten(struct im_slot *is, uint64_t *kept_since_ms);
/* Reader thread.  kept_since_ms: older ones may be missing; each may be NULL. */
int im_left_read(struct im_slot *is, wkim_slice uid, uint64_t *kept_since_ms,
                 int (*each)(void *arg, const struct wk_channel_key *key, uint64_t left_ms),
                 void *arg);
/* list.c */
enum wk_call_result im_conv_list_handle(struct im_slot *is, struct wk_call *c);
/* sync.c */
enum wk_call_result im_conv_sync_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_conv_channels_handle(struct im_slot *is, struct wk_call *c);
/* enforce.c */
enum wk_call_result im_conv_hidden_handle(struct im_slot *is, struct wk_call *c);
/* erase.c: in the user's slot, then in the channel's */
int im_conv_erase_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_conv_renew_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
