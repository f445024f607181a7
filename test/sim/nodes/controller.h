/* With --recover 2, nodes run the real lib/control, and introduce themselves before each link. */
#ifndef NODES_CONTROLLER_H
#define NODES_CONTROLLER_H
#include "control/internal.h"
#include "node.h"

/* Makes n->controller, and gives its machine to the options.  WKIM_OK, or why the disk fails. */
int controller_new(struct node *n, struct wk_cluster_options *o);
/* For wk_sim_net_options: what the hellos decide (lib/node/links.c). */
bool controller_admits(void *world, uint16_t a, uint16_t b);
/* Sends the command through this node, and does not wait for the answer. */
void controller_change(struct node *n, const struct wk_members_command *command);

bool controller_is_member(const struct node *n); /* it is up, and its data counts */
bool controller_serves_all(const struct node *n);
/* All nodes are members, and every slot has all its replicas, which are whole and current. */
bool controller_is_settled(struct world *w);
void controller_trace(const struct world *w); /* the members of every replica, after a failure */
#endif
