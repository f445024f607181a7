/* Few members of a large group are online, and few of a shard's users are in that group, so a walk
 * should go through neither set.  The shard remembers the members who were online at the last walk
 * (channel/subset.h), and keeps its users in the order of their arrival.  The next walk looks only
 * at the users and the members who are new since then.  If those users are too many, it goes
 * through the whole list once, in pieces, and remembers whom it finds.
 *
 * The subset has every member who is online on the shard and arrived up to `arrived`.  It may also
 * have some who have gone: the walk finds that out and removes them. */
#include "im/deliver/online.h"
#include "im/user/user.h"

#define SEARCHES_MAX 8192 /* at once */

static void online_add_if_here(void *arg, const struct im_member *m, wkim_slice uid)
{
    struct im_online *o = arg;
    struct wk_cluster *cl = o->subset.im->opt.cluster;

    o->work++;
    if (wk_cluster_shard_of(cl, m->slot) != o->subset.shard)
        return;
    struct im_slot *is = im_slot_of(wk_cluster_slot(cl, m->slot));
    if (is && im_user_find(is, uid))
        im_subset_set(&o->subset, uid, true);
}

static void online_add_arrivals(struct im_online *o, const struct im_shard *sh)
{
    for (const struct wk_list *n = sh->arrivals.prev; n != &sh->arrivals; n = n->prev) {
        const struct im_user *u = WK_CONTAINER(n, struct im_user, arrival);
        const wkim_slice uid = wk_slice(u->uid, u->uid_len);

        if (u->arrived <= o->arrived)
            return;
        o->work += IM_SEARCH_WORK;
        if (im_members_has(o->subset.all, uid))
            im_subset_set(&o->subset, uid, true);
    }
}

static bool online_has_few_arrivals(const struct im_online *o, const struct im_shard *sh)
{
    const uint64_t since = sh->arrived - o->arrived, users = sh->count.users;
    const uint64_t most = since < users ? since : users;

    return most <= SEARCHES_MAX && most * IM_SEARCH_WORK <= o->subset.all->n;
}

/* The walk over the whole list fills it again. */
static void online_empty_subset(struct im_subset *subset)
{
    im_members_unref(subset->some);
    subset->some = NULL;
    subset->failed |= im_members_new(&subset->some) != WKIM_OK;
}

const struct im_members *im_online_begin(struct im_online *o, struct im *im, struct wk_shard *s,
                                         const struct im_parcel *p)
{
    const struct wk_channel_key channel = { p->channel.channel_type, p->channel.base };
    const enum im_subset_kind kind = p->is_event ? IM_SUBSET_ONLINE_FOR_EVENTS : IM_SUBSET_ONLINE;
    const struct im_shard *sh = &im->shards[s->index];

    WK_ASSERT(!o->visited);
    *o = (struct im_online){ .subset = {
                                 .im = im, .shard = s, .marks = &o->arrived, .n_marks = 1 } };
    const int rc = im_subset_find(&o->subset, kind, channel, p->members, online_add_if_here, o);
    const bool catches_up = rc == WKIM_OK && online_has_few_arrivals(o, sh);

    if (catches_up)
        online_add_arrivals(o, sh);
    else
        online_empty_subset(&o->subset);
    if (rc != WKIM_OK || o->subset.failed) {
        im_subset_fini(&o->subset);
        return p->members;
    }
    o->arrived = sh->arrived;
    o->visited = im_members_ref(catches_up ? o->subset.some : o->subset.all);
    return o->visited;
}

void im_online_note(struct im_online *o, wkim_slice uid, bool is_online)
{
    const bool is_in_subset = o->visited != o->subset.all;

    if (o->visited && is_online != is_in_subset)
        im_subset_set(&o->subset, uid, is_online);
}

void im_online_end(struct im_online *o, bool complete)
{
    if (o->visited && complete)
        im_subset_keep(&o->subset);
    im_subset_fini(&o->subset);
    im_members_unref(o->visited);
    *o = (struct im_online){ .visited = NULL };
}
