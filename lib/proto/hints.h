/* The events with which a client subscribes to hints about changed messages. */
#ifndef WK_PROTO_HINTS_H
#define WK_PROTO_HINTS_H
#include "proto/packet.h"

#define WK_HINTS_ENABLE "message_updates.enable"
#define WK_HINTS_READY "message_updates.ready"

/* True if `e` is a valid WK_HINTS_ENABLE event; only then is *enabled set. */
bool wk_hints_parse(const struct wk_event *e, bool *enabled);
/* True if `e` is sent only to connections that enabled hints. */
bool wk_event_is_hint(const struct wk_event *e);
#endif
