/* Who gets a message or an event, and the way to them. */
#include "im/deliver/internal.h"
#include "im/channel/channel.h"
#include "im/channel/readers.h"
#include "im/channel/waking.h"
#include "im/cutoff.h"
#include "im/deliver/live.h"
#include "im/deliver/pace.h"
#include "im/deliver/tap.h"
#include "im/queue_rows.h"

uint64_t im_fanout_size(const struct im_channel *ch, const struct im_members *told)
{
    const struct im_members *on_record = ch->lists[WK_LIST_SOURCE];
    const uint64_t n = told ? told->n : ch->row.n_subscribers;

    return ch->row.open ? 0 : n || !on_record ? n : on_record->n;
}

static int fanout_drop_if_later(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct im_parcel *p = arg;
    const int rc = row->join_seq > p->record.message_seq ? im_members_remove(&p->members, uid) : 0;

    return rc < 0 ? rc : WKIM_OK;
}

/* For a list that is made again from its row.  Commands and threads have numbers of their own,
 * which do not tell who had joined. */
static int fanout_drop_later_members(struct im_slot *is, const struct im_channel *ch,
                                     struct im_parcel *p)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const uint8_t list = im_source_owns(is->im, key.type) ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER;

    if (!p->members || p->channel.command || p->root_seq)
        return WKIM_OK;
    return wk_member_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, list, WK_LIT(""),
                          fanout_drop_if_later, p);
}

/* Takes those who joined after a thread's root out of *m, if the history is hidden from them. */
static int fanout_keep_root_readers(struct im_slot *is, struct im_channel *ch, uint64_t root_seq,
                                    struct im_members **m)
{
    const struct im_readers_query q = {
        .members = *m,
        .list = im_source_owns(is->im, ch->type) ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER,
        .seq = root_seq,
    };

    if (!*m || !im_history_is_joined(is->im, &ch->row))
        return WKIM_OK;
    *m = NULL;
    const int rc = im_readers_find(is, ch, &q, m);
    im_members_unref(q.members);
    im_channel_weigh(is, ch);
    return rc;
}

/* A stream wakes nobody before its end (event/wake.c). */
static int fanout_select_woken(struct im_slot *is, struct im_channel *ch, const struct wk_record *r,
                               struct im_members **m)
{
    struct im_waking waking = { .sender = r->from_uid, .in_thread = r->channel_type != ch->type };
    struct im_members *subscribers;
    const int rc = im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &subscribers);

    if (!(r->setting & WKIM_SETTING_STREAM))
        waking.routing = wk_routing_of(r->routing);
    return rc == WKIM_OK ? im_waking_select(is, ch, &waking, m) : rc;
}

/* Receivers beside those whom the parcel names, unless it names all of them. */
static int fanout_find_members(struct im_slot *is, struct im_channel *ch,
                               struct im_members *subscribers, struct im_parcel *p)
{
    const uint8_t type = p->channel.channel_type;
    struct im_members *m = subscribers;
    int rc = WKIM_OK;

    if (p->named || type == WKIM_CHANNEL_PERSON || type == WKIM_CHANNEL_AGENT || ch->row.open)
        return WKIM_OK;
    if (im_source_owns(is->im, type))
        m = im_source_receivers(is, ch);
    else if (m || (rc = im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &m)) == WKIM_OK)
        (void)im_members_ref(m);
    if (rc == WKIM_OK)
        rc = im_receivers_drop_denied(is, ch, &m);
    if (rc == WKIM_OK && p->root_seq)
        rc = fanout_keep_root_readers(is, ch, p->root_seq, &m);
    if (rc == WKIM_OK && ch->row.agent_group && !p->is_event && !p->channel.command)
        rc = fanout_select_woken(is, ch, &p->record, &m);
    if (m && m->n)
        p->members = m;
    else
        im_members_unref(m);
    return rc;
}

static uint64_t fanout_receivers(const struct im_parcel *p)
{
    struct wk_cursor c = wk_cursor(p->uids);
    uint64_t n = p->channel.n_uids + (p->members ? p->members->n : 0);

    for (; wk_cursor_left(&c) && !c.bad; n++)
        (void)wk_cursor_str(&c);
    return n;
}

/* Whether somebody wants the list of those who are away. */
static bool fanout_asks_offline(const struct im_slot *is, const struct im_parcel *p,
                                const struct im_offline_row *row)
{
    return row->ticket ||
           (p->record.flags & WKIM_FLAG_NO_PERSIST && !p->is_event && is->im->opt.on_offline &&
            p->record.channel_type != WKIM_CHANNEL_AGENT && !row->unwanted);
}

static void fanout_send(struct im_slot *is, const struct im_channel *ch, struct im_parcel *p,
                        const struct im_offline_row *row)
{
    const bool asks = fanout_asks_offline(is, p, row);

    if (!p->named && !p->quiet && ch->row.open)
        im_live_send(is, ch, p);
    im_pace_deliver(is, p);
    if (!is->im->alone) {
        im_window_send(is, p, row, asks);
        return;
    }
    const uint32_t walks = im_walks(is->im, p, NULL);
    struct im_report *report = asks && walks ? im_offline_ask(is, p, row) : NULL;
    if (report)
        atomic_init(&report->left, walks);
    else if (asks)
        im_offline_none(is, row, walks > 0);
    if (report || !p->quiet)
        im_walk(is->im, p, report);
}

uint64_t im_fanout(struct im_slot *is, struct im_channel *ch, struct im_members *subscribers,
                   struct wk_blob *blob, const struct im_send_head *h, const wkim_channel_id *id,
                   const struct im_offline_row *row, bool quiet)
{
    struct im_parcel *p = im_parcel_new(blob);
    uint64_t receivers = 0;

    if (!p || wk_record_decode(&p->record, h->record) != WKIM_OK) {
        im_offline_none(is, row, !p);
        im_parcel_unref(p);
        return 0;
    }
    p->channel = *id;
    im_parcel_set_head(p, h);
    p->stored_us = wk_slot_shard(is->slot)->now_us;
    p->quiet = quiet;
    p->id = quiet ? 0 : row->id;
    p->repeated = row->repeat_cutoff != 0;
    if (p->id && !is->im->alone)
        p->cutoff = p->repeated ? row->repeat_cutoff : im_cutoff_now(is->im);
    if (fanout_find_members(is, ch, subscribers, p) != WKIM_OK ||
        (quiet && fanout_drop_later_members(is, ch, p) != WKIM_OK) ||
        im_receivers_drop_customer(is, ch, h, &p) != WKIM_OK) {
        im_offline_none(is, row, true);
    } else {
        receivers = fanout_receivers(p);
        if (!quiet && !p->named)
            im_tag_used(is, ch);
        if (!quiet)
            wk_histogram_add(&is->count->recipients, WK_BOUNDS_SIZES, receivers);
        fanout_send(is, ch, p, row);
        struct im_tap *tap = is->im->tap;
        if (tap && tap->on)
            im_tap_offer(tap, is, p);
    }
    im_parcel_unref(p);
    return receivers;
}

/* NULL: it is lost.  Events are not repeated, because readers find the state. */
static struct im_parcel *fanout_event_parcel(const struct im_event_push *e)
{
    struct wk_buf b = WK_BUF_INIT;

    im_event_push_encode(&b, e);
    struct wk_blob *blob = b.oom ? NULL : wk_blob_copy(b.p, b.n);
    struct im_parcel *p = blob ? im_parcel_new(blob) : NULL;
    wk_buf_fini(&b);
    wk_blob_unref(blob);
    if (!p || im_parcel_read_event(p) == WKIM_OK)
        return p;
    im_parcel_unref(p);
    return NULL;
}

static void fanout_send_event(struct im_slot *is, struct im_channel *ch, struct im_parcel *p,
                              bool paced)
{
    if (p->members && im_pace_drops_event(is, p)) {
        wk_log(is->im->opt.log, WK_LOG_WARN, "im", "event_skipped",
               "reason=\"too much waits for large groups\" members=%u", p->members->n);
        return;
    }
    if (paced || p->named || !ch->row.open ||
        im_live_admit_event(is, im_channel_id(ch), p->blob->n))
        fanout_send(is, ch, p, &(struct im_offline_row){ 0 });
}

static void fanout_event(struct im_slot *is, uint8_t type, wkim_slice stored_id, wkim_slice only,
                         const struct wk_event *e, bool paced)
{
    struct wk_buf one = WK_BUF_INIT;
    struct im_channel *ch = NULL;

    if (only.n)
        wk_buf_str(&one, only);
    const struct im_event_push push = {
        .channel_type = type, .stored_id = stored_id, .only = wk_buf_slice(&one), .event = *e
    };
    struct im_parcel *p = one.oom ? NULL : fanout_event_parcel(&push);
    wk_buf_fini(&one);
    if (!p)
        return;
    int rc = p->named ? WKIM_OK : im_channel_get(is, type, p->channel.base, &ch);
    if (rc == WKIM_OK)
        rc = fanout_find_members(is, ch, NULL, p);
    if (rc == WKIM_OK)
        fanout_send_event(is, ch, p, paced);
    im_parcel_unref(p);
    im_channel_trim(is);
}

void im_fanout_event_to(struct im_slot *is, struct im_channel *ch, const struct im_event_push *e,
                        struct im_members *members)
{
    struct im_parcel *p = fanout_event_parcel(e);

    if (!p)
        return;
    if (members && members->n)
        p->members = im_members_ref(members);
    fanout_send_event(is, ch, p, false);
    im_parcel_unref(p);
}

void im_fanout_event(struct im_slot *is, uint8_t type, wkim_slice stored_id, wkim_slice only,
                     const struct wk_event *e)
{
    fanout_event(is, type, stored_id, only, e, false);
}

void im_fanout_paced_event(struct im_slot *is, uint8_t type, wkim_slice stored_id, wkim_slice only,
                           const struct wk_event *e)
{
    fanout_event(is, type, stored_id, only, e, true);
}

/* Its users are known, so nobody is looked up. */
static void fanout_list_unacked(struct im_slot *is, const struct im_offline_row *row,
                                wkim_slice value)
{
    struct wk_cursor c = wk_cursor(wk_slice(value.p + 1, value.n - 1));
    const wkim_slice uids = wk_cursor_str(&c);
    struct im_send_head h;

    if (im_send_decode(&h, wk_cursor_rest(&c)) == WKIM_OK)
        im_offline_unacked(is, row, h.record, h.bits & IM_SEND_LIST, uids);
    else
        im_offline_none(is, row, false);
}

int im_offline_again(struct im *im, uint32_t slot, const struct im_offline_row *row,
                     wkim_slice value, uint64_t *members)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(im->opt.cluster, slot));

    *members = 0;
    if (value.n && value.p[0] == IM_QUEUED_UNACKED) {
        fanout_list_unacked(is, row, value);
        return WKIM_OK;
    }
    struct wk_blob *blob = wk_blob_copy(value.p, value.n);
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id id;
    struct im_channel *ch;
    int rc = blob ? WKIM_OK : WKIM_ENOMEM;

    if (rc == WKIM_OK && im_send_read(&h, &r, &id, wk_blob_slice(blob)) != WKIM_OK)
        rc = WKIM_ECORRUPT;
    if (rc == WKIM_OK)
        rc = im_channel_get(is, id.channel_type, id.base, &ch);
    if (rc == WKIM_OK) {
        *members = im_fanout(is, ch, NULL, blob, &h, &id, row, true);
        im_channel_trim(is);
    } else if (rc == WKIM_ECORRUPT) { /* it must not hold up those behind it */
        wk_log(im->opt.log, WK_LOG_ERROR, "im", "offline_message_damaged", "slot=%u row=%llu", slot,
               (unsigned long long)row->id);
        im_offline_none(is, row, false);
        rc = WKIM_OK;
    }
    wk_blob_unref(blob);
    return rc;
}
