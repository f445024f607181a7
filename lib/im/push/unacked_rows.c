/* In the channel's slot: the one place where unacknowledged messages enter the queues of
 * msg.offline and msg.push.  Their rows name who has missed the message, and are from then on like
 * all others.
 *
 * Each silent member of a group reports the same messages at about the same time.  So the leader
 * collects IM_UNACKED_ADD calls for a moment, and writes one IM_UNACKED_PUT for each message.  The
 * calls are answered when all of those are stored, so their senders repeat what a leader loses. */
#include "im/push/push.h"
#include <stdlib.h>
#include "im/deliver/deliver.h"
#include "im/message/message.h"
#include "im/queue_rows.h"
#include "im/unacked_requests.h"

#define COLLECT_MS 200
#define BATCH_BYTES (512u << 10) /* Sorting so much takes a few milliseconds. */

struct batch {
    struct wk_list calls;
    uint32_t unanswered; /* commands */
    int code;
};

/* ---- collecting ------------------------------------------------------------------------------ */

static void rows_answer(struct wk_list *calls, int code)
{
    for (struct wk_list *n; (n = wk_list_pop(calls));) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);

        c->code = code;
        wk_call_finish(c);
    }
}

static void rows_count_off(struct batch *b, int code)
{
    if (code != WKIM_OK)
        b->code = code;
    if (--b->unanswered)
        return;
    rows_answer(&b->calls, b->code);
    wk_free(b);
}

struct put {
    struct wk_call call;
    struct batch *batch;
};

static void rows_put_answered(struct wk_call *c)
{
    struct put *put = WK_CONTAINER(c, struct put, call);

    rows_count_off(put->batch, c->code);
    wk_call_fini(c);
    wk_free(put);
}

static int rows_message_order(const struct im_unacked *a, const struct im_unacked *b)
{
    if (a->seq != b->seq)
        return a->seq < b->seq ? -1 : 1;
    return a->key.type != b->key.type ? a->key.type - b->key.type
                                      : wk_slice_cmp(a->key.id, b->key.id);
}

static int rows_order(const void *x, const void *y)
{
    const struct im_unacked *a = x, *b = y;
    int order = rows_message_order(a, b);

    if (!order)
        order = wk_slice_cmp(a->uids, b->uids);
    return order ? order : wk_slice_cmp(a->devices, b->devices);
}

/* The n items are sorted, and are about one message. */
static void rows_send_put(struct im_slot *is, struct batch *b, const struct im_unacked *items,
                          size_t n)
{
    struct wk_buf uids = WK_BUF_INIT, devices = WK_BUF_INIT, in = WK_BUF_INIT;
    struct im_unacked all = items[0];

    for (size_t i = 0; i < n; i++) {
        if (!i || !wk_slice_eq(items[i].uids, items[i - 1].uids))
            wk_buf_bytes(&uids, items[i].uids.p, items[i].uids.n);
        if (!i || !wk_slice_eq(items[i].devices, items[i - 1].devices))
            wk_buf_bytes(&devices, items[i].devices.p, items[i].devices.n);
    }
    all.uids = wk_buf_slice(&uids);
    all.devices = wk_buf_slice(&devices);
    im_unacked_encode(&in, &all);
    in.oom |= uids.oom || devices.oom;
    wk_buf_fini(&uids);
    wk_buf_fini(&devices);
    struct wk_blob *request = wk_blob_take(&in);
    struct put *put = request ? wk_malloc(sizeof(*put)) : NULL;
    if (!put) {
        wk_blob_unref(request);
        b->code = WKIM_ENOMEM;
        return;
    }
    put->batch = b;
    b->unanswered++;
    wk_call_init(&put->call, IM_UNACKED_PUT, request, rows_put_answered);
    put->call.origin = wk_slot_shard(is->slot);
    wk_slot_send(is->slot, &put->call);
}

/* Returns the number of items in the calls, and decodes them into `items` unless that is NULL. */
static size_t rows_list_items(const struct wk_list *calls, struct im_unacked *items)
{
    size_t count = 0;

    for (const struct wk_list *n = calls->next; n != calls; n = n->next) {
        struct wk_cursor at = wk_cursor(wk_blob_slice(WK_CONTAINER(n, struct wk_call, link)->in));

        for (struct im_unacked item; im_unacked_next(&item, &at); count++) {
            if (items)
                items[count] = item;
        }
    }
    return count;
}

static int rows_send_puts(struct im_slot *is, struct batch *b)
{
    const size_t n = rows_list_items(&b->calls, NULL);
    struct im_unacked *items = wk_calloc(n + 1, sizeof(*items));

    if (!items)
        return WKIM_ENOMEM;
    (void)rows_list_items(&b->calls, items);
    qsort(items, n, sizeof(*items), rows_order);
    for (size_t first = 0, end = 0; first < n; first = end) {
        while (end < n && rows_message_order(&items[first], &items[end]) == 0)
            end++;
        rows_send_put(is, b, items + first, end - first);
    }
    wk_free(items);
    return WKIM_OK;
}

static void rows_refuse_collected(struct im_slot *is, int code)
{
    struct wk_list all;

    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->unacked.timer);
    wk_list_init(&all);
    wk_list_move(&is->unacked.calls, &all);
    rows_answer(&all, code);
}

static void rows_flush(struct wk_timer *t)
{
    struct im_slot *is = WK_CONTAINER(t, struct im_slot, unacked.timer);
    struct wk_shard *s = wk_slot_shard(is->slot);
    struct wk_list *collected = &is->unacked.calls;
    struct batch *b = wk_malloc(sizeof(*b));

    if (!b) {
        rows_refuse_collected(is, WKIM_ENOMEM);
        return;
    }
    *b = (struct batch){ .unanswered = 1 }; /* Answers that come at once do not end it. */
    wk_list_init(&b->calls);
    for (size_t bytes = 0; bytes < BATCH_BYTES && !wk_list_empty(collected);) {
        struct wk_list *n = wk_list_pop(collected);

        bytes += WK_CONTAINER(n, struct wk_call, link)->in->n;
        wk_list_push(&b->calls, n);
    }
    if (!wk_list_empty(collected) && wk_timer_arm(&s->timers, t, s->now_ms + 1) != WKIM_OK)
        rows_refuse_collected(is, WKIM_ENOMEM);
    rows_count_off(b, rows_send_puts(is, b));
}

enum wk_call_result im_unacked_add_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_shard *s = wk_slot_shard(is->slot);
    struct wk_timer *timer = &is->unacked.timer;

    timer->fire = rows_flush;
    c->code = timer->pos ? WKIM_OK : wk_timer_arm(&s->timers, timer, s->now_ms + COLLECT_MS);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    wk_list_push(&is->unacked.calls, &c->link);
    return WK_CALL_PENDING;
}

void im_unacked_unlead(struct im_slot *is)
{
    rows_refuse_collected(is, WKIM_ENOTLEADER);
}

/* ---- the rows of one message ----------------------------------------------------------------- */

static void rows_read_message(struct im_slot *is, struct wk_call *c)
{
    struct im_unacked missed;

    c->code = im_unacked_decode(&missed, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_push_optional(
            wk_message_get(wk_slot_store(is->slot), c->slot, &missed.key, missed.seq, &c->out));
}

/* The message stays in c->out, from where the list for msg.offline takes it. */
static void rows_propose(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf in = WK_BUF_INIT;
    struct im_unacked missed;
    struct wk_record r;

    if (c->code != WKIM_OK || im_unacked_decode(&missed, wk_blob_slice(c->in)) != WKIM_OK ||
        wk_record_decode(&r, wk_buf_slice(&c->out)) != WKIM_OK) {
        wk_call_finish(c);
        return;
    }
    if (!im_pending_wanted(is->im, IM_PENDING_OFFLINE))
        missed.uids = WK_LIT("");
    if (!im_pending_wanted(is->im, IM_PENDING_PUSH) || !im_message_calls_for_attention(&r))
        missed.devices = WK_LIT("");
    im_unacked_encode(&in, &missed);
    im_propose_next(is, c, IM_UNACKED_PUT, &in);
}

enum wk_call_result im_unacked_put_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), rows_read_message, rows_propose);
}

static bool rows_is_list(wkim_slice list)
{
    struct wk_cursor at = wk_cursor(list);

    while (wk_cursor_left(&at) && !at.bad)
        at.bad |= !wk_cursor_str(&at).n;
    return !at.bad;
}

int im_unacked_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_unacked missed;

    if (im_unacked_decode(&missed, cmd->in) != WKIM_OK || !rows_is_list(missed.uids) ||
        !rows_is_list(missed.devices))
        return WKIM_EPROTO;
    const struct im_queued_receivers receivers = {
        .bits = IM_QUEUED_UNACKED | (missed.named ? IM_SEND_LIST : 0), .uids = missed.uids
    };
    im_queued_message_encode(&row, &(struct im_queued_message){ .type = missed.key.type,
                                                                .id = missed.key.id,
                                                                .seq = missed.seq });
    const size_t message_bytes = row.n;
    wk_buf_bytes(&row, missed.devices.p, missed.devices.n);
    if (missed.devices.n && !row.oom)
        im_pending_put(is, txn, IM_PENDING_PUSH, cmd->id, wk_buf_slice(&row));
    row.n = message_bytes;
    im_queued_receivers_encode(&row, &receivers);
    if (missed.uids.n && !row.oom)
        im_pending_put(is, txn, IM_PENDING_OFFLINE, cmd->id, wk_buf_slice(&row));
    const int rc = row.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&row);
    return rc;
}

bool im_unacked_put_applied(struct im_slot *is, const struct im_command *cmd)
{
    const struct im_options *o = &is->im->opt;
    const uint32_t slot = wk_slot_id(is->slot);
    struct im_unacked missed;

    if (cmd->call->code != WKIM_OK || im_unacked_decode(&missed, cmd->in) != WKIM_OK)
        return true;
    const wkim_channel_id id = im_key_id(&missed.key);
    struct im_offline_row row = { .cls = im_class_of_channel(is->im, missed.key.type, &id),
                                  .id = cmd->id };
    if (missed.devices.n && o->on_push_row) {
        o->on_message_row(o->user, slot, IM_PENDING_PUSH, row.cls, row.id, NULL);
        o->on_push_row(o->user, slot, row.cls, row.id);
    }
    if (missed.uids.n && o->on_offline_row)
        row.ticket = o->on_offline_row(o->user, slot, row.cls, row.id);
    if (row.ticket)
        im_offline_unacked(is, &row, wk_buf_slice(&cmd->call->out), missed.named, missed.uids);
    return true;
}
