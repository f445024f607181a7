/* The index of mentions.  A message has one entry for each user that it names, or one for all.
 *
 *   Table     Key                             Value
 *   MENTION   digest, u8 red_dot, u64 seq     im_mention_row
 *   MENTIONS  as index.h says; IM_MENTIONS_ON is the switch
 *
 * A digest stands for the channel and a uid, so long ids make no long rows. */
#ifndef WK_IM_CHANNEL_MENTION_H
#define WK_IM_CHANNEL_MENTION_H
#include "im/channel/index.h"

extern const struct im_seq_index im_mentions;
struct im_mention_row {
    uint64_t expires_ms; /* 0: never */
    uint64_t sender;     /* a hash of the uid */
};
bool im_mention_row_take(struct im_mention_row *out, struct wk_cursor *c); /* Any thread */

/* The hash of a sender, and the order of such hashes as big-endian u64.  Any thread */
uint64_t im_mention_sender(wkim_slice uid);
int im_mention_sender_order(const void *a, const void *b);

/* The first message after `seen` that mentions uid and counts as unread; 0: none.  blocked: the
 * hashes of the senders that are left out, in their order.  Reader thread */
int im_mention_first(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                     uint64_t seen, wkim_slice blocked, uint64_t *seq);
/* No later message mentions anybody.  Reader thread */
int im_mention_newest(struct im_slot *is, const struct wk_channel_key *key, uint64_t *seq);

/* The rest: @shard of the slot. */
enum wk_call_result im_mentions_first_handle(struct im_slot *is, struct wk_call *c);
/* Call it just before a command is proposed that stores the payloads among these bytes. */
void im_mentions_expect(struct im_slot *is, wkim_slice bytes);
void im_mentions_prefetch(struct im_slot *is, wkim_slice payload); /* for im_mentions_put */
int im_mentions_on_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* For apply.  An edited message is forgotten first. */
int im_mentions_put(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                    const struct wk_record *r);
int im_mentions_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                       uint64_t first, uint64_t last);
#endif
