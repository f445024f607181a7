/* Removes rows that nothing uses any more: those with SWEEP or FORGET in tables.def.
 *
 * Most of them hold no time, and no key leads to them from what they belonged to.  So once in each
 * period, if the slot has changed, its leader scans these tables and lists the unused rows.  A list
 * is due one period later; apply then removes each row that is unchanged and still unused.
 * From feature level 5.
 *
 * IM_TABLE_SWEEP: the empty key -> im_sweep_state; u64 time, u64 command id -> (im_sweep_item)* */
#ifndef WK_IM_HISTORY_SWEEP_H
#define WK_IM_HISTORY_SWEEP_H
#include "im/internal.h"
#include "im/request.h"
#include "store/browse.h"

/* Where the scan goes on; table 0: it ended at time_ms. */
#define IM_SWEEP_STATE_FIELDS(X) X(u64, time_ms) X(u8, table) X(str, position)
IM_REQUEST(im_sweep_state, IM_SWEEP_STATE_FIELDS)
#define IM_SWEEP_ITEM_FIELDS(X) X(u8, table) X(str, key) X(u64, digest)
IM_REQUEST(im_sweep_item, IM_SWEEP_ITEM_FIELDS)
/* forget: the rules with FORGET apply too. */
#define IM_SWEEP_REMOVE_FIELDS(X) X(u64, time_ms) X(u64, id) X(flag, forget) X(bytes, items)
IM_REQUEST(im_sweep_remove, IM_SWEEP_REMOVE_FIELDS)

/* sweep.c */
int im_sweep_list_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_sweep_remove_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* Appends an item if the row is unused: 1, 0 or an error.  Any thread. */
int im_sweep_consider(struct wk_store *store, uint32_t slot, const struct wk_browse_row *row,
                      struct wk_buf *items);

/* sweep_rules.c */
struct im_swept {
    uint8_t table;
    wkim_slice key, value;
    /* Of a channel's row: */
    struct wk_channel_key channel;
    wkim_slice rest; /* of the key */
    struct wk_row_channel state;
    /* In apply: */
    struct im_slot *is;
    struct wk_txn *txn;
    struct im_channel *ch;
    uint64_t listed_ms;
};

struct im_sweep_rule {
    enum im_sweep_scope {
        IM_SWEEP_ROW,          /* the row alone decides */
        IM_SWEEP_CHANNEL,      /* with the state of its channel */
        IM_SWEEP_EMPTY_CHANNEL /* which has no message, and gets none and no member meanwhile */
    } scope;
    bool (*unused)(const struct im_swept *r);
    int (*remove)(const struct im_swept *r);
};

/* NULL if the table is not swept. */
const struct im_sweep_rule *im_sweep_rule(uint8_t table, bool forget);
#endif
