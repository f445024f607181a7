/* What the SDKs make of a payload's `type`: 99 is a command, 1000 to 2000 a system notice. */
#ifndef WK_PROTO_CONTENT_H
#define WK_PROTO_CONTENT_H
#include "proto/record.h"

/* False only if no SDK can read the payload as a command or a notice.  Takes linear time, and
 * allocates nothing. */
bool wk_content_may_be_system(wkim_slice payload);
/* Whether the payload is the command `typing`, and names no other sender or channel than those of
 * r.  r->channel_id is the sender's name for the channel. */
bool wk_content_is_typing(const struct wk_record *r);
#endif
