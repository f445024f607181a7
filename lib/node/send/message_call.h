/* Checks a message of the program or of the node itself, and makes the call that sends it. */
#ifndef WK_NODE_SEND_MESSAGE_CALL_H
#define WK_NODE_SEND_MESSAGE_CALL_H
#include "node/reply.h"

int64_t wk_message_next_id(struct wkim_node *n);
/* Appends the stored id of the temporary channel that carries commands to s->subscribers. */
void wk_message_list_channel(struct wkim_node *n, const wkim_send *s, struct wk_buf *sid);
/* Sets *out on success, and the caller sends it.  Its text is the message id and client_msg_no. */
int wk_message_call(struct wk_api_call **out, struct wkim_node *n, wkim_send s, wkim_queue *q,
                    uint64_t tag);
#endif
