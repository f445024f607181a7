/* Selects the devices of msg.push for a webhook machine.  @shard of the machine */
#ifndef WK_NODE_NOTIFY_HOOK_PUSH_H
#define WK_NODE_NOTIFY_HOOK_PUSH_H
#include "node/hook_rows.h"

int wk_node_push_init(struct wk_node_hook_machine *h);
void wk_node_push_fini(struct wk_node_hook_machine *h);
/* `receivers` of wk_webhook_ops; user is the machine. */
int wk_node_push_select(void *user, uint32_t slot, uint32_t epoch, uint64_t id, wkim_slice row,
                        uint64_t *members);
/* Starts waiting selections.  Call it when the machine may have freed memory. */
void wk_node_push_pump(struct wk_node_hook_machine *h);
/* As wk_node_hook_refresh: a request that has waited keeps only the devices that still qualify. */
void wk_node_push_refresh(struct wk_node_hook_machine *h, struct wk_webhook_request *r,
                          void (*then)(struct wk_webhook_request *r, bool send));
#endif
