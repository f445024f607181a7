/* What a channel keeps about each sender, and what follows from it for an unread count. */
#ifndef WK_IM_CHANNEL_SENT_H
#define WK_IM_CHANNEL_SENT_H
#include "im/channel/gaps.h"
#include "im/channel/state.h"
#include "store/sent.h"

/* For apply.  Notes a stored message in its sender's row. */
int im_sent_note(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                 const struct wk_record *r);
/* The same for an imported row, whose message is gone. */
int im_sent_import(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                   wkim_slice uid, uint64_t seq, bool keeps_unread);
int im_sent_delete(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                   wkim_slice uid);
/* Writes the rows that are still waiting.  The first is for the middle of a round. */
void im_sent_write(struct im_slot *is, struct wk_txn *txn);
void im_sent_end_round(struct im_slot *is, struct wk_txn *txn);
/* Reads what im_sent_note will. */
void im_sent_prefetch(struct im_slot *is, const struct wk_record *r);
/* Frees the cached rows. */
void im_sent_forget(struct im_slot *is);

/* The rest is for reader threads.  `own` and `sent` get the row's `read` and `seq`. */
int im_sent_get(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid, uint64_t *own,
                uint64_t *sent);

/* A user's messages that im_unread_count would count. */
struct im_own_count {
    uint64_t count;
    uint64_t leading; /* so many of them directly follow im_unread_after */
};
/* Counts them.  `sent` is the user's last message.  *gaps is what im_gaps_count has found above
 * im_unread_after, and gets the messages that this call had to read. */
int im_sent_count(const struct im_gaps *g, wkim_slice uid, uint64_t sent,
                  const struct im_unread_terms *t, struct im_gap_count *gaps,
                  struct im_own_count *out);
#endif
