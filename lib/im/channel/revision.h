/* A channel's revision, and the rows that edits, reactions and receipts attach to it.  Their
 * layouts are in im/update/README. */
#ifndef WK_IM_CHANNEL_REVISION_H
#define WK_IM_CHANNEL_REVISION_H
#include <wkim/update.h>
#include "im/internal.h"
#include "store/key.h"

/* Row keys, built in *k.  Any valid channel, uid and emoji fit.  Any thread. */
wkim_slice im_key_with_name(struct wk_key *k, const struct wk_channel_key *ch, wkim_slice name);
wkim_slice im_key_with_number(struct wk_key *k, const struct wk_channel_key *ch, uint64_t number);
wkim_slice im_key_of_reaction(struct wk_key *k, const struct wk_channel_key *ch, uint64_t seq,
                              wkim_slice emoji, wkim_slice uid);
/* The committed revision; 0: nothing has ever changed.  Any thread. */
int im_revision_stored(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision);
/* Returns the committed revision without falling back on the channel's row, which saves a read.
 * Use it only if that row is known to have no folded_revision.  Any thread. */
int im_revision_unfolded(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision);
/* The revision up to which the index may lack a trim (im/history/sweep_rules.c).  Any thread. */
int im_revision_folded(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision);

/* The rest is for apply. */
int im_revision_current(struct im_slot *is, const struct wk_channel_key *ch, uint64_t *revision);
/* Gives the channel a new revision, for a change that has no entry in the index. */
int im_revision_next(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *ch,
                     uint64_t now_ms, uint64_t *revision);
/* Moves the index entry of a message (uid empty) or receipt from *revision to a new revision. */
int im_revision_advance(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *ch,
                        uint64_t seq, wkim_slice uid, uint64_t now_ms, uint64_t *revision);
/* kind: a wkim_change_kind, or the following.  message_id, version: of an edit or recall.  uid,
 * emoji, on: of a reaction.  revision_before: may be IM_REVISION_UNKNOWN. */
#define IM_CHANGE_LANE_ERASED 0x80 /* follows the WKIM_CHANGE_STREAM of an erased lane */
#define IM_CHANGE_PINS 0x81        /* a message was pinned or unpinned */
#define IM_REVISION_UNKNOWN UINT64_MAX
/* clang-format off */
#define IM_ANNOUNCEMENT_FIELDS(X) \
    X(key, key) X(u64, seq) X(u8, kind) X(u64, revision_before) \
    X(u64, message_id) X(u64, version) X(str, uid) X(str, emoji) X(flag, on)
/* clang-format on */
IM_REQUEST(im_announcement, IM_ANNOUNCEMENT_FIELDS)
/* Whatever alters or removes a message calls this before it advances the revision, which sets
 * revision_before.  Once the change is in the store, the leader tells those who watch. */
void im_revision_announce(struct im_slot *is, struct im_announcement a);
/* Announces a deletion, expiry, trim or ended lane, and gives it a revision at the time of the log.
 * A removed message must have been forgotten first. */
int im_revision_note(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *ch,
                     uint64_t seq, enum wkim_change_kind kind);
int im_revision_forget_messages(struct im_slot *is, struct wk_txn *txn,
                                const struct wk_channel_key *ch, uint64_t first, uint64_t last);
/* An empty uid means all receipts of the channel. */
int im_revision_forget_receipts(struct im_slot *is, struct wk_txn *txn,
                                const struct wk_channel_key *ch, wkim_slice uid);
#endif
