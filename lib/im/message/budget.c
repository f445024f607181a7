/* A channel multiplies a message by its members.  So a class that is shed first pays for the
 * copies, too, beside what it pays where its SENDs are read (node/conn/limits.c). */
#include "im/message/internal.h"
#include "im/channel/channel.h"

/* What a name may take in JSON. */
static size_t budget_escaped_bytes(wkim_slice name)
{
    size_t n = name.n;

    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] > '~' || strchr("\"\\<>&", name.p[i]))
            n += 5;
    return n;
}

size_t im_copy_bytes(const struct wk_record *r)
{
    const wkim_slice names[] = { r->from_uid,      r->from_uid,  r->channel_id,
                                 r->client_msg_no, r->stream_no, r->topic };
    size_t bytes = r->payload.n;

    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        bytes += budget_escaped_bytes(names[i]);
    return bytes;
}

/* ---- what the node has to do ----------------------------------------------------------------- */

bool im_budget_may_read(struct im_slot *is, const struct wk_quota *q)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);

    return wk_bucket_debt(&is->im->shards[s->index].reads[q->cls], s->now_us) <= q->read_burst_us;
}

/* The bytes are those of the worst case, and in the time the thread may have been stopped: what
 * costs less counts. */
void im_budget_has_read(struct im_slot *is, const struct wk_quota *q, uint64_t bytes,
                        uint64_t took_us)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);
    const uint64_t bytes_us = bytes / q->read_bytes_per_us, time_us = took_us * q->read_share;

    if (q->bytes_per_s)
        wk_bucket_charge(&is->im->shards[s->index].reads[q->cls], s->now_us,
                         bytes_us < time_us ? bytes_us : time_us);
}

/* A list that was prefetched costs what reading it on the shard would: a microsecond a member. */
void im_budget_pay_list(struct im_slot *is, const struct wk_quota *q, struct im_channel *ch)
{
    if (ch->list_unpaid)
        im_budget_has_read(is, q, UINT64_MAX, ch->row.n_subscribers);
    ch->list_unpaid = false;
}

bool im_budget_takes_rows(struct im_slot *is, const struct wk_quota *q, uint32_t rows)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);
    struct wk_bucket *bucket = &is->im->shards[s->index].rows[q->cls];

    if (wk_quota_exceeds(is->im->unwritten_rows[q->cls] + rows, q->unwritten_rows) ||
        wk_bucket_overdrawn(bucket, s->now_us))
        return false;
    wk_bucket_charge(bucket, s->now_us, wk_bucket_cost(rows, q->rows_per_s));
    return true;
}

/* ---- what a member has to take --------------------------------------------------------------- */

/* Cells of im.member_bytes: those of the members, or all for a long list (NULL). */
struct cells {
    const struct im_members *list;
    struct im_members_at at;
    uint32_t next;
};

static struct wk_bucket *budget_next_cell(struct im *im, struct cells *c)
{
    wkim_slice uid;

    if (!c->list)
        return c->next < IM_MEMBER_CELLS ? &im->member_bytes[c->next++] : NULL;
    const struct im_member *m = im_members_next(c->list, &c->at, &uid);
    return m ? &im->member_bytes[m->hash % IM_MEMBER_CELLS] : NULL;
}

/* A member of many channels has one share for all of them.  It may be spent twice as far ahead:
 * who waits where it is read, as it is told to, is not refused here. */
static bool budget_members_take(struct im *im, const struct im_members *list, uint64_t now_us,
                                  uint64_t cost_us)
{
    struct cells c = { .list = list };
    struct wk_bucket *cell;

    while ((cell = budget_next_cell(im, &c))) {
        if (wk_bucket_debt(cell, now_us) > 2 * WK_BURST_US)
            return false;
    }
    c = (struct cells){ .list = list };
    while ((cell = budget_next_cell(im, &c)))
        wk_bucket_charge(cell, now_us, cost_us);
    return true;
}

/* The list that im_fanout_size has counted, if it is short; NULL: all members count. */
static const struct im_members *budget_short_list(struct im_slot *is, struct im_channel *ch,
                                                    const struct im_members *told)
{
    struct im_members *stored = NULL;

    if (im_fanout_size(ch, told) > IM_LONG_MEMBERS)
        return NULL;
    if (told && told->n)
        return told;
    if (told || !ch->row.n_subscribers)
        return ch->lists[WK_LIST_SOURCE];
    return im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &stored) == WKIM_OK ? stored : NULL;
}

/* The delivery would load it unpaid, and a dozen long ones keep the shard for a second.  It is also
 * the delivery that deals with a failure. */
static void budget_load_receivers(struct im_slot *is, struct im_channel *ch)
{
    struct im_members *m;

    if (!ch->lists[WK_LIST_SUBSCRIBER] && !im_source_owns(is->im, ch->type))
        (void)im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &m);
}

enum im_refusal im_budget_pay(struct im_slot *is, const struct wk_quota *q, struct im_channel *ch,
                              const struct im_members *told, const struct wk_record *r)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);
    const uint64_t n = ch->type == WKIM_CHANNEL_PERSON ? 0 : im_fanout_size(ch, told);
    struct wk_bucket *all = &is->im->shards[s->index].copies[q->cls], *own = &ch->copies;

    if (!n)
        return IM_PERMITTED;
    const size_t bytes = im_copy_bytes(r);
    const size_t charged = bytes > q->free_copy_bytes ? bytes - q->free_copy_bytes : 0;
    const uint64_t bytes_us = wk_bucket_cost(n * charged, q->copy_bytes_per_s);
    const uint64_t cost_us =
        wk_bucket_cost(n > IM_LONG_MEMBERS ? n : 0, q->copies_per_s) + bytes_us;
    if (bytes_us > WK_BURST_US)
        return IM_REFUSED_VISITOR_HEAVY;
    if (cost_us && (wk_bucket_overdrawn(all, s->now_us) || wk_bucket_overdrawn(own, s->now_us)))
        return IM_REFUSED_VISITORS_COPIES;
    if (!budget_members_take(is->im, budget_short_list(is, ch, told), s->now_us,
                               wk_bucket_cost(bytes + IM_RECV_BYTES, q->recipient_bytes_per_s)))
        return IM_REFUSED_VISITORS_MEMBER;
    wk_bucket_charge(all, s->now_us, cost_us);
    wk_bucket_charge(own, s->now_us, cost_us * q->channel_share);
    budget_load_receivers(is, ch);
    return IM_PERMITTED;
}
