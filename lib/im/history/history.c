/* Reading messages of one channel.  Runs on reader threads, or as a small read. */
#include "im/history/history.h"
#include "im/channel/channel.h"
#include "im/channel/gaps.h"
#include "im/channel/msgno.h"
#include "im/channel/pins.h"
#include "im/event/event.h"
#include "im/history/by_id.h"
#include "im/history/head_cache.h"
#include "im/history/internal.h"
#include "im/history/page.h"
#include "im/skipped.h"

#define PAGE_SMALL 200 /* messages; a longer page is not tried on the shard */
#define PAGE_CACHED 50 /* a longer one would hardly fit into a cached head */

struct collect {
    const struct im *im;
    struct wk_buf *out;
    uint64_t n, limit, first, last;
    uint64_t low; /* for history_take_cached */
    uint64_t now_ms;
    size_t room; /* bytes, but one message always fits; the rest is reported as "more" */
    bool cut;
};

static bool history_shown(const struct im *im, wkim_slice record, uint64_t now_ms)
{
    struct wk_record r;
    return wk_record_decode(&r, record) == WKIM_OK && !im_hidden(im, &r, now_ms);
}

static int history_take(void *arg, uint64_t seq, wkim_slice record)
{
    struct collect *c = arg;

    if (c->n >= c->limit)
        return 1;
    if (c->n && c->out->n + record.n > c->room) {
        c->cut = true;
        return 1;
    }
    if (!history_shown(c->im, record, c->now_ms))
        return 0;
    if (c->n == 0)
        c->first = seq;
    c->last = seq;
    c->n++;
    wk_buf_str(c->out, record);
    return c->n == c->limit;
}

int im_history_reverse(struct wk_buf *b)
{
    struct wk_buf out = WK_BUF_INIT;
    struct wk_cursor c = wk_cursor(wk_buf_slice(b));
    size_t at = b->n;

    if (wk_buf_reserve(&out, b->n) != WKIM_OK)
        return WKIM_ENOMEM;
    out.n = b->n;
    while (wk_cursor_left(&c)) {
        const uint8_t *from = c.p;
        (void)wk_cursor_str(&c);
        size_t n = (size_t)(c.p - from);
        at -= n;
        memcpy(out.p + at, from, n);
    }
    wk_buf_fini(b);
    *b = out;
    return WKIM_OK;
}

static int history_scan_backwards(const struct im_gaps *g, uint64_t low, uint64_t to,
                                  struct collect *col)
{
    int rc = im_gaps_scan(g, low, to, true, history_take, col);

    if (rc >= 0 && !col->out->oom)
        rc = im_history_reverse(col->out);
    uint64_t swap = col->first;
    col->first = col->last;
    col->last = swap;
    return rc;
}

/* The newest messages of low..to.  Going forward costs the storage far less per message than going
 * backwards, so the start is guessed from the numbers; where some are missing, or they are too many
 * bytes, the way back is gone after all. */
static int history_scan_newest(const struct im_gaps *g, uint64_t low, uint64_t to,
                               struct collect *col)
{
    const struct collect fresh = *col;

    if (low > to)
        return WKIM_OK;
    uint64_t from = to - low >= col->limit ? to - col->limit + 1 : low;
    int rc = im_gaps_scan(g, from, to, false, history_take, col);
    if (rc < 0 || col->out->oom || (!col->cut && (col->n == col->limit || from == low)))
        return rc;
    wk_buf_clear(col->out);
    *col = fresh;
    return history_scan_backwards(g, low, to, col);
}

/* Messages up to start and above end.  The window counts numbers, also those that are not given out
 * yet, but not those of deleted messages: paging must not end at a hole. */
static int history_scan_down(const struct im_gaps *g, uint64_t start, uint64_t end,
                             struct collect *col)
{
    const struct im_bounds *b = &g->bounds;
    uint64_t low = end + 1 > b->first ? end + 1 : b->first;

    if (start > b->last) {
        struct im_skips skips;
        const int rc = im_skips_get(g->is->slot, &g->key, &skips);
        const uint64_t due = g->is->restored.skip;
        /* A client may hold lost messages with numbers that the next message will skip. */
        const uint64_t used = b->last + (due > skips.total ? due - skips.total : 0);
        const uint64_t ahead = start > used ? start - used : 0;

        if (rc != WKIM_OK || ahead >= col->limit)
            return rc;
        col->limit -= ahead;
        start = b->last;
    }
    return history_scan_newest(g, low, start, col);
}

static int history_find_shown(void *arg, uint64_t seq, wkim_slice record)
{
    struct collect *c = arg;

    (void)seq;
    c->cut = history_shown(c->im, record, c->now_ms);
    return c->cut;
}

/* Sets col->cut if the channel has a message beyond this page.  As in WuKongIM, that may also be
 * beyond the end of the range. */
static int history_look_beyond(const struct im_gaps *g, const struct im_range *r,
                               struct collect *col)
{
    const bool up = r->pull_up && (r->start || r->end);
    const uint64_t low = up ? col->last + 1 : 1;
    const uint64_t high = up ? UINT64_MAX : col->first - 1;
    const uint64_t next = up ? low : high;
    struct wk_buf row = WK_BUF_INIT;

    col->cut = false;
    if (next < g->bounds.first || next > g->bounds.last)
        return WKIM_OK;
    /* It is usually the next one, and a get costs far less than a scan. */
    if (wk_message_get(wk_slot_store(g->is->slot), wk_slot_id(g->is->slot), &g->key, next, &row) ==
        WKIM_OK)
        (void)history_find_shown(col, next, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return col->cut ? WKIM_OK : im_gaps_scan(g, low, high, !up, history_find_shown, col);
}

static int history_take_cached(void *arg, uint64_t seq, wkim_slice record)
{
    struct collect *c = arg;

    if (seq < c->low)
        return 1;
    if (c->n == c->limit)
        return history_find_shown(c, seq, record);
    (void)history_take(c, seq, record);
    return c->cut;
}

/* The newest page, which also sets col->cut as history_look_beyond would. */
static int history_scan_cached(const struct im_gaps *g, struct collect *col)
{
    col->low = g->bounds.first;
    const int rc = im_head_scan(g->is, &g->key, history_take_cached, col);

    return rc >= 0 && !col->out->oom ? im_history_reverse(col->out) : rc;
}

/* Events are added in two later steps, on the reader thread and on the shard.  So that both know
 * the request, c->stage keeps events_basic, and c->mark the page's limit in bytes with events. */
size_t im_history_page_room(struct wk_call *c, const struct im_range *r)
{
    const uint64_t asked = r->max_bytes;
    const size_t most = asked && asked < IM_PAGE_BYTES_MAX ? (size_t)asked : IM_PAGE_BYTES_MAX;
    const size_t room = im_page_room(c), with_events = most + most / 2;

    c->stage = r->events_basic;
    c->mark = (void *)(uintptr_t)with_events;
    return room < most ? room : most;
}

int im_history_page_events(struct im_slot *is, struct wk_call *c, wkim_slice reader, bool memory)
{
    if (memory && !im_events_in_memory(is))
        return WKIM_OK;
    const int rc =
        im_events_annotate_for(is, &c->out, reader, c->stage, memory, (uintptr_t)c->mark);
    return rc < 0 ? rc : WKIM_OK;
}

int im_history_page(struct im_slot *is, struct wk_call *c, const struct im_range *r)
{
    const uint64_t start = r->start, end = r->end;
    const size_t room = im_history_page_room(c, r);
    struct im_bounds b;
    int rc = im_head_bounds(is, &r->key, &b);

    if (rc != WKIM_OK)
        return rc;
    if (b.first < r->viewer.first_seq)
        b.first = r->viewer.first_seq;
    struct collect col = { .im = is->im, .out = &c->out, .limit = r->limit,
                           .now_ms = im_wall_ms(is->im), .room = room };
    const struct im_gaps g = { is, r->key, b, col.now_ms };
    const bool cached = !start && !end && r->limit <= PAGE_CACHED &&
                        im_head_page_repeats(is, &r->key) && !im_gaps_possible(&g);
    if (r->limit == 0)
        rc = WKIM_OK; /* none */
    else if (cached)
        rc = history_scan_cached(&g, &col);
    else if (start == 0 && end == 0)
        rc = history_scan_newest(&g, b.first, b.last, &col);
    else if (r->pull_up)
        rc = im_gaps_scan(&g, start, end ? end - 1 : UINT64_MAX, false, history_take, &col);
    else if (is->im->opt.version3 && (!start || start > b.last))
        rc = end < b.last ? history_scan_down(&g, b.last, end, &col) : WKIM_OK;
    else if (end <= start)
        rc = history_scan_down(&g, start, end, &col);
    if (rc >= 0)
        rc = im_history_page_events(is, c, r->viewer.uid, false);
    if (rc >= 0 && !cached && col.n && (col.n >= r->limit || col.cut))
        rc = history_look_beyond(&g, r, &col);
    c->number[0] = col.n;
    c->number[1] = col.cut || (r->limit == 0 && !r->viewer.uid.n);
    return rc < 0 ? rc : WKIM_OK;
}

static void history_sync_read(struct im_slot *is, struct wk_call *c)
{
    struct im_range r;

    c->code = im_range_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_history_page(is, c, &r);
}

/* What is looked for within one channel. */
struct find {
    struct im_slot *is;
    struct wk_channel_key key;
    struct im_bounds b;
    uint64_t now_ms;
    struct wk_buf *out;
};

static int history_append_seq(const struct find *f, uint64_t seq)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_slot *is = f->is;

    if (seq < f->b.first)
        return WKIM_OK;
    int rc = wk_message_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &f->key, seq, &row);
    if (rc == WKIM_OK && history_shown(f->is->im, wk_buf_slice(&row), f->now_ms))
        wk_buf_str(f->out, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

#define SEARCHES_QUICK 16           /* by id or client_msg_no, in one call */
#define FINGERPRINTS_QUICK 262144   /* or messages, that they may have to read */

static int history_append_id(const struct find *f, int64_t id)
{
    uint64_t seq;
    const int rc = im_find_id(f->is, &f->key, &f->b, id, &seq);

    return rc == WKIM_OK ? history_append_seq(f, seq) : rc;
}

static int history_find_start(struct find *f, struct im_slot *is, struct wk_channel_key key,
                              struct wk_buf *out)
{
    *f = (struct find){ .is = is, .key = key, .now_ms = im_wall_ms(is->im), .out = out };
    return im_head_bounds(is, &f->key, &f->b);
}

struct giving {
    struct wk_buf found; /* what one look-up brought */
    int (*each)(void *arg, wkim_slice record);
    void *arg;
    uint64_t first_seq;  /* of the viewer */
    struct im_pins pins; /* which the viewer sees all the same */
};

static int history_give(struct giving *g, int rc)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&g->found));

    if (rc == WKIM_OK && g->found.oom)
        rc = WKIM_ENOMEM;
    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        const wkim_slice record = wk_cursor_str(&c);
        struct wk_record r;
        if (wk_record_decode(&r, record) == WKIM_OK &&
            (r.message_seq >= g->first_seq || im_pins_has(&g->pins, r.message_seq)))
            rc = g->each(g->arg, record);
    }
    wk_buf_clear(&g->found);
    return rc;
}

int im_history_each(struct im_slot *is, wkim_slice in, bool over,
                    int (*each)(void *arg, wkim_slice record), void *arg)
{
    struct giving g = { .each = each, .arg = arg };
    struct im_lookup l;
    struct find f;

    if (im_lookup_decode(&l, in) != WKIM_OK)
        return WKIM_EPROTO;
    g.first_seq = l.viewer.first_seq;
    int rc = history_find_start(&f, is, l.key, &g.found);
    if (rc == WKIM_OK && l.pinned_from) {
        rc = im_pins_get(is, &l.key, &g.pins);
        (void)im_pins_remove(&g.pins, 0, l.pinned_from - 1);
    }
    if (over)
        f.now_ms = 0;
    const enum im_msgno_which which = l.oldest ? IM_MSGNO_OLDEST : IM_MSGNO_NEWEST;
    while (rc == WKIM_OK && l.seqs.n--)
        rc = history_give(&g, history_append_seq(&f, wk_cursor_u64(&l.seqs.items)));
    while (rc == WKIM_OK && l.ids.n--)
        rc = history_give(&g, history_append_id(&f, (int64_t)wk_cursor_u64(&l.ids.items)));
    while (rc == WKIM_OK && l.client_msg_nos.n--)
        rc = history_give(&g, im_msgno_lookup(is, &f.key, wk_cursor_str(&l.client_msg_nos.items),
                                              which, f.now_ms, &g.found));
    wk_buf_fini(&g.found);
    return rc;
}

struct answer {
    struct wk_call *call;
    uint64_t payload_bytes, payload_max;
};

static int history_add_answer(void *arg, wkim_slice record)
{
    struct answer *a = arg;
    struct wk_call *c = a->call;
    struct wk_record r;

    if (a->payload_max && wk_record_decode(&r, record) == WKIM_OK)
        a->payload_bytes += r.payload.n;
    if (a->payload_bytes > a->payload_max)
        return WKIM_ETOOBIG;
    wk_buf_str(&c->out, record);
    if (c->out.oom)
        return WKIM_ENOMEM;
    if (c->out.n > IM_ANSWER_BYTES_MAX)
        return WKIM_ETOOBIG;
    return c->out.n > im_answer_room(c) ? WKIM_EBUSY : WKIM_OK;
}

static void history_get_read(struct im_slot *is, struct wk_call *c)
{
    struct im_lookup l;
    int rc = im_lookup_decode(&l, wk_blob_slice(c->in));
    struct answer a = { .call = c, .payload_max = l.payload_max };

    if (rc == WKIM_OK)
        rc = im_history_each(is, wk_blob_slice(c->in), false, history_add_answer, &a);
    if (rc == WKIM_OK)
        rc = im_events_annotate_for(is, &c->out, l.viewer.uid, false, false, im_page_room(c));
    if (rc < 0)
        wk_buf_clear(&c->out);
    c->code = rc < 0 ? rc : WKIM_OK;
}

/* The highest number stays when its message is gone; the newest message is then another one. */
#define GAPS_ROWS_MAX 20000 /* rows further back are taken to be visible */

struct gaps {
    const struct find *f;
    uint64_t wanted, visible, rows, count;
};

static int history_count_gaps(void *arg, uint64_t seq, wkim_slice record)
{
    struct gaps *g = arg;
    const struct im *im = g->f->is->im;
    struct wk_record r;
    const bool shown = wk_record_decode(&r, record) == WKIM_OK &&
                       !im_hidden(im, &r, g->f->now_ms) && !im_is_quiet(im, &r);
    const bool ends = ++g->rows == GAPS_ROWS_MAX;

    g->visible += shown;
    if (shown || ends) /* the scan may leave out the others */
        g->count = g->f->b.last - seq + 1 - g->visible;
    return g->visible == g->wanted || ends;
}

static void history_last_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_channel row = { 0 };
    struct im_last request;
    struct find f;

    c->code = im_last_decode(&request, wk_blob_slice(c->in));
    if (c->code != WKIM_OK)
        return;
    int rc = history_find_start(&f, is, request.key, &c->out);
    struct gaps gaps = { .f = &f, .wanted = request.count };
    struct collect col = { .im = is->im, .out = &c->out, .limit = 1, .now_ms = f.now_ms };
    const struct im_gaps g = { is, f.key, f.b, f.now_ms };
    if (rc == WKIM_OK && request.with_message)
        rc = history_scan_newest(&g, f.b.first, f.b.last, &col);
    if (rc == WKIM_OK && gaps.wanted && f.b.first <= f.b.last)
        rc = im_gaps_scan(&g, f.b.first, f.b.last, true, history_count_gaps, &gaps);
    if (rc >= 0)
        rc = im_events_annotate(is, &c->out, false, false, im_page_room(c));
    if (request.asks_open &&
        wk_channel_get(wk_slot_store(is->slot), c->slot, &request.key, &row) == WKIM_OK && row.open)
        wk_buf_u8(&c->out, true);
    c->number[0] = rc >= 0 ? f.b.last : 0;
    c->number[1] = gaps.count;
    c->code = rc < 0 ? rc : WKIM_OK;
}

/* What only the shard knows of the events. */
static void history_sync_done(struct im_slot *is, struct wk_call *c)
{
    struct im_range r;

    if (c->code == WKIM_OK && im_events_in_memory(is) &&
        im_range_decode(&r, wk_blob_slice(c->in)) == WKIM_OK)
        c->code = im_history_page_events(is, c, r.viewer.uid, true);
    wk_call_finish(c);
}

bool im_history_each_is_slow(struct im_slot *is, wkim_slice in)
{
    struct im_channel *ch;
    struct im_lookup l;

    (void)im_lookup_decode(&l, in); /* bad bytes leave the lists empty */
    const uint64_t numbers = l.client_msg_nos.n + l.ids.n;
    if (numbers > SEARCHES_QUICK)
        return true;
    if (!numbers || im_channel_get(is, l.key.type, l.key.id, &ch) != WKIM_OK)
        return false;
    const uint64_t unused =
        ch->row.retained_from > ch->skipped ? ch->row.retained_from : ch->skipped;
    const bool slow = ch->last_seq - unused + 1 > FINGERPRINTS_QUICK / numbers;
    im_channel_trim(is);
    return slow;
}

static bool history_get_is_small(wkim_slice in)
{
    struct im_lookup l;

    return im_lookup_decode(&l, in) == WKIM_OK && l.seqs.n <= SEARCHES_QUICK && !l.ids.n &&
           !l.client_msg_nos.n;
}

enum wk_call_result im_history_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_range r = { .limit = 0 };

    if (c->op == IM_MESSAGE_SYNC && im_range_decode(&r, wk_blob_slice(c->in)) == WKIM_OK &&
        r.limit > IM_PAGE_QUICK)
        return im_read_slowly(is, c, history_sync_read, history_sync_done);
    if (c->op == IM_MESSAGE_GET && im_history_each_is_slow(is, wk_blob_slice(c->in)))
        return im_read_slowly(is, c, history_get_read, NULL);
    if (c->op == IM_MESSAGE_SYNC && r.limit <= PAGE_SMALL)
        return im_read_small(is, c, WK_LIT(""), history_sync_read, history_sync_done);
    if (c->op == IM_MESSAGE_SYNC)
        return im_read_then(is, c, history_sync_read, history_sync_done);
    if (c->op == IM_MESSAGE_GET && history_get_is_small(wk_blob_slice(c->in)))
        return im_read_small(is, c, WK_LIT(""), history_get_read, NULL);
    if (c->op == IM_MESSAGE_GET)
        return im_read(is, c, history_get_read);
    return im_read_small(is, c, WK_LIT(""), history_last_read, NULL);
}
