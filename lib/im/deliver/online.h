/* The members of a long list that a walk has to visit on one shard.  @shard */
#ifndef WK_IM_DELIVER_ONLINE_H
#define WK_IM_DELIVER_ONLINE_H
#include "im/channel/subset.h"
#include "im/deliver/internal.h"

/* Zeroed before its first use. */
struct im_online {
    struct im_subset subset;
    uint64_t arrived; /* the subset knows the users up to this im_user.arrived */
    /* Counted: the subset as it was at the beginning, or the whole list.  NULL: none has begun. */
    struct im_members *visited;
    uint64_t work; /* of the beginning, in looks at a member */
};

/* Returns a list with every member of the parcel who is online on the shard now.  It stays valid
 * until im_online_end. */
const struct im_members *im_online_begin(struct im_online *o, struct im *im, struct wk_shard *s,
                                         const struct im_parcel *p);
/* For each member of that list whose slot is on the shard. */
void im_online_note(struct im_online *o, wkim_slice uid, bool is_online);
/* complete: all members were noted, so the next walk can build on this one. */
void im_online_end(struct im_online *o, bool complete);
#endif
