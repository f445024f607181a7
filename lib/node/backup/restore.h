/* The calls of an online restore to the slots, from an embedded or a remote node. */
#ifndef WK_NODE_BACKUP_RESTORE_H
#define WK_NODE_BACKUP_RESTORE_H
#include <wkim/node.h>
#include "base/buf.h"

#define WK_RESTORE_WINDOW 16

/* op: IM_RESTORE_GET to IM_RESTORE_ROWS.  The answer is in wkim_reply_json. */
int wk_restore_call(wkim_node *n, uint32_t slot, uint16_t op, wkim_slice request, wkim_queue *q,
                    uint64_t tag);
bool wk_node_is_restoring(const wkim_node *n); /* any thread */
bool wk_node_is_rehearsal(const wkim_node *n); /* likewise */

/* Calls under way, each repeated while its slot is busy or has no leader. */
struct wk_restore_window {
    wkim_node *node;
    wkim_queue *queue;
    wkim_error failure;   /* the first; nothing is sent after it */
    struct wk_buf answer; /* the latest */
    uint32_t pending;
    struct wk_restore_pending {
        struct wk_buf request;
        uint64_t until_ms, retry_ms;
        uint32_t slot;
        uint16_t op; /* 0: free */
    } calls[WK_RESTORE_WINDOW];
};
/* Both return the first failure, and set the thread's error. */
int wk_restore_send(struct wk_restore_window *w, uint32_t slot, uint16_t op,
                    struct wk_buf *request_take);
int wk_restore_drain(struct wk_restore_window *w);
void wk_restore_window_fini(struct wk_restore_window *w);
#endif
