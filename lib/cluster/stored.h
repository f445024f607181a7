/* What the stored rows of a slot say about its members. */
#ifndef WK_CLUSTER_STORED_H
#define WK_CLUSTER_STORED_H
#include "store/store.h"

struct wk_raft_conf;

/* WKIM_ENOTFOUND: the slot has no such row. */
int wk_stored_members(struct wk_store *store, uint32_t slot, struct wk_raft_conf *out);
/* Whether the rows name no second member of the slot.  It is false if they cannot be read. */
bool wk_stored_slot_is_alone(struct wk_store *store, uint32_t slot);
#endif
