/* Erasing users.  Every service has an eraser; that of the node which leads slot 0 does the work.
 */
#ifndef WK_NODE_ERASER_H
#define WK_NODE_ERASER_H
#include <wkim/node.h>

struct wk_eraser;

struct wk_erasure_progress {
    uint64_t started_ms, finished_ms; /* finished_ms 0: it is running */
    uint64_t messages, memberships;
    uint32_t slots_done, slots_total;
};

struct wk_eraser *wk_eraser_new(wkim_node *n); /* NULL: no memory */
void wk_eraser_free(struct wk_eraser *e);      /* before the node stops; NULL is allowed */

/* Answers once the task is stored.  Any thread, as are the next two. */
int wk_erasure_start(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
/* The reply has WKIM_ENOTFOUND if the user was never erased. */
int wk_erasure_get(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag);
int wk_erasure_read(const wkim_node *n, const wkim_reply *reply, struct wk_erasure_progress *out);
#endif
