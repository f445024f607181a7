/* Whether a node has had the time to reach its peers (contact.c).  Any thread. */
#ifndef WK_NODE_PEERS_CONTACT_H
#define WK_NODE_PEERS_CONTACT_H
#include <wkim/node.h>

#include "members/members.h"

/* For some seconds after its start, a member cannot tell whether the others are there. */
bool wk_node_has_just_started(const wkim_node *n);
/* The node has been ready once, so an election is no part of its start any more. */
bool wk_node_has_served(void *node);
/* In that time: no dial to the member has succeeded or failed yet. */
bool wk_node_is_untried(const wkim_node *n, uint16_t id);
/* In that time: a majority of the group may be there, so it is too early to miss its leader. */
bool wk_node_awaits_election(void *node, const struct wk_members_place *place);
#endif
