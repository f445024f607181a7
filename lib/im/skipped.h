/* Sequence numbers that channels skip after a restore.
 *
 * A slot knows how many each channel has to skip in all, and a channel's row lists the ranges that
 * it has skipped.  Its next message makes up the difference.  So a restore visits no channel, and
 * those that the backup lacks are no special case. */
#ifndef WK_IM_SKIPPED_H
#define WK_IM_SKIPPED_H
#include "im/internal.h"

#define IM_SKIPS_MAX 64 /* part of the format; the oldest range makes room */

struct im_skip {
    uint64_t first, last;
};
struct im_skips {
    uint64_t total;
    uint32_t n;
    struct im_skip ranges[IM_SKIPS_MAX]; /* ascending */
};

/* Any thread.  Reads nothing in a slot without skips. */
int im_skips_get(struct wk_slot *slot, const struct wk_channel_key *key, struct im_skips *out);
bool im_skips_take(struct im_skips *out, struct wk_cursor *c);
int im_skips_decode(struct im_skips *out, wkim_slice row);
/* The range with seq, else the next one, or NULL. */
const struct im_skip *im_skips_from(const struct im_skips *s, uint64_t seq);
/* seq + n and seq - n (at least 0), where skipped numbers do not count. */
uint64_t im_skips_forward(const struct im_skips *s, uint64_t seq, uint64_t n);
uint64_t im_skips_back(const struct im_skips *s, uint64_t seq, uint64_t n);

static inline bool im_skip_may_be_due(const struct im_slot *is, const struct im_channel *ch)
{
    return ch->skipped < is->restored.state.skip;
}
/* In apply, before a message is numbered: records that it skips *count numbers. */
int im_skip_take(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t *count);
/* In apply: 1 if all these numbers were skipped, 0, or an error. */
int im_skip_covers(struct im_slot *is, const struct wk_channel_key *key, struct im_skip range);
/* In apply.  Ignores a range that does not follow the known ones. */
int im_skip_add(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                struct im_skip range);
#endif
