/* What of a channel can be read: from where to where, and which messages are over. */
#ifndef WK_IM_CHANNEL_BOUNDS_H
#define WK_IM_CHANNEL_BOUNDS_H
#include "im/internal.h"

struct im_bounds {
    uint64_t first;    /* numbers below are deleted */
    uint64_t last;     /* highest number given out, also when its row is deleted; 0: none */
    uint64_t holed_to; /* highest number deleted by itself */
};
/* last: the number of the newest stored message, or 0. */
static inline struct im_bounds im_bounds_of(const struct wk_row_channel *row, uint64_t last)
{
    return (struct im_bounds){ .first = row->retained_from ? row->retained_from : 1,
                               .last = last > row->last_seq_floor ? last : row->last_seq_floor,
                               .holed_to = row->holed_to };
}
int im_bounds_get(struct im_slot *is, const struct wk_channel_key *key,
                  struct im_bounds *out); /* from the store; any thread */
void im_hole_key(struct wk_buf *out, const struct wk_channel_key *key, uint64_t seq);
/* Whether the message is expired and leaves the history (im_may_expire).  Any thread */
bool im_hidden(const struct im *im, const struct wk_record *r, uint64_t now_ms);
/* Whether unread counts leave the message out (conversation.countQuiet).  A recall makes a message
 * quiet.  Any thread */
static inline bool im_is_quiet(const struct im *im, const struct wk_record *r)
{
    return im->opt.quiet_uncounted && (!(r->flags & WKIM_FLAG_RED_DOT) || r->revoker.n);
}
/* The row that says when a message with a time limit is over, and its key. */
void im_expiry_key(struct wk_buf *out, uint64_t over_ms, const struct wk_channel_key *key,
                   uint64_t seq);
int im_expiry_put(struct im_slot *is, struct wk_txn *txn, const struct wk_record *r);

/* As wk_channel_get, with zeros for a channel without a row.  A thread whose root is below the
 * parent's floor gets the floor that its end will give it.  Any thread. */
int im_channel_row_as_read(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                           struct wk_row_channel *out);
#endif
