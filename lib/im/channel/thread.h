/* The index of replies, by which a thread is read without the rest of its channel.
 *
 * A reply is a message whose topic names an earlier one, its root (proto/topic.h), and that was
 * stored after IM_REPLIES_ON.  The index alone decides, so that the main view never leaves out a
 * message that no thread has.  Sending does not read the root: it need not exist any more.
 *
 *   Table    Key                          Value
 *   THREAD   channel, u64 root, u64 seq   empty, or im_reply_expiry if the reply expires
 *   REPLY    as index.h says
 *
 * The value is what im_hidden needs, so a count reads no messages. */
#ifndef WK_IM_CHANNEL_THREAD_H
#define WK_IM_CHANNEL_THREAD_H
#include "im/channel/gaps.h"
#include "im/channel/index.h"
#include "im/channel/seqs.h"

extern const struct im_seq_index im_replies;
/* sender is the end of the uid. */
#define IM_REPLY_EXPIRY_FIELDS(X) X(u64, timestamp_ms) X(u32, expire_s) X(bytes, sender)
IM_REQUEST(im_reply_expiry, IM_REPLY_EXPIRY_FIELDS)

/* The root that the message names; 0: none.  It is a reply only if im_reply_is_indexed. */
uint64_t im_reply_root(const struct wk_record *r);

/* Reader threads. */
/* 1, 0 or an error. */
int im_reply_is_indexed(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq);
/* No later message is a reply. */
int im_reply_newest(struct im_slot *is, const struct wk_channel_key *key, uint64_t *seq);
/* Adds the replies to root with from <= seq <= to that have not expired. */
int im_thread_scan(const struct im_gaps *g, uint64_t root, uint64_t from, uint64_t to,
                   bool descending, struct im_seqs *out);

/* The rest: @shard of the slot. */
/* Call it just before a command is proposed that stores the topics among these bytes. */
void im_replies_expect(struct im_slot *is, wkim_slice bytes);
void im_replies_prefetch(struct im_slot *is, wkim_slice topic); /* for im_replies_put */
int im_replies_on_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* For apply.  Edits and recalls keep the topic, so they change nothing here. */
int im_replies_put(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                   const struct wk_record *r);
int im_replies_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                      uint64_t first, uint64_t last);
#endif
