/* Commands for users who are away.  @shard of the slot. */
#ifndef WK_IM_COMMAND_COMMAND_H
#define WK_IM_COMMAND_COMMAND_H
#include "im/internal.h"
#include "im/stored_key.h"

/* A row of IM_TABLE_HANDED is this byte and (str im_handed)*, newest first. */
#define IM_HANDED_FORMAT 1
/* One answered sync: the number of its last message, its highest number, and for each channel in
 * it an im_handed_position with the last number handed out.  IM_CMD_READ ends with these too. */
#define IM_HANDED_FIELDS(X) X(u64, last) X(u64, max) X(bytes, positions)
IM_REQUEST(im_handed, IM_HANDED_FIELDS)
#define IM_HANDED_POSITION_FIELDS(X) X(u8, type) X(str, id) X(u64, seq)
IM_REQUEST(im_handed_position, IM_HANDED_POSITION_FIELDS)

/* Rows of the receivers of a stored command; h names them when the sender did. */
int im_command_rows(struct im_slot *is, struct wk_txn *txn, uint64_t id, struct im_channel *ch,
                    const wkim_channel_id *name, const struct wk_record *r,
                    const struct im_send_head *h, struct wk_call *c);
enum wk_call_result im_cmd_sync_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_cmd_heads_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_cmd_ack_handle(struct im_slot *is, struct wk_call *c);
int im_cmd_handed_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_cmd_read_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
