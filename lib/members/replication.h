/* How many replicas the groups should have, and how many failures they survive.  Pure. */
#ifndef WK_MEMBERS_REPLICATION_H
#define WK_MEMBERS_REPLICATION_H
#include "members/members.h"

/* Replicas of each slot if `members` nodes can hold them.  An even number above two is rounded
 * down, because it survives no more failures than one fewer. */
uint32_t wk_members_slot_size(uint32_t replicas, uint32_t members);

/* Whether the node is meant to hold replicas, now or once it has joined. */
bool wk_members_stores(const struct wk_members_node *n);

struct wk_members_replication {
    uint32_t nodes;    /* that store replicas */
    uint32_t zones;    /* distinct ones among these nodes */
    uint32_t per_slot; /* the replica count, limited by the number of nodes */
    uint32_t pending;  /* replicas that the planner has yet to add or remove */
};
struct wk_members_replication wk_members_replication(const struct wk_members *m);

/* How many more nodes, or whole zones, can fail at once in the worst case. */
struct wk_tolerance {
    uint8_t nodes, zones;
};
#define WK_TOLERANCE_MAX 7 /* each number travels in three bits */
#define WK_TOLERANCE_UNLIMITED ((struct wk_tolerance){ WK_TOLERANCE_MAX, WK_TOLERANCE_MAX })

static inline struct wk_tolerance wk_tolerance_min(struct wk_tolerance a, struct wk_tolerance b)
{
    return (struct wk_tolerance){ a.nodes < b.nodes ? a.nodes : b.nodes,
                                  a.zones < b.zones ? a.zones : b.zones };
}

/* Of a group with these voters.  `up` tells by node id who can vote now.  A node without a zone
 * could be in any, so it counts as lost with the first zone. */
struct wk_tolerance wk_members_tolerance(const struct wk_members *m,
                                         const struct wk_raft_conf *conf, const bool *up);
/* The same for a group that has the voters that the metadata assigns to it. */
struct wk_tolerance wk_members_place_tolerance(const struct wk_members *m,
                                               const struct wk_members_place *p, const bool *up);
#endif
