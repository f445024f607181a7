/* The stored mark of a replica that is known to lack rows (lossy.c). */
#ifndef WK_CLUSTER_LOSSY_H
#define WK_CLUSTER_LOSSY_H
#include "raft/raft.h"
#include "store/store.h"

struct wk_loss; /* store/loss.h */

#define WK_LOSSY_NODES_MAX 15 /* a report has four bits for the number */

struct wk_lossy {
    bool is;
    bool lost_log; /* it may also have forgotten entries that it acknowledged */
    uint8_t n_nodes;
    uint16_t nodes[WK_LOSSY_NODES_MAX]; /* whose rows it has merged into its own */
};

/* Without a mark, the result is WKIM_OK and out->is is false. */
int wk_lossy_get(struct wk_store *store, uint32_t slot, struct wk_lossy *out);
void wk_lossy_put(struct wk_txn *t, uint32_t slot, const struct wk_lossy *mark); /* or deletes it */
bool wk_lossy_is(struct wk_store *store, uint32_t slot); /* false if it cannot be read */
bool wk_lossy_has(const struct wk_lossy *mark, uint16_t node);
void wk_lossy_add(struct wk_lossy *mark, uint16_t node);
/* Takes in the nodes of another replica's mark, if this row of a wk_part is one. */
void wk_lossy_add_row(struct wk_lossy *mark, wkim_slice key, wkim_slice value);

/* Where the replica has lost rows.  Deleting the mark deletes this too. */
int wk_lossy_get_loss(struct wk_store *store, uint32_t slot, struct wk_loss *out);
void wk_lossy_put_loss(struct wk_txn *t, uint32_t slot, const struct wk_loss *loss);
bool wk_lossy_mark_may_be_lost(const struct wk_loss *loss, uint32_t slot);

/* When a repair last left the slot without some rows for good; 0: never. */
int wk_lossy_get_repair(struct wk_store *store, uint32_t slot, uint64_t *time_ms);
void wk_lossy_put_repair(struct wk_txn *t, uint32_t slot, uint64_t time_ms);
#endif
