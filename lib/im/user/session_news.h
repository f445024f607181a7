/* What a command of status.c says beyond its released fields, for user.session.status. */
#ifndef WK_IM_USER_SESSION_NEWS_H
#define WK_IM_USER_SESSION_NEWS_H
#include "im/request.h"

enum im_status_event { IM_STATUS_ONLINE = 1, IM_STATUS_SESSION = 2 };

/* events: enum im_status_event, or-ed.  close: enum im_close.  farewell: the im_farewell of a kick.
 * A command without these bytes is for user.onlinestatus alone. */
#define IM_SESSION_NEWS_FIELDS(X) X(u8, events) X(u8, close) X(str, device_id) X(bytes, farewell)
IM_REQUEST(im_session_news, IM_SESSION_NEWS_FIELDS)

struct im_status_entry {
    uint8_t online, flag;
    uint64_t now_ms, node, conn, device_count, user_count;
    wkim_slice uid;
    struct im_session_news news;
};

/* Appends an item of the webhook's body.  pending.c relies on its first two members. */
void im_session_json(struct wk_buf *out, const struct im_status_entry *e);
#endif
