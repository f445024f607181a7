/* wkim_message_sync with a view, or with more than the messages. */
#ifndef WK_NODE_API_VIEW_H
#define WK_NODE_API_VIEW_H
#include "node/reply.h"

/* Whether the range uses any of that. */
bool wk_api_is_view(const wkim_message_range *r);
int wk_api_view(wkim_node *n, const wkim_message_range *r, wkim_queue *q, uint64_t tag);
/* Makes the reply of an answer in the form of IM_MESSAGE_VIEW. */
void wk_api_fill_view(struct wk_api_call *a, struct wkim_reply *r);

/* update.c: makes the reply's wkim_updates of rows of enum im_update_item. */
int wk_api_fill_updates(struct wkim_reply *r, struct wk_cursor rows);
#endif
