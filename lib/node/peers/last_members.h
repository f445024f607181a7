/* The members that this node's cluster had when the node last ran.  See last_members.c. */
#ifndef WK_NODE_PEERS_LAST_MEMBERS_H
#define WK_NODE_PEERS_LAST_MEMBERS_H
#include "config/data_folder.h"
#include "link/link.h"
#include "members/members.h"
#include "node/node.h"

/* What an empty node remembers.  Only the atomics change after wk_last_members_open. */
struct wk_last_members {
    uint16_t id; /* this node's; 0: it has data, or remembers nothing that applies */
    bool joins;  /* it had not founded the cluster alone */
    uint32_t n;
    uint16_t ids[WK_MEMBERS_NODES_MAX]; /* the members that stored data, perhaps with this node */
    char addresses[WK_MEMBERS_NODES_MAX][WK_LINK_NAME_BYTES];
    char *folder; /* of the file; NULL: the node keeps none */
    _Atomic bool joined, saving;
};

/* Sets n->last_members.  Call when the storage is open.  A damaged file is logged and ignored. */
int wk_last_members_open(struct wkim_node *n, struct wkim_error *err);
void wk_last_members_free(struct wkim_node *n); /* before n->control is freed */
/* Once the node is a member: updates the file from the metadata, in the background.  Any thread */
void wk_last_members_save(struct wkim_node *n);
/* Where this node looks for one that cluster.initNodes does not name; else NULL. */
const char *wk_last_members_address(const struct wkim_node *n, uint16_t id);
#endif
