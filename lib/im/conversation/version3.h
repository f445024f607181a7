/* What a request about conversations gains when it comes from a back-end of WuKongIM 3.  It follows
 * the request's fields, where 0.10.0 ignores it and answers by its own rules. */
#ifndef WK_IM_CONVERSATION_VERSION3_H
#define WK_IM_CONVERSATION_VERSION3_H
#include "base/buf.h"
#include "base/cursor.h"

/* A page of IM_CONV_LIST that is ordered by activation has a time in its position.  That follows
 * the request, and the key in the answer. */
static inline void im_conv_activation_put(struct wk_buf *out, uint64_t ms)
{
    wk_buf_u64(out, ms);
}

static inline bool im_conv_activation_take(struct wk_cursor *c, uint64_t *ms)
{
    const bool has_it = wk_cursor_left(c) == sizeof(*ms);

    *ms = has_it ? wk_cursor_u64(c) : 0;
    return has_it;
}

/* After an IM_CONV_MOVE that clears or sets the unread count: it only moves the read position
 * forward, and activates the conversation. */
static inline void im_conv_forward_put(struct wk_buf *out)
{
    wk_buf_u8(out, true);
}
#endif
