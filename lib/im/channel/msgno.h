/* From a client_msg_no to the numbers of messages that have it.  @shard of the slot. */
#ifndef WK_IM_CHANNEL_MSGNO_H
#define WK_IM_CHANNEL_MSGNO_H
#include "im/history_requests.h"
#include "im/internal.h"

#define IM_MSGNO_WINDOW 10240u
#define IM_MSGNO_TRIES 16 /* candidates at most: a repeated number must stay cheap */
/* Calls each() for candidates in the window, newest first, until it returns non-zero;
 * WKIM_ENOTFOUND: that message is gone, go on.  The same ones on every replica. */
int im_msgno_find(struct im_slot *is, struct im_channel *ch, wkim_slice client_msg_no,
                  int (*each)(void *arg, uint64_t seq), void *arg);
/* The same, and then also before the channel's last skip (before_skip.c).  Not for apply. */
int im_msgno_find_early(struct im_slot *is, struct im_channel *ch, wkim_slice client_msg_no,
                        int (*each)(void *arg, uint64_t seq), void *arg);
int im_msgno_add(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t seq,
                 wkim_slice client_msg_no, size_t record_bytes);
/* Writes the row of the newest fingerprints before it is full. */
int im_msgno_save(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch);
uint32_t im_msgno_fingerprint(wkim_slice client_msg_no); /* 0 if it is empty; any thread */
uint64_t im_msgno_block_last(uint64_t block, wkim_slice row); /* the last seq in a stored row */
/* Keeps a message among the candidates after its removal (im/message/tombstone.h). */
int im_msgno_bury(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                  const struct im_tombstone *t);
/* WKIM_ENOTFOUND: it has no tombstone. */
int im_msgno_tombstone(struct im_slot *is, const struct im_channel *ch, uint64_t seq,
                       struct im_tombstone *out);
/* The first number whose row a retry is compared with.  It lies below the floor while messages that
 * were trimmed at feature level 3 wait to be erased, which gives them their tombstones. */
int im_msgno_floor(struct im_slot *is, const struct im_channel *ch, uint64_t *seq);
/* Before the floor rises: writes the row of IM_TABLE_ERASE, whose value is that number or empty. */
int im_msgno_trim(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch);
/* The message is deleted in this round: the store may still show it. */
int im_msgno_forget(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t seq);
/* The messages from..to, all below the floor, leave the store. */
void im_msgno_erase(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t from,
                    uint64_t to);
int im_msgnos_read(struct im_slot *is, struct im_channel *ch); /* as im_channel_read */
/* During prefetch(), with the fingerprints in memory: reads the candidates of im_msgno_find, and
 * returns the newest, or 0. */
uint64_t im_msgno_prefetch(struct im_slot *is, struct im_channel *ch, wkim_slice client_msg_no);
/* Likewise, what im_msgno_visit reads on its way down to seq. */
void im_msgno_prefetch_visit(struct im_slot *is, const struct im_channel *ch, uint64_t seq);
size_t im_msgnos_bytes(const struct im_msgnos *m);
void im_msgnos_fini(struct im_msgnos *m);
enum im_msgno_which { IM_MSGNO_NEWEST, IM_MSGNO_OLDEST };
#define IM_MSGNO_RECENT_MAX 16384 /* for a shard: a million messages take 30 ms */
/* Append the record (str) with this client_msg_no, from the store only; any thread.  A sender that
 * owns its numbers (im_owns_msgno) takes precedence. */
int im_msgno_lookup(struct im_slot *is, const struct wk_channel_key *key, wkim_slice client_msg_no,
                    enum im_msgno_which which, uint64_t now_ms, struct wk_buf *out);
/* Shows each() the stored messages with this client_msg_no, expired ones too, in blocks from the
 * newest, until it returns true.  One may come twice.  Any thread.
 * recent: WKIM_EAGAIN instead of going beyond IM_MSGNO_RECENT_MAX messages. */
typedef bool (*im_msgno_each)(void *arg, const struct wk_record *r, wkim_slice bytes);
int im_msgno_visit(struct im_slot *is, const struct wk_channel_key *key, wkim_slice client_msg_no,
                   bool recent, im_msgno_each each, void *arg);
/* In apply: the next message skips `count` numbers. */
int im_msgno_skip(struct im_slot *is, struct im_channel *ch, uint64_t count);
#endif
