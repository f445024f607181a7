/* Nodes that may have clients of a slot.  @shard of the slot, on its leader */
#ifndef WK_IM_HOLDER_HOLDER_H
#define WK_IM_HOLDER_HOLDER_H
#include "im/internal.h"

#define IM_HOLDER_LOOK_MS 250

/* holder.c */
/* A login of any node: once the node has its row, im_login_admit decides. */
enum wk_call_result im_login_handle(struct im_slot *is, struct wk_call *c);
int im_holder_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_holder_applied(struct im_slot *is, const struct im_command *cmd);
void im_holders_read(struct im_slot *is); /* sets holders_known */
void im_holders_forget(struct im_slot *is);
/* What follows is in the log, or will be tried again. */
void im_holder_propose(struct im_slot *is, uint16_t node, enum im_holder_change what);
/* gather.c */
enum wk_call_result im_missed_handle(struct im_slot *is, struct wk_call *c);
void im_holders_lead(struct im_slot *is);
void im_holders_unlead(struct im_slot *is);
#endif
