/* What the store of a node that does not run says about its cluster. */
#ifndef WK_CONTROL_OWN_H
#define WK_CONTROL_OWN_H
#include "members/members.h"
#include "store/store.h"

/* In hexadecimal; "": it belongs to none, or that cannot be read. */
void wk_control_stored_cluster(struct wk_store *store, char out[2 * WK_MEMBERS_UUID_BYTES + 1]);
/* Whether the node has neither belonged to a cluster nor stored a slot. */
int wk_control_is_empty(struct wk_store *store, bool *out, struct wkim_error *err);
/* After a repair, which may have lost the record of the latest starts: peers that remember them
 * would take the data for a restored copy. */
int wk_control_forget_starts(struct wk_store *store, struct wk_txn *t);
#endif
