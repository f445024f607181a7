/* The command message that follows an edit or recall, for SDKs that get no hints. */
#ifndef WK_NODE_API_NOTIFY_CMD_H
#define WK_NODE_API_NOTIFY_CMD_H
#include "node/reply.h"

/* Appends the text with which the call must be prepared. */
void wk_notify_cmd_target(struct wk_buf *text, uint8_t channel_type, wkim_slice channel_id,
                          wkim_slice login_uid);
/* As call.done of an IM_EDIT or IM_REVOKE: the reply waits until the command is stored. */
void wk_notify_cmd_done(struct wk_call *c);
#endif
