/* Reads on a thread that must not wait.  Between begin and end, every get and scan of this thread
 * is served from the memtables and the block cache, within a budget.  One that needs more fails
 * with WKIM_EAGAIN, and so do all after it.  Unlike a probe's, the rows are current. */
#ifndef WK_STORE_SMALL_READ_H
#define WK_STORE_SMALL_READ_H
#include "store/backend.h"

/* The budget is in bytes, and finding a row counts as some.  1 KiB takes about a microsecond.
 * False: the store has no cache, and nothing has begun. */
bool wk_small_read_begin(const struct wk_store *s, size_t budget);
/* Adds what was used of the budget to *spent.  False: a read has failed, so discard the result. */
bool wk_small_read_end(size_t *spent);
bool wk_small_read_is_on(void);
int wk_small_read_charge(size_t bytes); /* WKIM_OK or WKIM_EAGAIN */

/* For the back end. */
int wk_small_read_fail(void); /* returns WKIM_EAGAIN */
int wk_small_read_get(const struct wk_store *cached, enum wk_column c, wkim_slice key,
                      wk_backend_value fn, void *arg);
int wk_small_read_scan(const struct wk_store *cached, enum wk_column c, const struct wk_range *r,
                       wk_backend_each fn, void *arg);
#endif
