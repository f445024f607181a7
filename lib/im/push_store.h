/* Changes push registrations, in apply; see push/README.  @shard of the slot. */
#ifndef WK_IM_PUSH_STORE_H
#define WK_IM_PUSH_STORE_H
#include "im/internal.h"

/* One command's changes.  It has one outbox row, so their effects on other slots are collected. */
struct im_push_store {
    struct im_slot *is;
    struct wk_txn *txn;
    struct wk_buf effects;
    uint64_t now_ms;
};
int im_push_store_add(struct im_push_store *r, wkim_slice registration);
/* Reads over a row of IM_TABLE_PUSH_OWNER.  Any thread */
bool im_push_owner_skip(struct wk_cursor *c);
/* Applies a part of IM_EFFECTS. */
int im_push_store_effects(struct im_push_store *r, wkim_slice part);
/* Writes the outbox row and sets the call's stage if there are effects.  Returns rc or an error. */
int im_push_store_end(struct im_push_store *r, const struct im_command *cmd, int rc);
/* Removes the registrations of a device flag, or with -1 all of them. */
int im_push_store_sign_out(struct im_push_store *r, wkim_slice uid, int device_flag);
/* The same, but devices that have a sign-in of their own keep theirs. */
int im_push_store_end_shared(struct im_push_store *r, wkim_slice uid, int device_flag);
/* Removes those that have the device's id, or that it has made.  The flag may be -1. */
int im_push_store_end_device(struct im_push_store *r, wkim_slice uid, int device_flag,
                             wkim_slice device);

/* The news of a slot: the users who have lately got their first device or lost their last.  They
 * are kept in memory, from the first question on.  A mark is a position in them, and never 0. */
int im_push_news_mark(struct im_slot *is, uint64_t *mark);
/* *out borrows (im_push_news)*.  False: the mark is too old, or from another replica or process. */
bool im_push_news_since(const struct im_slot *is, uint64_t mark, wkim_slice *out);
void im_push_news_forget(struct im_slot *is); /* rows have changed in another way */

int im_push_register_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_push_unregister_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
