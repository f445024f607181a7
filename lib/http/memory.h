/* Memory of one request: zeroed, freed all at once, and bounded over all requests. */
#ifndef WK_HTTP_MEMORY_H
#define WK_HTTP_MEMORY_H

#include "http/request.h"

/* Counts bytes against limits.maxHttpMemory.  0: fewer than `spare` bytes would be left. */
int wk_http_memory_charge(struct wk_http *h, size_t cap, size_t spare);
/* The same for a request, which may exceed the limit while the others hold little. */
int wk_req_memory_charge(struct wk_req *r, size_t cap, size_t spare);
/* Frees all memory that wk_req_alloc gave to r. */
void wk_req_free_memory(struct wk_req *r);
/* Frees the memory that a thread keeps for its next requests.  Call when the thread ends. */
void wk_req_free_spare(struct wk_http_thread *t);

/* Grows the room of a body to cap bytes.  0: no memory.
 *
 * * A body that came `whole` is kept on the heap.  One that is still coming is mapped from the
 * system and given back to it: after a flood of unfinished bodies the heap would keep that memory,
 * because the free parts lie between blocks in use. */
int wk_bytes_grow(struct wk_bytes *b, size_t cap, int whole);
void wk_bytes_free(struct wk_bytes *b);

#endif
