/* Deletions that found no message (unfound.c), from feature level 7 on. */
#ifndef WK_IM_MESSAGE_UNFOUND_H
#define WK_IM_MESSAGE_UNFOUND_H
#include "im/history_requests.h"
#include "im/internal.h"

/* Appends all names of a message that a deletion has found.  Any thread */
void im_unfound_note_found(struct wk_buf *found, const struct wk_record *r);
/* Adds the names of an im_lookup that are not among `found` to a request of IM_TOMBSTONES for the
 * same channel, which may be empty.  Any thread */
void im_unfound_add(struct im *im, struct wk_buf *request, wkim_slice lookup, wkim_slice found);

static inline bool im_tombstone_is_unfound(const struct im_tombstone *t)
{
    return !t->seq && !t->withdrawn;
}
void im_unfound_put(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *channel,
                    const struct im_tombstone *t);
/* Whether a deletion has named this message in vain since it was sent: 1, 0 or an error.  Blocks */
int im_unfound_covers(struct wk_store *store, uint32_t slot, const struct wk_record *r);
#endif
