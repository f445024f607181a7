/* /message/eventsync: a reader thread finds the message, then the shard shows its newest state. */
#include "im/event/internal.h"

#define LIMIT_DEFAULT 200
#define LIMIT_MAX 2000

static struct im_event_target sync_target(const struct im_event_query *q)
{
    return (struct im_event_target){ q->key, q->client_msg_no, q->from_uid, 0 };
}

/* Leaves the record in c->out, or nothing. */
static void sync_find(struct im_slot *is, struct wk_call *c)
{
    struct im_event_query q;
    struct wk_record r;

    c->code = im_event_query_decode(&q, wk_blob_slice(c->in));
    const struct im_event_target target = sync_target(&q);
    if (c->code == WKIM_OK)
        c->code = im_parent_of_events(is, &target, false, &c->out, &r);
    if (c->code == WKIM_ENOTFOUND)
        c->code = WKIM_OK;
}

static int sync_show(struct im_slot *is, const struct im_event_query *q, wkim_slice record,
                     struct wk_call *c)
{
    const struct im_event_target target = sync_target(q);
    const struct im_stream *st = im_cache_running(is, &target);
    struct wk_record r = { .message_seq = st ? st->message_seq : 0 };
    struct im_stream *read = NULL;
    int rc = WKIM_OK;

    if (!st && record.n) {
        rc = wk_record_decode(&r, record);
        if (rc == WKIM_OK && !im_events_ended(is->im, &r)) {
            st = im_cache_of(is, &r);
            rc = st ? WKIM_OK : im_stream_of(is, &r, &read);
            st = st ? st : read;
        }
    } else if (!st && !im_stream_name_seq(q->client_msg_no)) {
        st = im_stream_find(is, &q->key, q->client_msg_no);
        rc = st ? WKIM_OK : im_stream_load(is, &q->key, q->client_msg_no, &read);
        st = st ? st : read;
        if (st && (st->message_seq || !im_stream_stands_alone(is->im, st)))
            st = NULL;
    }
    /* Events without a stored message have no position, so any hidden history hides them. */
    if (!st || st->gone || (q->viewer.first_seq > 1 && r.message_seq < q->viewer.first_seq))
        st = NULL;
    const bool streamed = st && (st->streamed || r.setting & WKIM_SETTING_STREAM);
    im_view_sync(&c->out, st ? st : &(const struct im_stream){ .n_lanes = 0 }, q,
                 wk_quota_clamp(im_page_room(c), im_page_bytes(q->viewer.uid.n)),
                 streamed ? im_life_name(im_life_of(st)) : NULL,
                 is->im->opt.version3 && !q->viewer.uid.n);
    im_stream_free(read);
    return c->out.oom ? WKIM_ENOMEM : rc;
}

static void sync_found(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf record = c->out;
    struct im_event_query q;

    c->out = (struct wk_buf)WK_BUF_INIT;
    if (c->code == WKIM_OK && im_event_query_decode(&q, wk_blob_slice(c->in)) == WKIM_OK) {
        q.limit = !q.limit ? LIMIT_DEFAULT : q.limit < LIMIT_MAX ? q.limit : LIMIT_MAX;
        c->code = sync_show(is, &q, wk_buf_slice(&record), c);
    }
    wk_buf_fini(&record);
    wk_call_finish(c);
}

enum wk_call_result im_event_sync_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_then(is, c, sync_find, sync_found);
}
