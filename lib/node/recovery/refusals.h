/* What a node learns about itself from the members that refuse it (refusals.c).  Any thread */
#ifndef WK_NODE_RECOVERY_REFUSALS_H
#define WK_NODE_RECOVERY_REFUSALS_H
#include "node/node.h"

/* Whether a member of some cluster answers this node, and gives it no link.  `text` then says who,
 * why, and what to do. */
bool wk_node_is_refused(const wkim_node *n, char *text, size_t cap);
/* A member says that this node was removed while it was away. */
bool wk_node_is_told_removed(const wkim_node *n);
/* Its data is that of a member with another id. */
bool wk_node_has_wrong_id(const wkim_node *n);
/* Whether that node runs although it has no link, because one side refuses the other; and why. */
bool wk_node_refuses(void *node, uint16_t id, struct wkim_error *why);
#endif
