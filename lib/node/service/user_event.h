/* What /message/event needs beside wkim/event.h. */
#ifndef WK_NODE_SERVICE_USER_EVENT_H
#define WK_NODE_SERVICE_USER_EVENT_H
#include <wkim/event.h>

/* wkim_event_put in the name of `actor`, unless that is empty.  With a text_offset that is not
 * negative, a delta gets WKIM_ECONFLICT unless the lane's text has so many bytes.  Without one,
 * append_only checks a whole text, and means nothing in any other event. */
int wk_event_put_as(wkim_node *n, const wkim_event *e, wkim_slice actor, int64_t text_offset,
                    wkim_queue *q, uint64_t tag);
/* Sends an encoded IM_EVENT that has an actor, once it has passed the user's checks. */
int wk_user_event_send(wkim_node *n, wkim_slice request, wkim_queue *q, uint64_t tag);
/* Puts the cause that the slot has named for a refusal into the reply's text. */
struct wk_api_call;
void wk_event_fill_cause(const struct wk_api_call *a, wkim_reply *r);
#endif
