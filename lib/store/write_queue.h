/* A back end in front of another one that queues commits and writes them in bulk on its own thread.
 * A commit is visible at once: a read first writes the queue if it may hold one of its rows. */
#ifndef WK_STORE_WRITE_QUEUE_H
#define WK_STORE_WRITE_QUEUE_H
#include "store/backend.h"

#define WK_WRITE_QUEUE_WAKE_BYTES 65536u  /* the thread starts to write at this size */
#define WK_WRITE_QUEUE_BYTES_MAX 2097152u /* beyond it, the committing thread writes */

/* Puts the queue in front of the store's back end, before any transaction exists.  On failure the
 * store is unchanged. */
int wk_write_queue_attach(struct wk_store *s, struct wkim_error *err);
#endif
