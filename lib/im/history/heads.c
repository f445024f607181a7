/* Newest numbers and messages of many channels of one slot at once (IM_HEADS). */
#include "im/history/history.h"
#include "im/channel/gaps.h"
#include "im/event/event.h"
#include "im/history/head_cache.h"
#include "im/history/shown.h"

/* A sync asks all slots at once.  One that is longer than these for each is a slow job. */
#define CHANNELS_QUICK 32
#define MESSAGES_QUICK 512
/* A job ends behind these, the rest is another: strangers can aim all their names at one slot. */
#define CHANNELS_JOB (8 * CHANNELS_QUICK)
#define MESSAGES_JOB (8 * MESSAGES_QUICK)

struct scan {
    struct im_head head;
    wkim_slice reader;
    struct wk_buf rows, no;
    uint64_t scanned; /* messages read to count expired ones */
    uint64_t limit, now_ms;
    size_t room; /* for rows */
};

/* The user of an enforced read, else empty. */
static wkim_slice heads_reader(const struct wk_call *c)
{
    struct wk_cursor request = wk_cursor(wk_blob_slice(c->in));

    return c->op == IM_HEADS_AS ? wk_cursor_str(&request) : WK_LIT("");
}

static bool head_take(void *arg, const struct wk_record *r, wkim_slice record)
{
    struct scan *s = arg;

    if (!s->head.newest_seq) {
        s->head.newest_seq = r->message_seq;
        s->head.newest_ms = r->timestamp_ms;
        if (r->client_msg_no.n <= s->room) /* its sender chose how long it is */
            wk_buf_bytes(&s->no, r->client_msg_no.p, r->client_msg_no.n);
        s->room -= s->no.n;
    }
    s->head.cut = s->rows.n + record.n > s->room;
    if (s->head.cut)
        return true;
    wk_buf_str(&s->rows, record);
    return ++s->head.n_recents == s->limit;
}

/* Writes the head with rows and their events as its recents, and takes these from *room. */
static int head_put(struct im_slot *is, struct im_head *h, struct wk_buf *rows, bool memory,
                    wkim_slice reader, size_t *room, struct wk_buf *out)
{
    const int rc =
        rows->oom ? WKIM_ENOMEM : im_events_annotate_for(is, rows, reader, false, memory, *room);

    if (rc < 0)
        return rc;
    h->cut |= rc > 0;
    h->recents = wk_buf_slice(rows);
    *room -= rows->n < *room ? rows->n : *room;
    im_head_encode(out, h);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

static int head_one(struct im_slot *is, wkim_slice uid, const struct im_heads_item *w,
                    struct scan *s, struct wk_buf *out)
{
    const struct im_shown shown = { .key = w->key, .from = w->from, .hidden = w->hidden,
                                    .now_ms = s->now_ms, .each = w->count ? head_take : NULL,
                                    .arg = s };
    struct im_head *h = &s->head;
    struct im_bounds b;

    *h = (struct im_head){ 0 };
    s->limit = w->count;
    wk_buf_clear(&s->rows);
    wk_buf_clear(&s->no);
    int rc = im_shown_scan(is, &shown, &b);
    if (rc != WKIM_OK)
        return rc;
    h->last = b.last;
    h->floor = b.first - 1;
    rc = b.last ? im_head_own(is, &w->key, uid, &h->own) : WKIM_OK;
    if (rc != WKIM_OK)
        return rc;
    uint64_t seen = im_read_to(w->read, w->forced, h->own);
    seen = seen > w->hidden ? seen : w->hidden;
    seen = seen > h->floor ? seen : h->floor;
    struct im_gap_count count;
    rc = im_gaps_count(&(struct im_gaps){ is, w->key, b, s->now_ms }, seen, &count);
    h->holes = count.gaps;
    s->scanned += count.scanned;
    if (rc == WKIM_OK && w->count && seen + h->holes < h->last)
        rc = im_head_mention(is, &w->key, uid, seen, &h->mention_seq);
    if (h->mention_seq > h->last) /* it was stored during this read */
        h->mention_seq = 0;
    if (rc != WKIM_OK)
        return rc;
    s->head.newest_no = wk_buf_slice(&s->no);
    return s->no.oom ? WKIM_ENOMEM
                     : head_put(is, &s->head, &s->rows, false, s->reader, &s->room, out);
}

/* Between its jobs c->number[0] is the room that is left, number[1] the bytes of lines to come. */
static void heads_read(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice in = wk_blob_slice(c->in);
    struct im_heads request;
    struct im_heads_item w;
    int rc = im_heads_decode(&request, in);
    struct wk_cursor cur = wk_cursor(request.items);
    struct scan s = { .now_ms = im_wall_ms(is->im), .room = request.spare };
    uint64_t channels = 0, messages = 0;

    s.reader = heads_reader(c);
    if (c->number[1]) {
        s.room = (size_t)c->number[0];
        cur = wk_cursor(wk_slice(in.p + in.n - c->number[1], (size_t)c->number[1]));
    }
    while (rc == WKIM_OK && channels++ < CHANNELS_JOB &&
           messages + s.scanned < MESSAGES_JOB && im_heads_item_next(&w, &cur)) {
        s.room += w.share;
        if (c->out.n + s.room > IM_ANSWER_BYTES_MAX) /* no node of ours asks for that */
            rc = WKIM_ETOOBIG;
        else
            rc = head_one(is, request.uid, &w, &s, &c->out);
        messages += s.head.n_recents;
    }
    wk_buf_fini(&s.rows);
    wk_buf_fini(&s.no);
    c->code = cur.bad ? WKIM_EPROTO : rc;
    c->number[0] = s.room;
    c->number[1] = c->code == WKIM_OK ? wk_cursor_left(&cur) : 0;
}

/* What only the shard knows of the events gets the room that is left. */
static void heads_annotate(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_buf_slice(&c->out));
    struct wk_buf out = WK_BUF_INIT, rows = WK_BUF_INIT;
    size_t room = (size_t)c->number[0];

    while (c->code == WKIM_OK && wk_cursor_left(&cur) && !cur.bad) {
        struct im_head h;
        (void)im_head_take(&h, &cur);
        wk_buf_clear(&rows);
        wk_buf_bytes(&rows, h.recents.p, h.recents.n);
        room += rows.n;
        c->code = head_put(is, &h, &rows, true, heads_reader(c), &room, &out);
    }
    wk_buf_fini(&rows);
    wk_buf_fini(&c->out);
    c->out = out;
    c->number[0] = room;
}

static void heads_done(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));

    if (c->code == WKIM_OK && c->number[1] &&
        im_read_for_user(is, c, wk_cursor_str(&cur), true, heads_read, heads_done) ==
            WK_CALL_PENDING)
        return;
    if (c->code == WKIM_OK && im_events_in_memory(is))
        heads_annotate(is, c);
    wk_call_finish(c);
}

static bool heads_are_slow(const struct im *im, const struct im_heads *request)
{
    uint64_t channels = 0, messages = 0;
    struct im_heads_item w;

    if (im_quota_of(im, request->uid)->low_priority)
        return true; /* any number of them may stay just below the bounds */
    for (struct wk_cursor cur = wk_cursor(request->items); im_heads_item_next(&w, &cur);) {
        messages += w.count;
        if (++channels > CHANNELS_QUICK || messages > MESSAGES_QUICK)
            return true;
    }
    return false;
}

enum wk_call_result im_heads_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_heads r;

    (void)im_heads_decode(&r, wk_blob_slice(c->in)); /* heads_read reports bad bytes */
    c->number[1] = 0;
    if (heads_are_slow(is->im, &r))
        return im_read_for_user(is, c, r.uid, true, heads_read, heads_done);
    return im_read_small(is, c, r.uid, heads_read, heads_done);
}
