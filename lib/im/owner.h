/* What the cluster's data says about its right to act on the world outside, from feature level 9.
 *
 *   Table      Slot  Key                  Value
 *   OWNER      0     enum im_owner_place  im_owner.  node/files/claim.c makes all decisions
 *   REHEARSAL  each  (empty)              u8 format.  It is written by a restore, and never removed
 */
#ifndef WK_IM_OWNER_H
#define WK_IM_OWNER_H
#include "im/request.h"

#define IM_OWNER_SLOT 0
#define IM_OWNER_FORMAT 1
/* This file in the data directory has the directory's inode.  Any other number says that the data
 * was copied or restored there. */
#define IM_OWNER_HOME "HOME_INODE"

/* Both are stored. */
enum im_owner_place { IM_OWNER_OF_FOLDER = 'd', IM_OWNER_OF_BUCKET = 'b' };
enum im_owner_role {
    IM_OWNER_WATCHES, /* Another cluster may own the place. */
    IM_OWNER_OWNS,
    IM_OWNER_IS_COPY,
    IM_OWNER_DISPUTES, /* It owned the place, and another cluster has taken it. */
    IM_OWNER_ROLES
};

/* id         this cluster, as a mark names it
 * former     its id before a restore, or 0
 * epoch      the epoch of the last restore or recovery when it took that id
 * place      the id of the folder or bucket, or 0
 * is_marked  a mark with that id has been read there
 * renewals   is raised before the mark is renewed, so a mark with more was renewed by a clone
 * replaces   the beat of the mark that the cluster has decided to take, or 0
 * dismisses  the cluster that lost when the operator chose this one, or 0 */
#define IM_OWNER_FIELDS(X)                                                                         \
    X(u8, format)                                                                                  \
    X(u8, role)                                                                                    \
    X(u64, id)                                                                                     \
    X(u64, former)                                                                                 \
    X(u64, epoch)                                                                                  \
    X(u64, place)                                                                                  \
    X(flag, is_marked) X(u64, renewals) X(u64, replaces) X(u64, dismisses)
IM_REQUEST(im_owner, IM_OWNER_FIELDS)

/* Both rows are im_owner.  `expected` is empty if the table has none. */
#define IM_OWNER_SWAP_FIELDS(X) X(u8, place) X(str, expected) X(str, row)
IM_REQUEST(im_owner_swap, IM_OWNER_SWAP_FIELDS)

/* Any thread.  It appends nothing if there is no row. */
int im_owner_stored(struct wk_store *store, uint8_t place, struct wk_buf *row);
/* Whether a slot that this node has opened came from a rehearsal.  Any thread; im may be NULL. */
bool im_is_rehearsal(const struct im *im);
/* Reads the slot's row for im_is_rehearsal.  Any thread. */
int im_rehearsal_note(struct im *im, struct wk_store *store, uint32_t slot);
void im_rehearsal_put(struct wk_txn *txn, uint32_t slot);

/* On the slot's shard. */
struct im_slot;
struct im_command;
enum wk_call_result im_owner_get_handle(struct im_slot *is, struct wk_call *c);
int im_owner_swap_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_rehearse_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
