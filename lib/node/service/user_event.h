/* What /message/event needs beside wkim/event.h. */
#ifndef WK_NODE_SERVICE_USER_EVENT_H
#define WK_NODE_SERVICE_USER_EVENT_H
#include <wkim/event.h>

struct wk_event_options {
    wkim_slice actor; /* It is posted in this user's name, unless that is empty. */
    /* Unless it is negative, a delta gets WKIM_ECONFLICT if the lane's text has another length.
     * Without it, append_only checks a whole text, and means nothing in any other event. */
    int64_t text_offset;
    wkim_slice routing; /* Whom a stream.finish wakes (proto/routing.h).  It may be empty. */
    uint64_t attempt;   /* An event with a higher one shuts this writer out.  0 never is. */
};
int wk_event_put_as(wkim_node *n, const wkim_event *e, struct wk_event_options options,
                    wkim_queue *q, uint64_t tag);
/* Sends an encoded IM_EVENT that has an actor, once it has passed the user's checks. */
int wk_user_event_send(wkim_node *n, wkim_slice request, wkim_queue *q, uint64_t tag);
/* Puts the cause that the slot has named for a refusal into the reply's text. */
struct wk_api_call;
void wk_event_fill_cause(const struct wk_api_call *a, wkim_reply *r);
#endif
