/* What device.c shares with the older calls of user.c. */
#ifndef WK_NODE_API_DEVICE_H
#define WK_NODE_API_DEVICE_H
#include "node/node.h"

int wk_api_check_token(const wkim_node *n, wkim_slice uid, wkim_slice token);
/* Signs out a whole flag.  farewell is an im_farewell, or empty. */
int wk_api_quit(wkim_node *n, enum im_op op, wkim_slice uid, int device_flag, wkim_slice farewell,
                wkim_queue *q, uint64_t tag);
/* Writes the released fields of IM_CONN_KICK. */
void wk_api_put_conn_kick(struct wk_buf *in, wkim_slice uid, uint64_t conn_id, uint64_t node_id,
                          bool silent, bool banned);
#endif
