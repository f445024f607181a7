/* Who of the receivers of a message has no online master device: lists in the order of the messages
 * of a channel, each uid once. */
#include "im/deliver/internal.h"
#include <stdlib.h>

static void offline_tell(const struct im *im, uint32_t slot, const struct im_offline_list *l)
{
    if (l->lost)
        wk_log(im->opt.log, WK_LOG_WARN, "im", "offline_list_lost",
               "slot=%u row=%llu again=%d reason=\"out of memory\"", slot,
               (unsigned long long)l->row.id, l->row.ticket != 0);
    if (l->row.ticket || (l->uids.n && !l->lost))
        im->opt.on_offline(im->opt.user, slot, l);
}

void im_offline_none(struct im_slot *is, const struct im_offline_row *row, bool lost)
{
    if (row->ticket || lost)
        offline_tell(is->im, wk_slot_id(is->slot),
                     &(struct im_offline_list){ .row = *row, .lost = lost });
}

static void offline_add_marked(const struct im *im, const struct im_parcel *p, const bool *slots,
                               wkim_slice uid, struct wk_buf *away)
{
    if (slots[wk_cluster_slot_of(im->opt.cluster, uid)] && im_report_lists(im, p, uid))
        wk_buf_str(away, uid);
}

void im_offline_unreached(const struct im *im, const struct im_parcel *p, const bool *slots,
                          struct wk_buf *away)
{
    struct wk_cursor c = wk_cursor(p->uids);
    struct im_members_at at = { 0 };
    wkim_slice uid;

    for (uint8_t i = 0; i < p->channel.n_uids; i++)
        if (!p->members || !im_members_has(p->members, p->channel.uids[i]))
            offline_add_marked(im, p, slots, p->channel.uids[i], away);
    while (wk_cursor_left(&c) && !c.bad)
        offline_add_marked(im, p, slots, wk_cursor_str(&c), away);
    while (p->members && im_members_next(p->members, &at, &uid))
        offline_add_marked(im, p, slots, uid, away);
}

/* A list of an API call may name a uid twice. */
static int offline_unique(struct wk_buf *uids, size_t n)
{
    wkim_slice *v = wk_malloc(n * sizeof(*v));
    struct wk_cursor c = wk_cursor(wk_buf_slice(uids));
    struct wk_buf out = WK_BUF_INIT;

    if (!v)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < n; i++)
        v[i] = wk_cursor_str(&c);
    qsort(v, n, sizeof(*v), wk_slice_order);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !wk_slice_eq(v[i - 1], v[i]))
            wk_buf_str(&out, v[i]);
    }
    wk_free(v);
    if (out.oom) {
        wk_buf_fini(&out);
        return WKIM_ENOMEM;
    }
    wk_buf_fini(uids);
    *uids = out;
    return WKIM_OK;
}

void im_offline_tell(const struct im *im, uint32_t slot, const struct im_parcel *p,
                     const struct im_offline_row *row, struct wk_buf *away, bool resent)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(away));
    size_t n = 0;

    for (; wk_cursor_left(&c) && !c.bad; n++)
        (void)wk_cursor_str(&c);
    const bool lost =
        away->oom || ((p->named || resent) && n > 1 && offline_unique(away, n) != WKIM_OK);
    struct im_offline_list l = { .row = *row, .blob = p->blob, .record = &p->record,
                                 .named = p->named, .lost = lost };
    if (!lost)
        l.uids = wk_buf_slice(away);
    offline_tell(im, slot, &l);
}

void im_offline_unacked(struct im_slot *is, const struct im_offline_row *row, wkim_slice message,
                        bool named, wkim_slice uids)
{
    struct wk_blob *blob = wk_blob_copy(message.p, message.n);
    struct wk_record record;

    if (blob && wk_record_decode(&record, wk_blob_slice(blob)) == WKIM_OK)
        offline_tell(is->im, wk_slot_id(is->slot),
                     &(struct im_offline_list){ .row = *row, .blob = blob, .record = &record,
                                                .named = named, .unacked = true, .uids = uids });
    else
        im_offline_none(is, row, !blob);
    wk_blob_unref(blob);
}

static void offline_end(struct im_report *r)
{
    struct wk_buf all = WK_BUF_INIT;

    for (uint32_t i = 0; i < r->im->opt.n_shards; i++) {
        wk_buf_bytes(&all, r->away[i].p, r->away[i].n);
        all.oom |= r->away[i].oom;
    }
    im_offline_tell(r->im, r->slot, r->parcel, &r->row, &all, false);
    wk_buf_fini(&all);
    im_report_free(r);
}

struct im_report *im_offline_ask(struct im_slot *is, struct im_parcel *p,
                                 const struct im_offline_row *row)
{
    struct im_report *r = im_report_new(is->im, wk_slot_shard(is->slot), p, offline_end);

    if (!r)
        return NULL;
    r->asks = true;
    r->row = *row;
    r->slot = wk_slot_id(is->slot);
    r->wanted = row->ticket != 0;
    return r;
}
