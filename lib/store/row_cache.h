/* The results of recent gets, including "not found", for the columns of metadata and queues.
 * All calls except new and free may run on any thread at once. */
#ifndef WK_STORE_ROW_CACHE_H
#define WK_STORE_ROW_CACHE_H
#include "store/backend.h"

#define WK_ROW_CACHE_SHARE 32      /* a node's cache takes this part of cache_bytes */
#define WK_ROW_CACHE_ROW_BYTES 512 /* a row with a longer key and value is not kept */

/* The cache never uses more than `bytes`, or about 1 KiB if that is more.  NULL: out of memory. */
struct wk_row_cache *wk_row_cache_new(uint64_t bytes);
void wk_row_cache_free(struct wk_row_cache *cache);
/* Adds its memory to cache_bytes, and the gets that it has answered to rows_read. */
void wk_row_cache_add_stats(const struct wk_row_cache *cache, struct wk_store_stats *to);

/* The get and the write of the store's back end, through s->row_cache. */
int wk_row_cache_get(struct wk_store *s, enum wk_column c, wkim_slice key, wk_backend_value fn,
                     void *arg);
int wk_row_cache_write(struct wk_store *s, void *batch, wkim_slice ops, struct wkim_error *err);
/* A get from the cache alone.  True: *rc is its result. */
bool wk_row_cache_find(struct wk_row_cache *cache, enum wk_column c, wkim_slice key,
                       wk_backend_value fn, void *arg, int *rc);

/* Between these calls the cache is empty, so any row may change without a write. */
void wk_row_cache_suspend(struct wk_row_cache *cache);
void wk_row_cache_resume(struct wk_row_cache *cache);
#endif
