/* Erasing users.  Every node has an eraser; that of the node which leads slot 0 does the work. */
#ifndef WK_NODE_REMOVAL_ERASER_H
#define WK_NODE_REMOVAL_ERASER_H
#include <wkim/node.h>

struct wk_eraser;

struct wk_eraser *wk_eraser_new(wkim_node *n); /* NULL: no memory */
/* Starts the eraser's thread if an erasure waits for this node.  The thread ends with that work. */
void wk_eraser_look(void *eraser);
void wk_eraser_stop(struct wk_eraser *e); /* before the node refuses calls; NULL is allowed */
void wk_eraser_free(struct wk_eraser *e); /* once nobody looks any more; NULL is allowed */

/* wkim_user_erase, recorded in the audit log with this actor and address.  A NULL actor records
 * nothing: the caller has its own entry. */
int wk_eraser_start(wkim_node *n, wkim_slice uid, const char *actor, const char *address,
                    wkim_queue *q, uint64_t tag);
/* Whether this node's replica says that a restore waits for erasures.  Any thread. */
bool wk_eraser_is_awaited(const wkim_node *n);
#endif
