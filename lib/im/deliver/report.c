/* What the shards of this node say of a parcel: each notes its own users, the last one ends it.
 * The end comes by post, so that the reports of a channel come in the order in which they were
 * complete, whichever shard was the last to look. */
#include "im/deliver/internal.h"

struct im_report *im_report_new(struct im *im, struct wk_shard *home, struct im_parcel *p,
                                void (*end)(struct im_report *r))
{
    const uint32_t n = im->opt.n_shards;
    struct im_report *r = wk_calloc(1, sizeof(*r) + n * sizeof(r->away[0]));

    if (!r)
        return NULL;
    r->im = im;
    r->home = home;
    r->parcel = im_parcel_ref(p);
    r->end = end;
    return r;
}

void im_report_free(struct im_report *r)
{
    for (uint32_t i = 0; i < r->im->opt.n_shards; i++)
        wk_buf_fini(&r->away[i]);
    im_parcel_unref(r->parcel);
    im_delivery_unref(r->delivery);
    wk_free(r);
}

bool im_report_concerns(const struct im_parcel *p, wkim_slice uid)
{
    return !wk_slice_eq(uid, p->record.from_uid) && !wk_slice_eq(uid, WK_LIT(WKIM_SYSTEM_UID));
}

bool im_report_lists(const struct im *im, const struct im_parcel *p, wkim_slice uid)
{
    /* In an agent group the list starts its users, so it never names the sender. */
    if (im->opt.lists_sender && p->channel.channel_type != WKIM_CHANNEL_AGENT_GROUP)
        return !wk_slice_eq(uid, WK_LIT(WKIM_SYSTEM_UID));
    return im_report_concerns(p, uid);
}

bool im_report_counts_login(const struct im *im, const struct im_login *l)
{
    const bool needs_master =
        !im->opt.any_device_counts && (im->opt.only_masters_count || l->user->has_master);

    return im_login_is_reachable(l) && !l->kicked && !l->coming &&
           (l->level == WKIM_DEVICE_MASTER || !needs_master);
}

void im_report_note(struct im_report *r, uint32_t shard, wkim_slice uid, const struct im_user *u)
{
    struct wk_list *it, *tmp;

    if (!im_report_lists(r->im, r->parcel, uid))
        return;
    if (u) {
        WK_LIST_EACH(it, tmp, &u->logins) {
            if (im_report_counts_login(r->im, WK_CONTAINER(it, struct im_login, link)))
                return;
        }
    }
    wk_buf_str(&r->away[shard], uid);
}

static void report_end(struct wk_shard *s, struct wk_post *p)
{
    struct im_report *r = WK_CONTAINER(p, struct im_report, post);
    (void)s;
    r->end(r);
}

void im_report_done(struct im_report *r)
{
    bool any = r->wanted;

    if (atomic_fetch_sub_explicit(&r->left, 1, memory_order_acq_rel) != 1)
        return;
    for (uint32_t i = 0; i < r->im->opt.n_shards; i++)
        any = any || r->away[i].n || r->away[i].oom;
    if (!any || r->im->ending) {
        im_report_free(r);
        return;
    }
    r->post.run = report_end;
    wk_shard_post(r->home, &r->post);
}

void im_report_skipped(struct im_report *r, uint32_t shard)
{
    r->away[shard].oom = true;
    im_report_done(r);
}
