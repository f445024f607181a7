/* The events with which a client subscribes to hints about changed messages. */
#ifndef WK_PROTO_HINTS_H
#define WK_PROTO_HINTS_H
#include "proto/shown.h"

#define WK_HINTS_ENABLE "message_updates.enable"
#define WK_HINTS_READY "message_updates.ready"
#define WK_HINTS_CHANGES "messages_changed"
/* The id of a hint whose change WK_HINTS_CHANGES carries too.  A room's is seen only inside the
 * cluster. */
#define WK_HINT_CARRIED "carried"
/* With a sequence number behind it, the id of a conversation_updated whose only change is that the
 * read position has advanced to there. */
#define WK_HINT_READ "read:"
/* Inside the cluster, the ids of a WK_HINTS_CHANGES that comes in two forms. */
#define WK_CHANGES_FOR_USERS "users"
#define WK_CHANGES_FOR_VISITORS "visitors"

enum wk_hints_wanted { WK_HINTS_OFF, WK_HINTS_PLAIN, WK_HINTS_WITH_CHANGES };
/* A flag beside these: the connection wants the ids that begin with WK_HINT_READ. */
#define WK_HINTS_POSITIONS 0x80
/* Another flag: the connection asks whether it may send requests (requests.h). */
#define WK_HINTS_REQUESTS 0x40

/* True if `e` is a valid WK_HINTS_ENABLE event; only then is *wanted set. */
bool wk_hints_parse(const struct wk_event *e, uint8_t *wanted);
/* Whether the event is the form for the other class of viewer. */
bool wk_hints_exclude(const struct wk_event *e, bool visitor);
/* Whether a connection gets the event.  If so, it has the id with which it is sent. */
bool wk_hints_admit(struct wk_event *e, uint8_t wanted, const struct wk_shown *shown);
/* Whether it is a hint or a page with a target (shown.h) as its id. */
bool wk_hints_target(const struct wk_event *e, struct wk_target *out);
#endif
