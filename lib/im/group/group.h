/* Groups that their members manage; see the README.  @shard of the slot */
#ifndef WK_IM_GROUP_GROUP_H
#define WK_IM_GROUP_GROUP_H
#include "im/internal.h"

/* A row of IM_TABLE_GROUP_REQUEST: the digest of a CREATE, and the id of the group that it made. */
#define IM_GROUP_MADE_FIELDS(X) X(u64, content) X(bytes, id)
IM_REQUEST(im_group_made, IM_GROUP_MADE_FIELDS)

/* admit.c */
enum wk_call_result im_group_handle(struct im_slot *is, struct wk_call *c);
/* heir.c: IM_LIST_CHANGE */
enum wk_call_result im_group_list_handle(struct im_slot *is, struct wk_call *c);
/* agents.c */
enum wk_call_result im_agents_change_handle(struct im_slot *is, struct wk_call *c);
int im_agents_change_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_agents_page_handle(struct im_slot *is, struct wk_call *c);
/* apply.c */
int im_group_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_group_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* IM_LIST_CHANGE, and what it means for the roles. */
int im_group_list_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* notify.c */
bool im_group_applied(struct im_slot *is, const struct im_command *cmd);
/* read.c */
enum wk_call_result im_group_get_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_group_joining_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_group_preview_handle(struct im_slot *is, struct wk_call *c);
/* query.c: IM_GROUP_MUTES, IM_LIVE_STATE and IM_LIVE_SENDERS */
enum wk_call_result im_group_query_handle(struct im_slot *is, struct wk_call *c);
#endif
