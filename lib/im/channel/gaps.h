/* Scans and counts that do not pay again for deleted or expired messages.
 *
 * A deleted message leaves a tombstone, and an expired one stays until retention removes it, so a
 * plain scan steps over both.  Readers cache what they have seen as bitmaps, one entry for each
 * block of sequence numbers, and seek past the gaps.  Channels without gaps get no entries.
 * Reader threads. */
#ifndef WK_IM_CHANNEL_GAPS_H
#define WK_IM_CHANNEL_GAPS_H
#include "im/channel/bounds.h"
#include "im/channel/red_dots.h"

/* One channel at one time. */
struct im_gaps {
    struct im_slot *is;
    struct wk_channel_key key;
    struct im_bounds bounds;
    uint64_t now_ms; /* 0: nothing counts as expired */
};

/* Whether the channel may have any.  Of the bounds, it needs only first and holed_to. */
bool im_gaps_possible(const struct im_gaps *g);
/* As wk_message_scan within the bounds.  It may leave out messages that are im_hidden. */
int im_gaps_scan(const struct im_gaps *g, uint64_t from, uint64_t to, bool descending,
                 wk_message_each each, void *arg);
/* Replaces *row with a message's record, or with nothing if it is gone or below the bounds. */
int im_gaps_read(const struct im_gaps *g, uint64_t seq, struct wk_buf *row);
/* Decodes a record.  WKIM_ENOTFOUND: it is empty, or the history does not show the message. */
int im_gaps_decode(const struct im_gaps *g, wkim_slice record, struct wk_record *out);

struct im_gap_count {
    uint64_t gaps;
    uint64_t until_ms; /* none of the others expires before this time */
    uint64_t scanned;  /* messages that had to be read */
};
/* Counts the skipped numbers and the deleted, hidden and quiet messages above `after`.  The search
 * for the last two runs from the newest message, and covers at least 10,000 others or 32 MiB of
 * visible messages.  *red_dots may spare the search for quiet ones, and gets what that finds. */
int im_gaps_count(const struct im_gaps *g, uint64_t after, struct im_red_dots *red_dots,
                  struct im_gap_count *out);
/* In apply, with each row of IM_TABLE_HOLE. */
void im_gaps_note_hole(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq);
/* In apply, when a message is recalled. */
void im_gaps_note_recall(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq);
#endif
