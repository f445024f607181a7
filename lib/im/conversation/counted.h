/* A cached copy of the rows that the total of a large account counts (counted.c).  @shard of the
 * user's slot, unless noted. */
#ifndef WK_IM_CONVERSATION_COUNTED_H
#define WK_IM_CONVERSATION_COUNTED_H
#include "im/internal.h"

/* One total's part in it: it reads the copy, or makes it, or does neither.  Zeroed at first. */
struct im_counted {
    struct wk_blob *rows; /* the copy that it reads, in the form of im_account.rows */
    size_t at;            /* the first of them that it has not passed */
    uint64_t number;      /* of the copy that it makes; 0: none */
    struct wk_buf made;
    size_t bytes_max;
    bool complete; /* it has passed all rows */
};

/* Takes the copy with this number, and appends the names of the rows that differ from it to
 * *changed.  There are no rows while another total makes it.  False: a new copy is needed. */
bool im_counted_open(struct im_counted *c, struct im_slot *is, uint64_t number,
                     struct wk_buf *changed);
/* Starts a copy under a number that was never used.  Call it before the first row is read. */
void im_counted_begin(struct im_counted *c, struct im_slot *is, uint64_t number);
/* Ends what im_counted_begin has started, if anything, and caches a copy that is complete. */
void im_counted_keep(const struct im_counted *c, struct im_slot *is);
/* For apply.  key NULL: any row may have changed. */
void im_counted_changed(struct im_slot *is, uint64_t number, const struct wk_channel_key *key);

/* Any thread.  The total starts at its first row, and then passes them in the order of their keys.
 */
void im_counted_rewind(struct im_counted *c);
void im_counted_add(struct im_counted *c, const struct wk_channel_key *key,
                    const struct wk_row_conversation *row);
void im_counted_fini(struct im_counted *c);
#endif
