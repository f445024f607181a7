/* What the store of a node that does not run says about its cluster. */
#ifndef WK_CONTROL_OWN_H
#define WK_CONTROL_OWN_H
#include "members/members.h"
#include "store/store.h"

/* In hexadecimal; "": it belongs to none, or that cannot be read. */
void wk_control_stored_cluster(struct wk_store *store, char out[2 * WK_MEMBERS_UUID_BYTES + 1]);
#endif
