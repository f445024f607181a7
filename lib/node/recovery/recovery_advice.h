/* What `status` says about `wkim-server recover`.  Any thread. */
#ifndef WK_NODE_RECOVERY_RECOVERY_ADVICE_H
#define WK_NODE_RECOVERY_RECOVERY_ADVICE_H
#include <wkim/node.h>

#include "base/buf.h"

/* Appends the entry of `waits` that names the command which would end an outage, if there is one.
 * Its JSON follows `comma`. */
void wk_node_recovery_wait(wkim_node *n, const char *comma, struct wk_buf *out);
#endif
