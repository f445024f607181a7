/* Erasing users.  Every node has an eraser; that of the node which leads slot 0 does the work. */
#ifndef WK_NODE_REMOVAL_ERASER_H
#define WK_NODE_REMOVAL_ERASER_H
#include <wkim/node.h>

int wk_eraser_add(wkim_node *n); /* Adds the job.  WKIM_OK or WKIM_ENOMEM */

/* wkim_user_erase, recorded in the audit log with this actor and address.  A NULL actor records
 * nothing: the caller has its own entry. */
int wk_eraser_start(wkim_node *n, wkim_slice uid, const char *actor, const char *address,
                    wkim_queue *q, uint64_t tag);
/* Whether this node's replica says that a restore waits for erasures.  Any thread. */
bool wk_eraser_is_awaited(const wkim_node *n);
#endif
