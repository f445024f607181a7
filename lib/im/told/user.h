/* What a user's slot knows about whether they are told of a message. */
#ifndef WK_IM_TOLD_USER_H
#define WK_IM_TOLD_USER_H
#include "im/told.h"

/* One question about any number of the slot's users.  Its slices are borrowed. */
struct im_user_query {
    struct im_slot *is;
    enum im_outlet outlet;
    struct wk_channel_key key; /* Without an id, no conversation is read. */
    bool listed;               /* Every recipient should have a conversation by now. */
    uint64_t seq;              /* This is the newest message in question. */
    wkim_slice *senders;       /* There are at most 64. */
    size_t n_senders;
    /* im_user_query_begin sets the rest. */
    uint64_t now_ms, epoch;
    _Atomic uint64_t *unrestricted;
};

/* Empties the senders that cannot be blocked.  @shard of the slot */
void im_user_query_begin(struct im_user_query *q);
/* Sets the user's half of *out, and a bit of *blocked for each sender whom they have blocked.  It
 * reads no further once it knows that they are not told of q->seq.  Reader thread */
int im_user_query_read(const struct im_user_query *q, wkim_slice uid, struct im_recipient *out,
                       uint64_t *blocked);
#endif
