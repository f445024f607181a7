/* What the rows of a stopped node say about its slots. */
#ifndef WK_CLUSTER_STORED_H
#define WK_CLUSTER_STORED_H
#include "store/store.h"

/* Whether the rows name no second member of the slot.  It is false if they cannot be read. */
bool wk_stored_slot_is_alone(struct wk_store *store, uint32_t slot);
#endif
