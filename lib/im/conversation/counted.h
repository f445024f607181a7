/* A cached copy of what the total of a large account has counted (counted.c).  @shard of the
 * user's slot, unless noted. */
#ifndef WK_IM_CONVERSATION_COUNTED_H
#define WK_IM_CONVERSATION_COUNTED_H
#include "im/internal.h"

/* The unread messages of dormant rows. */
struct im_counted_sums {
    uint64_t total, muted;
};

/* One total's part in it: it reads the copy, or makes it, or does neither.  Zeroed at first. */
struct im_counted {
    struct wk_blob *copy;        /* that it reads */
    wkim_slice rows;             /* the awake ones there, in the form of im_account.rows */
    size_t at;                   /* the first of them that it has not passed */
    struct im_counted_sums sums; /* of the dormant rows there that it does not count again */

    uint64_t number; /* of the copy that it makes; 0: none */
    uint64_t routes; /* of the slots, before the first of them was asked */
    uint64_t now_ms;
    uint64_t from_s, until_s; /* in this time, no mute of a dormant row begins or ends */
    struct wk_buf awake, dormant;
    size_t bytes_max;
    bool complete; /* it has passed and counted all rows */
};

/* Takes the copy with this number, and appends the names of the rows that differ from it to
 * *changed.  There are no rows while another total makes it.  False: a new copy is needed. */
bool im_counted_open(struct im_counted *c, struct im_slot *is, uint64_t number, uint64_t now_ms,
                     struct wk_buf *changed);
/* Starts a copy under a number that was never used.  Call it before the first row is read. */
void im_counted_begin(struct im_counted *c, struct im_slot *is, uint64_t number, uint64_t now_ms);
/* Ends what im_counted_begin has started, if anything, and caches a copy that is complete. */
void im_counted_keep(const struct im_counted *c, struct im_slot *is);
/* For apply.  key NULL: any row may have changed. */
void im_counted_changed(struct im_slot *is, uint64_t number, const struct wk_channel_key *key);

/* Any thread.  The total starts at its first row, and then passes them in the order of their keys.
 */
void im_counted_rewind(struct im_counted *c);
/* After the rewind, once for each row that the total reads in place of its copy. */
void im_counted_leave_out(struct im_counted *c, wkim_slice name);
void im_counted_add(struct im_counted *c, const struct wk_channel_key *key,
                    const struct wk_row_conversation *row);
/* The answers for the dormant rows among those, in the same order. */
void im_counted_add_answer(struct im_counted *c, const struct wk_channel_key *key, uint64_t unread,
                           bool muted);
void im_counted_fini(struct im_counted *c);
#endif
