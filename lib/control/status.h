/* A snapshot of the cluster as one node sees it.  wkim_node_cluster is its JSON form. */
#ifndef WK_CONTROL_STATUS_H
#define WK_CONTROL_STATUS_H
#include "members/members.h"

struct wk_status_node {
    const struct wk_members_node *member; /* state, weight, level, zone and addresses */
    uint16_t id;
    bool linked; /* reachable, or this node itself */
    uint32_t replicas, leads;
    char app_version[16]; /* "": unknown */
};

struct wk_status_slot {
    const struct wk_members_place *place;
    uint32_t id;
    uint16_t leader; /* 0: none, or unreachable */
    uint64_t term;
    uint64_t committed, applied; /* of this node's replica; 0 without one */
};

struct wk_status {
    struct wk_members members; /* version, level and replica count */
    uint16_t node, controller;
    uint64_t term;
    char cluster_id[2 * WK_MEMBERS_UUID_BYTES + 1]; /* "": a single node, or not joined yet */
    uint32_t slot_count;
    uint32_t n_nodes, n_slots;    /* both 0 until the node has joined */
    struct wk_status_node *nodes; /* by id, without the removed ones */
    struct wk_status_slot *slots;
};

/* NULL: no such member. */
const struct wk_status_node *wk_status_node(const struct wk_status *s, uint64_t id);
bool wk_status_linked(const struct wk_status *s, uint64_t id);
/* Appends the members of a JSON object. */
void wk_status_json(const struct wk_status *s, struct wk_buf *out);
void wk_status_free(struct wk_status *s); /* NULL allowed */
#endif
