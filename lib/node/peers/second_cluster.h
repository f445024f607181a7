/* What a node does when it meets a node of another cluster.  See second_cluster.c. */
#ifndef WK_NODE_PEERS_SECOND_CLUSTER_H
#define WK_NODE_PEERS_SECOND_CLUSTER_H
#include "members/members.h"
#include "members/note.h"
#include "node/node.h"
#include "peer/peer.h"

/* Sets n->second_cluster.  Call before the links start. */
int wk_second_cluster_open(struct wkim_node *n, struct wkim_error *err);
void wk_second_cluster_free(struct wkim_node *n); /* when the readers have stopped */

/* The rest is for any thread.  The first three are events of the links. */
void wk_second_cluster_foreign(void *node, uint16_t id, const struct wk_peer_hello *hello);
bool wk_second_cluster_expects(void *node, uint16_t id, bool *member);
void wk_second_cluster_claimed(void *node, const struct wk_peer_hello *by, bool member);

void wk_second_cluster_members_changed(struct wkim_node *n);
/* SECOND_CLUSTER if this node gives way, else OTHER_CLUSTER.  It names no nodes if none was met. */
struct wk_note wk_second_cluster_note(const struct wkim_node *n, const struct wk_members *m);
/* That note as an element of `waits`. */
void wk_second_cluster_json(struct wk_buf *out, const struct wkim_node *n,
                            const struct wk_members *m, const struct wk_note *note);
/* The operator has chosen this node's cluster.  Unless it `has_met` the other one, that was a
 * choice against silent nodes, and a node that stays alone still gives way to its old cluster. */
void wk_second_cluster_keep(struct wkim_node *n, bool has_met);
/* A member that this node has dialled says that a recovery has given it up.  Any thread */
void wk_second_cluster_given_up(struct wkim_node *n, const struct wk_peer_hello *member);
/* That member, as long as this metadata lacks the recovery; else 0.  Any thread */
uint16_t wk_second_cluster_missed_recovery(const struct wkim_node *n, const struct wk_members *m);
/* Whether this node has missed a recovery.  It must then give up no node, because it cannot tell
 * which of them have survived.  *why advises the operator.  Any thread */
bool wk_second_cluster_lacks_recovery(const struct wkim_node *n, struct wkim_error *why);
#endif
