/* Remembers which members of a long list matter for a purpose, such as being online, so that the
 * next message need not go through the list again.  @shard
 *
 * A user works on a copy of its own and stores it when it is done.  Lists are shared and copied on
 * write, so that costs nothing for each member. */
#ifndef WK_IM_CHANNEL_SUBSET_H
#define WK_IM_CHANNEL_SUBSET_H
#include "im/internal.h"

/* Events have subsets of their own, because their list may leave out many members. */
enum im_subset_kind { IM_SUBSET_ONLINE, IM_SUBSET_ONLINE_FOR_EVENTS, IM_SUBSET_REGISTERED };

struct im_subset {
    /* Set by the caller. */
    struct im *im;
    struct wk_shard *shard;
    uint64_t *marks; /* the caller's record of how current `some` is; zeros in a new subset */
    uint32_t n_marks;

    uint64_t name[2];
    struct im_members *all, *some; /* counted */
    bool failed;                   /* `some` lacks a change, for want of memory */
};

typedef void im_subset_joined(void *arg, const struct im_member *m, wkim_slice uid);
/* Gives the channel's last subset without those who have left `all`, and calls joined() for each
 * new member.  If there is none, or the list has changed too much, it gives a new, empty one.
 * After WKIM_ENOMEM only im_subset_fini may follow. */
int im_subset_find(struct im_subset *s, enum im_subset_kind kind, struct wk_channel_key channel,
                   const struct im_members *all, im_subset_joined *joined, void *arg);
/* Puts a member of `all` into the subset or takes it out.  Any one thread. */
void im_subset_set(struct im_subset *s, wkim_slice uid, bool in);
void im_subset_keep(const struct im_subset *s);
void im_subset_fini(struct im_subset *s);

void im_subsets_free(struct im *im, uint32_t shard);
#endif
