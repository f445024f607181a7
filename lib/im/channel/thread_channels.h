/* Thread channels: the channels of type 13, which hold the replies to one message of their parent.
 *
 * A thread has its own messages and sequence numbers, and nothing else.  It lies in its parent's
 * slot, and every question about members, flags or limits goes to the parent (im/parent.h).  Its
 * first reply links the two: the thread's row gets the root's sequence number, and the parent gets
 * a row in IM_TABLE_THREAD_CHANNEL under that number.
 *
 * What always holds:
 *   - A user sees all of a thread or nothing, by whether they see its root.
 *   - A thread ends with its root.  Whatever deletes the root's row unlinks the thread and raises
 *     its floor in the same command.  Until then, the parent's floor hides it.
 *   - Apply takes a channel for a thread only if the command or the channel's row says so.  Earlier
 *     releases stored such ids as ordinary channels, and their logs must apply as they did.
 *
 * thread.h is about something else: replies that stay within their channel. */
#ifndef WK_IM_CHANNEL_THREAD_CHANNELS_H
#define WK_IM_CHANNEL_THREAD_CHANNELS_H
#include "im/internal.h"
#include "im/parent.h"

/* Returns the root's number in the parent, or 0 if the thread has no link.  @shard of the slot */
uint64_t im_thread_root_seq(struct im_slot *is, const struct wk_channel_key *thread);

/* Returns 1 if a user sees the thread who sees its parent from first_seq on, 0 if not, or an error.
 * Reader thread. */
int im_thread_is_visible(struct im_slot *is, const struct wk_channel_key *thread,
                         uint64_t first_seq);

/* The rest is for apply. */

/* Links the thread to its root, unless it is linked.  WKIM_ENOTFOUND: the root has been deleted. */
int im_thread_link(struct im_slot *is, struct wk_txn *txn, struct im_channel *thread,
                   uint64_t root_seq);

typedef int (*im_thread_each)(struct im_slot *is, struct wk_txn *txn,
                              const struct wk_channel_key *thread);
/* Calls each() for the threads whose roots have the numbers first to last, in that order. */
int im_threads_visit(struct im_slot *is, struct wk_txn *txn, const struct im_channel *parent,
                     uint64_t first, uint64_t last, im_thread_each each);
/* Removes the link.  The caller deletes the replies. */
int im_thread_unlink(struct im_slot *is, struct wk_txn *txn, struct im_channel *thread);
#endif
