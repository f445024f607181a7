/* What the indexes of mentions and of replies share.
 *
 * Messages are deleted by number, without being read, so nobody could work out the keys of their
 * entries then.  Each index therefore has a second table, which lists the entries by message:
 *
 *   Key                Value
 *   channel, u64 seq   the keys of the message's entries, all of one length
 *   channel, u64 0     u64 seq: no later message has an entry
 *   "i"                the switch: the slot keeps the index; its value is the index's own
 *
 * A SEND has no bit left for the feature level, so the leader switches an index on with a command.
 * Entries are written and deleted in the same transaction as their message. */
#ifndef WK_IM_CHANNEL_INDEX_H
#define WK_IM_CHANNEL_INDEX_H
#include "im/internal.h"

struct im_seq_index {
    enum im_table entries, by_message;
    size_t key_bytes;
    bool after_channel; /* the key of an entry follows that of the channel */
};

/* Any thread.  WKIM_ENOTFOUND: it is off.  *value: the u64 in the switch, or 0. */
int im_seq_index_switch_get(struct im_slot *is, const struct im_seq_index *index, uint64_t *value);
/* Any thread.  No later message has an entry. */
int im_seq_index_newest(struct im_slot *is, const struct im_seq_index *index,
                        const struct wk_channel_key *key, uint64_t *seq);
/* Any thread.  Whether the message has entries: 1, 0 or an error. */
int im_seq_index_has(struct im_slot *is, const struct im_seq_index *index,
                     const struct wk_channel_key *key, uint64_t seq);

/* The rest is for apply. */
void im_seq_index_switch_put(struct im_slot *is, struct wk_txn *txn,
                             const struct im_seq_index *index, wkim_slice value);
/* Writes one entry with this value for each of the keys. */
int im_seq_index_put(struct im_slot *is, struct wk_txn *txn, const struct im_seq_index *index,
                     const struct im_channel *ch, uint64_t seq, wkim_slice keys, wkim_slice value);
/* Deletes the entries of the messages from first to last. */
int im_seq_index_forget(struct im_slot *is, struct wk_txn *txn, const struct im_seq_index *index,
                        const struct wk_channel_key *key, uint64_t first, uint64_t last);
#endif
