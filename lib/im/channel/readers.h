/* The members who may read one message, as a list for its live events.  message/tell.c says which
 * parts of the access rule apply.  @shard of the slot */
#ifndef WK_IM_CHANNEL_READERS_H
#define WK_IM_CHANNEL_READERS_H
#include "im/internal.h"

/* Whether members see only what was sent since they joined.  Any thread */
static inline bool im_history_is_joined(const struct im *im, const struct wk_row_channel *row)
{
    return (row->history ? row->history : im->opt.history) == WK_HISTORY_JOINED;
}

/* The lists are borrowed. */
struct im_readers_query {
    struct im_members *members;
    struct im_members *denied; /* they are left out; may be NULL */
    struct im_members *among;  /* all others are left out; NULL: nobody is */
    uint8_t list;              /* the stored list that has the join positions */
    uint64_t seq;              /* whoever joined after this message is left out; 0: nobody is */
};
/* *out is counted.  It is q->members itself if nobody is left out. */
int im_readers_find(struct im_slot *is, struct im_channel *ch, const struct im_readers_query *q,
                    struct im_members **out);

/* Apply calls this for every member row that it writes. */
void im_readers_note_join(struct im_channel *ch, uint8_t list, wkim_slice uid, uint64_t join_seq);
void im_readers_forget(struct im_channel *ch);
size_t im_readers_bytes(const struct im_channel *ch);
#endif
