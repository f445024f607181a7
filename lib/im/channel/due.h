/* The retention index, IM_TABLE_DUE: which channels the retention worker has to check, and when.
 *
 *   STATE                          im_due_state; without it, nothing is marked
 *   MARK, u64 generation, channel  the channel has changed
 *   QUEUE, u64 due_ms, channel     something of the channel is due at that time
 *   ENTRY, channel                 its due_ms
 *
 * Apply writes the marks.  The worker writes the rest with IM_DUE (history/keeper_due.c).  It
 * starts a new generation before it checks the marked channels, so it never deletes the mark of a
 * change that it has not seen.  @shard of the slot, unless noted. */
#ifndef WK_IM_CHANNEL_DUE_H
#define WK_IM_CHANNEL_DUE_H
#include "im/internal.h"
#include "store/key.h"

enum im_due_row { IM_DUE_STATE, IM_DUE_MARK, IM_DUE_QUEUE, IM_DUE_ENTRY };

/* `number` counts for MARK and QUEUE only; `channel` may be NULL.  Any thread */
wkim_slice im_due_key(struct wk_key *k, enum im_due_row kind, uint64_t number,
                      const struct wk_channel_key *channel);
void im_due_state_encode(struct wk_buf *out, const struct im_due_state *s);
bool im_due_state_take(struct im_due_state *s, struct wk_cursor *c); /* Any thread */
/* All zero if there is no index.  Any thread */
int im_due_state_get(struct wk_store *store, uint32_t slot, struct im_due_state *out);
int im_due_load(struct im_slot *is);

/* These fail the transaction on an error. */
void im_due_mark(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch);
/* Marks the channel if its next message, `seq`, can make something due sooner. */
void im_due_append(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t seq);
/* Marks the command channel and the threads, which have the limits of this one. */
void im_due_mark_dependents(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch);

int im_due_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
