/* The time as the log knows it.  Commands that remove messages or end streams carry no time, so
 * from feature level 3 the leader proposes IM_LOG_TIME in front of them.  Until the first one, they
 * are applied as in release 0.2.0, without a revision.  @shard of the slot */
#ifndef WK_IM_LOG_TIME_H
#define WK_IM_LOG_TIME_H
#include "im/internal.h"

/* Call it just before `op` is proposed.  It does nothing unless that has the bit IM_TIMED. */
void im_log_time_propose(struct im_slot *is, uint16_t op);
int im_log_time_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_log_time(struct im_slot *is, uint64_t *now_ms); /* in apply; 0: there was none yet */
#endif
