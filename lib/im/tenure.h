/* What the cluster's data says about its right to act on the world outside, from feature level 9.
 *
 *   Table      Slot  Key                   Value
 *   TENURE     0     enum im_tenure_place  im_tenure.  node/files/claim.c makes all decisions
 *   REHEARSAL  each  (empty)               u8 format.  A restore writes it, and nothing removes it
 */
#ifndef WK_IM_TENURE_H
#define WK_IM_TENURE_H
#include "im/request.h"

#define IM_TENURE_SLOT 0
#define IM_TENURE_FORMAT 1
/* This file in the data directory has the directory's inode.  Any other number says that the data
 * was copied or restored there. */
#define IM_TENURE_HOME "HOME_INODE"

/* Both are stored. */
enum im_tenure_place { IM_TENURE_OF_FOLDER = 'd', IM_TENURE_OF_BUCKET = 'b' };
enum im_tenure_role {
    IM_TENURE_WATCHES, /* Another cluster may own the place. */
    IM_TENURE_OWNS,
    IM_TENURE_IS_COPY,
    IM_TENURE_DISPUTES, /* It owned the place, and another cluster has taken it. */
    IM_TENURE_ROLES
};

/* id         this cluster, as a mark names it
 * former     its id before a restore, or 0
 * epoch      the epoch of the last restore or recovery when it took that id
 * place      the id of the folder or bucket, or 0
 * is_marked  a mark with that id has been read there
 * renewals   is raised before the mark is renewed, so a mark with more was renewed by a clone
 * replaces   the beat of the mark that the cluster has decided to take, or 0
 * dismisses  the cluster that lost when the operator chose this one, or 0 */
#define IM_TENURE_FIELDS(X)                                                                        \
    X(u8, format)                                                                                  \
    X(u8, role)                                                                                    \
    X(u64, id)                                                                                     \
    X(u64, former)                                                                                 \
    X(u64, epoch)                                                                                  \
    X(u64, place)                                                                                  \
    X(flag, is_marked) X(u64, renewals) X(u64, replaces) X(u64, dismisses)
IM_REQUEST(im_tenure, IM_TENURE_FIELDS)

/* Both rows are im_tenure.  `expected` is empty if the table has none. */
#define IM_TENURE_SWAP_FIELDS(X) X(u8, place) X(str, expected) X(str, row)
IM_REQUEST(im_tenure_swap, IM_TENURE_SWAP_FIELDS)

/* Any thread.  It appends nothing if there is no row. */
int im_tenure_stored(struct wk_store *store, uint8_t place, struct wk_buf *row);
/* Whether a slot that this node has opened came from a rehearsal.  Any thread; im may be NULL. */
bool im_is_rehearsal(const struct im *im);
/* Reads the slot's row for im_is_rehearsal.  Any thread. */
int im_rehearsal_note(struct im *im, struct wk_store *store, uint32_t slot);
void im_rehearsal_put(struct wk_txn *txn, uint32_t slot);

/* On the slot's shard. */
struct im_slot;
struct im_command;
enum wk_call_result im_tenure_get_handle(struct im_slot *is, struct wk_call *c);
int im_tenure_swap_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_rehearse_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
