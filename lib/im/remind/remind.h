/* Reminders of unread chats: the webhook msg.unread.  @shard of the slot, unless noted. */
#ifndef WK_IM_REMIND_REMIND_H
#define WK_IM_REMIND_REMIND_H
#include "im/internal.h"

/* queue.c */
void im_remind_lead(struct im_slot *is);
bool im_remind_later_applied(struct im_slot *is, const struct im_command *cmd);
int im_remind_later_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_remind_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_remind_due_handle(struct im_slot *is, struct wk_call *c);
/* check.c */
enum wk_call_result im_remind_check_handle(struct im_slot *is, struct wk_call *c);
/* rows.c */
int im_remind_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_remind_put_applied(struct im_slot *is, const struct im_command *cmd);
/* The newest message of uid's last reminder in the channel, or 0.  Reader thread */
int im_reminded_get(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                    uint64_t *seq);
/* Turns rows of im_pending_read into items of msg.unread (hook/hook.h has their form).  It leaves
 * out the rows beyond bytes_max, and then sets *more.  Reader thread */
int im_remind_fill_webhook(struct im *im, uint32_t slot, size_t bytes_max, struct wk_buf *rows,
                           bool *more);
#endif
