/* Push devices as JSON, for the service around a node. */
#ifndef WK_NODE_NOTIFY_PUSH_JSON_H
#define WK_NODE_NOTIFY_PUSH_JSON_H
#include <wkim/push.h>

#include "base/json.h"
#include "proto/record.h"

/* Appends the answer of wkim_push_devices as an array. */
void wk_push_devices_json(struct wk_buf *out, const wkim_reply *reply);
/* Leaves those `devices` of a msg.push that still qualify.  Blocks; not on a shard. */
int wk_push_recheck(wkim_node *n, const struct wk_record *message, json_t *devices);
#endif
