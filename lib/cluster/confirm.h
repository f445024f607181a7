/* Confirming a leadership while a read is still at work (confirm.c). */
#ifndef WK_CLUSTER_CONFIRM_H
#define WK_CLUSTER_CONFIRM_H
#include "cluster/cluster.h"

/* The handler has read its own slot, and now waits for others.  The confirmation that
 * wk_call_finish would start begins here instead.  After another read of the slot, call it again.
 * @shard of the slot */
void wk_call_confirm_early(struct wk_call *c);
#endif
