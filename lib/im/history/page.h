/* The parts of a page of history, which the views share (history.c). */
#ifndef WK_IM_HISTORY_PAGE_H
#define WK_IM_HISTORY_PAGE_H
#include "im/history_requests.h"
#include "im/internal.h"

#define IM_PAGE_QUICK 1000 /* messages; a longer page is a slow job */
/* A page of the plain history, as the answer of c.  Reader thread */
int im_history_page(struct im_slot *is, struct wk_call *c, const struct im_range *r);
/* Returns how many bytes the messages of a page may take, for a reader that builds the page itself.
 * It also prepares c for im_history_page_events, so call it first. */
size_t im_history_page_room(struct wk_call *c, const struct im_range *r);
/* Adds the events of its streams: those in the store, and then, on the shard, those in memory. */
int im_history_page_events(struct im_slot *is, struct wk_call *c, wkim_slice reader, bool memory);
/* For records that were collected newest first: an answer is ascending. */
int im_history_reverse(struct wk_buf *b);
#endif
