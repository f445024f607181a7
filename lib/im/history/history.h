/* What became of messages: reading them, deleting them, limits.  @shard of the slot. */
#ifndef WK_IM_HISTORY_HISTORY_H
#define WK_IM_HISTORY_HISTORY_H
#include "im/internal.h"
#include "im/history_requests.h"

/* history.c */
enum wk_call_result im_history_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_summaries_handle(struct im_slot *is, struct wk_call *c); /* summaries.c */
enum wk_call_result im_trace_handle(struct im_slot *is, struct wk_call *c); /* trace.c */
enum wk_call_result im_recall_handle(struct im *im, struct wk_call *c);      /* recall.c */
/* purge.c */
/* Disbands a channel and removes its members, but keeps its messages. */
int im_channel_dissolve(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                        struct im_channel *ch, uint64_t now_ms);
/* Removes its settings, roles and profile. */
int im_channel_forget_group(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch);
int im_channel_delete_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* recreate.c */
enum wk_call_result im_channel_set_handle(struct im_slot *is, struct wk_call *c);
/* keeper.c: the leader's work on histories in the background */
int im_keep_new(struct im *im); /* a keeper per shard */
void im_keep_free(struct im *im);
void im_keep_lead(struct im_slot *is);
void im_keep_close(struct im_slot *is);
void im_keep_wake(struct im_slot *is); /* rows wait to be erased */
bool im_trim_applied(struct im_slot *is, const struct im_command *cmd);
bool im_removal_applied(struct im_slot *is, const struct im_command *cmd);
bool im_drop_applied(struct im_slot *is, const struct im_command *cmd);
/* retention.c */
#define IM_ERASE_MAX 10000u /* numbers of one piece */
/* Raises the floor; the rows below leave the store later. */
void im_history_trim(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                     uint64_t through);
/* Of IM_TRIM and IM_LIMITS_SET: the channel can exist. */
enum wk_call_result im_retention_handle(struct im_slot *is, struct wk_call *c);
int im_trim_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_erase_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_drop_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_drop_purge_events(struct im_slot *is, const struct im_command *cmd); /* as an applied() */
int im_over_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_events_purge_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_limits_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
enum wk_call_result im_limits_get_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_delete_handle(struct im_slot *is, struct wk_call *c);
/* What holds for a channel: its own limits before the node's. */
struct wk_keep im_limits_of(const struct wk_keep *general, const struct wk_keep *own);
/* The part of IM_DROP that comes from the record: size, client_msg_no if it may have
 * events. */
void im_drop_encode(const struct im *im, struct wk_buf *out, const struct wk_record *r,
                    size_t bytes);
/* idle.c */
enum wk_call_result im_idle_handle(struct im_slot *is, struct wk_call *c);
int im_sleep_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
