/* Finds the streams that outlived their message below feature level 3.  Reader thread. */
#include "im/event/internal.h"

#define STREAMS_MAX 32 /* of one step: each may search its channel's history */
#define ROWS_MAX 4096

struct sweep {
    struct im_slot *is;
    struct wk_buf previous, resume, purge;
    uint32_t streams, rows;
};

/* 1, 0, or an error. */
static int sweep_is_stale(struct im_slot *is, const struct im_lane_key *k)
{
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_stream *st;
    struct wk_record r;
    int rc = im_stream_load(is, &k->key, k->stream, &st);

    if (rc != WKIM_OK)
        return rc;
    rc = im_parent_of_stream(is, st, &bytes, &r);
    if (rc == WKIM_OK)
        rc = im_events_ended(is->im, &r);
    else if (rc == WKIM_ENOTFOUND)
        rc = !im_stream_stands_alone(is->im, st);
    im_stream_free(st);
    wk_buf_fini(&bytes);
    return rc;
}

static int sweep_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct sweep *s = arg;
    struct im_lane_key k;
    (void)value;

    if (s->streams == STREAMS_MAX || s->rows++ == ROWS_MAX) {
        wk_buf_bytes(&s->resume, key.p, key.n);
        return 1;
    }
    if (im_lane_key_decode(&k, key) != WKIM_OK || !k.stream.n || im_stream_name_seq(k.stream))
        return WKIM_OK;
    const wkim_slice prefix = wk_slice(key.p, (size_t)(k.stream.p - key.p) + k.stream.n);
    if (wk_slice_eq(prefix, wk_buf_slice(&s->previous)))
        return WKIM_OK;
    s->streams++;
    wk_buf_clear(&s->previous);
    wk_buf_bytes(&s->previous, prefix.p, prefix.n);
    const int rc = sweep_is_stale(s->is, &k);
    if (rc == 1)
        wk_buf_bytes(&s->purge, prefix.p, prefix.n);
    return rc < 0 ? rc : WKIM_OK;
}

static void sweep_read(struct im_slot *is, struct wk_call *c)
{
    struct sweep s = { .is = is };
    struct im_event_sweep step;
    int rc = im_event_sweep_decode(&step, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot),
                         step.chunks ? IM_TABLE_CHUNK : IM_TABLE_LANE, WK_LIT(""), step.from,
                         sweep_row, &s);
    step.from = wk_buf_slice(&s.resume);
    step.purge_request = wk_buf_slice(&s.purge);
    im_event_sweep_encode(&c->out, &step);
    c->code = rc < 0 ? rc : s.resume.oom || s.purge.oom || c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&s.previous);
    wk_buf_fini(&s.resume);
    wk_buf_fini(&s.purge);
}

enum wk_call_result im_event_sweep_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_slowly(is, c, sweep_read, NULL);
}
