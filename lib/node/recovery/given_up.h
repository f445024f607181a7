/* A data directory that a recovery has given up.  See given_up.c. */
#ifndef WK_NODE_RECOVERY_GIVEN_UP_H
#define WK_NODE_RECOVERY_GIVEN_UP_H
#include "node/node.h"

/* Outdates the node if its directory has the mark.  Call before its slots open. */
int wk_given_up_open(struct wkim_node *n, struct wkim_error *err);
/* A recovered member has refused this node.  It waits for the disk, once.  Any thread */
void wk_given_up_mark(struct wkim_node *n);
bool wk_node_is_given_up(const struct wkim_node *n); /* any thread */
/* The part of a data directory's uuid that the mark holds. */
uint64_t wk_given_up_identity(const uint8_t *uuid);
#endif
