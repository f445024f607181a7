/* Runs an HTTP request on other nodes.
 *
 * Request: u8 enum wk_http_side, str client address, str HTTP head, body.  Answer: u16 status, body
 * (JSON). */
#ifndef WK_HTTP_MANAGER_RELAY_H
#define WK_HTTP_MANAGER_RELAY_H

#include <stdbool.h>

#include "http/api/cluster.h"
#include "node/peers/relay.h"

/* Must answer the request.  nodes: [{node_id, status, body}], borrowed.  r->cluster is set. */
typedef void (*wk_relay_merge)(struct wk_req *r, json_t *nodes);

/* Call these two before the body is decoded; they use r->state. */
/* Answers with that node's answer.  False: it is this node, and nothing was done. */
bool wk_relay_to(struct wk_req *r, uint64_t node_id);
/* Runs the request on every member, this one included, under `path` (NULL: its own). */
void wk_relay_gather(struct wk_req *r, const char *path, wk_relay_merge merge);
/* The same under its own path, but `merge` may pass wk_relay_again to wk_req_after in place of an
 * answer.  It then runs again, with answers that were asked for after the last complete round. */
void wk_relay_poll(struct wk_req *r, wk_relay_merge merge, void *user);
void wk_relay_again(struct wk_req *r);
void *wk_relay_user(const struct wk_req *r);
/* Handles the parameter on_node.  False: the request is for this node. */
bool wk_relay_by_query(struct wk_req *r);
/* The ids of those in `nodes` whose status is not 200; owned. */
json_t *wk_relay_unreachable(const json_t *nodes);

/* relayed.c: the receiving side. */
int wk_relayed_arrive(void *http, wkim_slice request, struct wk_relayed *handle);
/* The same for wkim_node_health, which runs GET /cluster/health and gets the bare body.
 * handle NULL: the monitor only wants the reports collected. */
int wk_relayed_verdict(void *http, wkim_slice request, struct wk_relayed *handle);
/* Sends the answer of a request with r->relayed.  body NULL: it ends without one. */
void wk_relayed_answer(struct wk_req *r, int status, const struct wk_jsonbuf *body);

#endif
