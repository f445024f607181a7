/* The JSON request and response of the msg.before_send webhook. */
#ifndef WK_OUTBOUND_BEFORE_SEND_BODY_H
#define WK_OUTBOUND_BEFORE_SEND_BODY_H

#include <wkim/admit.h>

#include "base/buf.h"

/* Appends the request for a message.  Check out->oom afterwards. */
void wk_before_send_request(struct wk_buf *out, const wkim_offer *message);
/* Answers the offer as the response says, which takes it, and returns NULL.  Otherwise returns what
 * is wrong with the response, as a static string, and the caller keeps the offer. */
const char *wk_before_send_apply(wkim_reply *offer, wkim_slice response);

#endif
