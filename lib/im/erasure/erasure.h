/* Erasing a user; see the README. */
#ifndef WK_IM_ERASURE_ERASURE_H
#define WK_IM_ERASURE_ERASURE_H
#include "im/erasure_row.h"
#include "im/internal.h"
#include "im/request.h"

#define IM_ERASURES_AT_ONCE 100 /* users whom one scan looks for */

/* task.c.  The first runs on any thread. */
/* Appends the uid of the oldest running task in this replica whose im_erasure_queue_key is not
 * below *from, and moves *from behind it.  WKIM_ENOTFOUND if there is none. */
int im_erasure_next(struct wk_store *store, struct wk_buf *from, struct wk_buf *uid);
int im_erasure_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_erasure_get_handle(struct im_slot *is, struct wk_call *c);
/* find.c */
/* Moves on to the next stage that the feature level has.  False: none is left.  Any thread. */
bool im_erasure_advance(struct im_erasure *e, uint32_t slots, uint32_t level);
enum wk_call_result im_erasure_find_handle(struct im_slot *is, struct wk_call *c);
/* forget.c */
/* Hides all that a channel has now from a user whom its id names. */
#define IM_CHAT_HIDE_FIELDS(X) X(uid, uid) X(key, key)
IM_REQUEST(im_chat_hide, IM_CHAT_HIDE_FIELDS)
int im_chat_hide_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_user_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_sent_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
