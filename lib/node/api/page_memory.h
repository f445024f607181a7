/* For calls that collect a page from one slot after the other. */
#ifndef WK_NODE_API_PAGE_MEMORY_H
#define WK_NODE_API_PAGE_MEMORY_H
#include "node/node.h"

/* Counts the page so far against the queue's read memory, if it has one.  WKIM_EBUSY: it does not
 * fit.  End with 0 bytes. */
static inline int wk_page_memory_hold(const struct wkim_queue *q, size_t *held, size_t bytes)
{
    struct wk_read_memory *memory = wk_queue_memory(q);

    if (!memory)
        return WKIM_OK;
    if (!wk_read_memory_fits(memory, WK_CLASS_BACKEND, *held, bytes))
        return WKIM_EBUSY;
    wk_read_memory_set(memory, held, bytes);
    return WKIM_OK;
}
#endif
