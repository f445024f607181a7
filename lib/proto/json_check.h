/* Whether a sender's bytes may stand in a JSON-RPC frame as they are. */
#ifndef WK_PROTO_JSON_CHECK_H
#define WK_PROTO_JSON_CHECK_H
#include "base/buf.h"

/* The text without the white space around it. */
wkim_slice wk_json_trim(wkim_slice text);
/* Whether the text is exactly one JSON object, apart from white space, that every SDK can read as
 * the payload of a frame.  It takes time in proportion to the text. */
bool wk_json_is_payload_object(wkim_slice text);
/* The text of a string in such an object; empty for any other value.  It borrows from the value, or
 * from *copy if the string has escapes.  That replaces the content of *copy, and may set its oom.
 */
wkim_slice wk_json_unquote(struct wk_buf *copy, wkim_slice value);
#endif
