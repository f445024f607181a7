/* What a node checks about a user's message before moderation, whether it came from a client or
 * from an enforced send.  The channel_id of a record is the sender's name for the channel. */
#ifndef WK_NODE_SEND_SEND_RULES_H
#define WK_NODE_SEND_SEND_RULES_H
#include "im/refusal.h"
#include "node/node.h"

/* The channel's name, the payload's size and im_client_may.  @shard */
enum im_refusal wk_send_rules(const struct wk_node_shard *ns, const struct wk_record *r);
/* A bit for each stage (stages.h) that checks the message. */
uint32_t wk_send_stages(const struct wkim_node *n, const struct wk_record *r);
/* WKIM_FLAG_KEEP_UNREAD if the send must not mark its chat as read, and otherwise 0.  `flags` are
 * those of a back-end's send, or of a client's frame. */
uint8_t wk_send_read_flag(uint8_t flags, wkim_slice topic);

/* The rest is for quotas with shed_first. */
enum im_refusal wk_visitor_check(struct wkim_node *n, const struct wk_quota *q,
                                 const struct wk_record *r);
uint64_t wk_visitor_cost_us(const struct wk_quota *q, uint64_t bytes);
/* Charges the node's rate limit, and that of r's receiver unless r is NULL.  False: it does not
 * fit.  *rest_us is how long the sender should pause. */
bool wk_visitor_charge(struct wkim_node *n, const struct wk_quota *q, const struct wk_record *r,
                       size_t bytes, uint64_t *rest_us);
#endif
