/* The last message of a conversation, shortened for a list.  Any thread */
#ifndef WK_HTTP_PREVIEW_H
#define WK_HTTP_PREVIEW_H

#include "base/buf.h"

#include <wkim/message.h>

#define WK_PREVIEW_BYTES_MIN 1024 /* leaves a streamed answer room for its state */

struct wk_preview {
    wkim_message message; /* borrows from the original, and from the two buffers */
    bool truncated;
    struct wk_buf payload, events;
};

/* Copies the message so that its payload, its events and its client_msg_no each have at most `max`
 * bytes.  A max of 0 keeps it whole.  Returns WKIM_OK or WKIM_ENOMEM; call fini in either case. */
int wk_preview_init(struct wk_preview *p, const wkim_message *m, size_t max);
void wk_preview_fini(struct wk_preview *p);

#endif
