/* Reports the messages that a connection has not acknowledged.
 *
 * The leader of the user's slot says which users and devices have thereby missed them, and the
 * leaders of the messages' channels put those into the queues of the webhooks.  This node makes
 * both calls, and repeats each for a minute, which outlasts an election.  The requests that are
 * under way or wait use what the node's unconfirmed deliveries leave of their memory. */
#include "im/level.h"
#include "im/owner/internal.h"
#include "im/unacked_requests.h"

#define RETRY_MS 500
#define PATIENCE_MS 60000
#define LOG_MS 10000

struct report {
    struct wk_call call;
    struct wk_list link; /* im_owner.reports, while it waits for another try */
    struct wk_timer again;
    struct im_owner *owner;
    uint64_t until_ms;
};

static void report_log(struct im_owner *o, const char *event, int code)
{
    if (o->shard->now_ms < o->report_log_ms)
        return;
    o->report_log_ms = o->shard->now_ms + LOG_MS;
    wk_log(o->im->opt.log, WK_LOG_WARN, "im", event, "slot=%u code=%s", o->slot,
           wkim_err_name(code));
}

static void report_free(struct report *r)
{
    atomic_fetch_sub(&r->owner->im->report_bytes, sizeof(*r) + r->call.in->n);
    wk_timer_disarm(&r->owner->shard->timers, &r->again);
    wk_list_remove(&r->link);
    wk_call_fini(&r->call);
    wk_free(r);
}

static void report_answered(struct wk_call *c);

static void report_send(struct report *r, uint16_t op, uint32_t slot, struct wk_blob *in_take)
{
    wk_call_init(&r->call, op, in_take, report_answered);
    r->call.slot = slot;
    r->call.origin = r->owner->shard;
    wk_call_send(r->owner->im->opt.cluster, &r->call);
}

static void report_send_again(struct wk_timer *t)
{
    struct report *r = WK_CONTAINER(t, struct report, again);
    struct wk_blob *in = wk_blob_ref(r->call.in);

    wk_list_remove(&r->link);
    wk_call_fini(&r->call);
    report_send(r, r->call.op, r->call.slot, in);
}

static void report_begin(struct im_owner *o, uint16_t op, uint32_t slot, struct wk_buf *in_take)
{
    struct wk_blob *in = wk_blob_take(in_take);
    struct report *r = in ? wk_malloc(sizeof(*r)) : NULL;

    if (!r) {
        wk_blob_unref(in);
        report_log(o, "missed_messages_lost", WKIM_ENOMEM);
        return;
    }
    *r = (struct report){ .again.fire = report_send_again,
                          .owner = o,
                          .until_ms = o->shard->now_ms + PATIENCE_MS };
    wk_list_init(&r->link);
    atomic_fetch_add(&o->im->report_bytes, sizeof(*r) + in->n);
    report_send(r, op, slot, in);
}

/* missed: (im_unacked)*.  Each slot gets those of its channels. */
static void report_pass_on(struct im_owner *o, wkim_slice missed)
{
    struct wk_buf *by_slot = wk_calloc(o->im->n_owners, sizeof(*by_slot));
    struct wk_cursor at = wk_cursor(missed);

    if (!by_slot) {
        report_log(o, "missed_messages_lost", WKIM_ENOMEM);
        return;
    }
    for (struct im_unacked m; im_unacked_next(&m, &at);)
        im_unacked_encode(&by_slot[im_channel_slot(o->im->opt.cluster, m.key.type, m.key.id)], &m);
    for (uint32_t slot = 0; slot < o->im->n_owners; slot++) {
        if (by_slot[slot].n || by_slot[slot].oom)
            report_begin(o, IM_UNACKED_ADD, slot, &by_slot[slot]);
    }
    wk_free(by_slot);
}

static void report_answered(struct wk_call *c)
{
    struct report *r = WK_CONTAINER(c, struct report, call);
    struct im_owner *o = r->owner;
    struct wk_shard *s = o->shard;
    const bool may_retry = c->code != WKIM_ESTOPPED && s->now_ms < r->until_ms;

    if (c->code == WKIM_OK) {
        if (c->op == IM_UNACKED_CHECK && c->out.n)
            report_pass_on(o, wk_buf_slice(&c->out));
    } else if (may_retry && wk_timer_arm(&s->timers, &r->again, s->now_ms + RETRY_MS) == WKIM_OK) {
        wk_list_push(&o->reports, &r->link);
        return;
    } else {
        report_log(o, "missed_messages_lost", c->code);
    }
    report_free(r);
}

bool im_owner_wants_reports(const struct im *im)
{
    return (im_pending_wanted(im, IM_PENDING_OFFLINE) || im_pending_wanted(im, IM_PENDING_PUSH)) &&
           im_level(im) >= WK_LEVEL_10;
}

void im_owner_add_unacked(struct wk_buf *list, const struct im_conn *c, wkim_slice send)
{
    struct im_send_head h;
    struct wk_record r;

    if (im_send_decode(&h, send) != WKIM_OK || wk_record_decode(&r, h.record) != WKIM_OK ||
        wk_slice_eq(r.from_uid, c->uid))
        return;
    /* A streamed answer is pushed when it ends, so its request does not have the bit. */
    const struct im_unacked_message m = { .key = { r.channel_type, r.channel_id },
                                          .seq = r.message_seq,
                                          .stored_ms = r.timestamp_ms,
                                          .named = h.bits & IM_SEND_LIST,
                                          .offline = h.bits & IM_SEND_OFFLINE,
                                          .push = h.push || r.setting & WKIM_SETTING_STREAM };
    if (m.offline || m.push)
        im_unacked_message_encode(list, &m);
}

static struct im_owner *report_owner_of(const struct im *im, const struct im_conn *c)
{
    return &im->owners[wk_cluster_slot_of(im->opt.cluster, c->uid)];
}

bool im_owner_has_room_to_report(const struct im *im)
{
    return atomic_load(&im->report_bytes) + atomic_load(&im->held_bytes) <
           2 * im->shares.bytes[WK_FOR_UNCONFIRMED];
}

void im_owner_report(struct im *im, const struct im_conn *c, struct wk_buf *list_take)
{
    struct wk_buf in = WK_BUF_INIT;
    const bool any = list_take->n || list_take->oom;

    if (any && im_owner_has_room_to_report(im)) {
        struct im_owner *o = report_owner_of(im, c);

        im_unacked_check_encode(&in,
                                &(struct im_unacked_check){ .uid = c->uid,
                                                            .conn = c->conn,
                                                            .device_flag = c->device_flag,
                                                            .device_id = c->device_id,
                                                            .messages = wk_buf_slice(list_take) });
        in.oom |= list_take->oom;
        report_begin(o, IM_UNACKED_CHECK, o->slot, &in);
    } else if (any) {
        report_log(report_owner_of(im, c), "missed_messages_lost", WKIM_EBUSY);
    }
    wk_buf_fini(list_take);
}

void im_owner_drop_reports(struct im_owner *o)
{
    while (!wk_list_empty(&o->reports))
        report_free(WK_CONTAINER(o->reports.next, struct report, link));
}
