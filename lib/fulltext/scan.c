/* Walks the matches in the order of their row ids, which is by channel and then newest first.  It
 * skips other channels, and leaves a channel when its remaining messages are too old to be hits. */
#include "fulltext/internal.h"

#include <stdlib.h>

#include "node/node.h"

#define ROW_BYTES_MAX 64
#define QUOTA_EXTRA 8
#define PROGRESS_STEPS 1000

struct span {
    struct ft_channel *channel;
    int64_t first_id, next_id; /* the rows before next_id have been read */
    uint64_t top, skew_ms;
    uint64_t latest_ms; /* no unread row is later */
    bool done;
};

struct scan {
    struct ft_db *db;
    struct ft_query *query; /* until the end, its hits are a heap with the oldest first */
    wkim_slice expression;  /* empty: every message matches */
    int64_t start_s, end_s, now_ms, sender, topic;
    const json_t *types;
    sqlite3_stmt *matches; /* at `id`; NULL before the first seek and after the last match */
    int64_t id;
    uint64_t seek_us; /* the duration of the last seek */
    sqlite3_blob *blob;
};

static int scan_compare_spans(const void *a, const void *b)
{
    const struct span *x = a, *y = b;

    return (x->first_id > y->first_id) - (x->first_id < y->first_id);
}

static void scan_list_spans(struct scan *s, struct wk_buf *out)
{
    for (size_t i = 0; i < s->query->n_channels; i++) {
        struct ft_channel *channel = &s->query->channels[i];
        sqlite3_stmt *row = ft_run(s->db, FT_SPANS, "i", channel->key);

        for (bool more = row != NULL; more; more = ft_step(s->db, row)) {
            const int64_t id = (int64_t)((uint64_t)sqlite3_column_int64(row, 0) % INT32_MAX)
                               << FT_SPAN_BITS;
            const struct span span = { .channel = channel,
                                       .first_id = id,
                                       .next_id = id,
                                       .top = (uint64_t)sqlite3_column_int64(row, 1),
                                       .skew_ms = (uint64_t)sqlite3_column_int64(row, 2),
                                       .latest_ms = UINT64_MAX };

            wk_buf_bytes(out, &span, sizeof(span));
        }
    }
    if (out->oom)
        s->db->error = SQLITE_NOMEM;
    else if (out->n)
        qsort(out->p, out->n / sizeof(struct span), sizeof(struct span), scan_compare_spans);
}

/* Puts `hit` in place of the oldest of n hits. */
static void scan_replace_oldest(struct ft_hit *heap, size_t n, struct ft_hit hit)
{
    size_t at = 0;

    for (size_t child = 1; child < n; at = child, child = 2 * at + 1) {
        child += child + 1 < n && ft_is_older(&heap[child + 1], &heap[child]);
        if (!ft_is_older(&heap[child], &hit))
            break;
        heap[at] = heap[child];
    }
    heap[at] = hit;
}

static void scan_keep(struct ft_query *q, struct ft_hit hit)
{
    if (q->n_hits < FT_HITS_MAX) {
        size_t at = q->n_hits++;

        for (; at && ft_is_older(&hit, &q->hits[(at - 1) / 2]); at = (at - 1) / 2)
            q->hits[at] = q->hits[(at - 1) / 2];
        q->hits[at] = hit;
    } else if (ft_is_older(&q->hits[0], &hit)) {
        scan_replace_oldest(q->hits, q->n_hits, hit);
    }
}

static void scan_sort_hits(struct ft_query *q)
{
    for (size_t n = q->n_hits; n-- > 0;) {
        const struct ft_hit oldest = q->hits[0];

        scan_replace_oldest(q->hits, n, q->hits[n]);
        q->hits[n] = oldest;
        oldest.channel->has_hits = true;
    }
}

static int scan_is_late(void *user)
{
    return wk_now_ms() > ((const struct ft_query *)user)->deadline_ms;
}

static void scan_step(struct scan *s)
{
    if (ft_step(s->db, s->matches))
        s->id = sqlite3_column_int64(s->matches, 0);
    else
        s->matches = NULL;
}

static void scan_seek(struct scan *s, int64_t id)
{
    const uint64_t began = wk_now_us();

    sqlite3_reset(s->matches);
    s->matches = s->expression.n ? ft_run(s->db, FT_MATCHES, "is", id, s->expression)
                                 : ft_run(s->db, FT_ALL, "i", id);
    s->id = s->matches ? sqlite3_column_int64(s->matches, 0) : 0;
    s->seek_us = wk_now_us() - began;
}

/* Moves to the first match at or after `id`.  A seek costs as much as hundreds of steps over one
 * word, or a single step over words that seldom occur together.  So take steps while their measured
 * pace promises to arrive sooner.  Both ways end at the same row. */
static void scan_skip(struct scan *s, int64_t id)
{
    if (!s->matches || s->id >= id)
        return;
    const int64_t from = s->id >> FT_SPAN_BITS;
    const uint64_t began = wk_now_us(), distance = (uint64_t)((id >> FT_SPAN_BITS) - from) + 1;

    for (scan_step(s); s->matches && s->id < id;) {
        const uint64_t now = wk_now_us(), passed = (uint64_t)((s->id >> FT_SPAN_BITS) - from);

        if ((now - began) * distance > s->seek_us * (passed + 1))
            scan_seek(s, id);
        else
            scan_step(s);
    }
}

/* A blob handle keeps its cursor between rows, which a statement does not. */
static bool scan_read(struct scan *s, struct ft_row *row)
{
    uint8_t bytes[ROW_BYTES_MAX];
    int rc = s->blob ? sqlite3_blob_reopen(s->blob, s->id)
                     : sqlite3_blob_open(s->db->sql, "main", "message", "data", s->id, 0, &s->blob);
    const int n = rc ? 0 : sqlite3_blob_bytes(s->blob);

    if (!rc)
        rc = n <= ROW_BYTES_MAX ? sqlite3_blob_read(s->blob, bytes, n, 0) : SQLITE_CORRUPT;
    s->db->error = rc == SQLITE_ERROR ? SQLITE_CORRUPT : rc; /* a match without a row */
    if (!rc)
        *row = ft_row_decode(s->db, wk_slice(bytes, (size_t)n));
    return !s->db->error;
}

static bool scan_passes_filters(const struct scan *s, const struct ft_row *row)
{
    const size_t n_types = s->types ? json_array_size(s->types) : 0;

    if (row->time_ms / 1000 < s->start_s || (s->end_s && row->time_ms / 1000 > s->end_s) ||
        (row->expires_ms && row->expires_ms <= s->now_ms) ||
        (s->sender && s->sender != row->sender) || (s->topic && s->topic != row->topic))
        return false;
    for (size_t i = 0; i < n_types; i++)
        if (json_integer_value(json_array_get(s->types, i)) == row->type)
            return true;
    return !n_types;
}

static bool scan_is_finished(const struct scan *s, const struct span *span)
{
    const struct ft_query *q = s->query;

    return span->done || span->latest_ms / 1000 < (uint64_t)s->start_s ||
           (q->n_hits == FT_HITS_MAX && span->latest_ms < q->hits[0].time_ms);
}

/* Continues with the span until it is finished or has given `quota` hits. */
static void scan_span(struct scan *s, struct span *span, size_t quota)
{
    struct ft_row row;

    for (; quota && !scan_is_finished(s, span); scan_step(s)) {
        span->done = !s->matches || s->id - span->first_id > FT_SPAN_MASK || !scan_read(s, &row);
        if (span->done)
            return;
        span->next_id = s->id + 1;
        span->latest_ms = (uint64_t)row.time_ms + span->skew_ms;
        if (scan_passes_filters(s, &row)) {
            const uint64_t seq = span->top - (uint64_t)(s->id - span->first_id);

            scan_keep(s->query,
                      (struct ft_hit){ span->channel, seq, (uint64_t)row.time_ms, row.digest });
            quota--;
        }
    }
}

static void scan_pass(struct scan *s, struct span *spans, size_t n, size_t quota)
{
    bool started = false;

    for (size_t i = 0; i < n && !s->db->error; i++) {
        if (i && spans[i].first_id == spans[i - 1].first_id)
            continue; /* the request names the channel twice */
        if (scan_is_finished(s, &spans[i]))
            continue;
        if (started)
            scan_skip(s, spans[i].next_id);
        else
            scan_seek(s, spans[i].next_id);
        started = true;
        scan_span(s, &spans[i], quota);
    }
}

void ft_scan(struct ft_db *db, struct ft_query *q, wkim_slice expression)
{
    struct scan s = { .db = db,
                      .query = q,
                      .expression = expression,
                      .start_s = ft_number(q->request, "start_time"),
                      .end_s = ft_number(q->request, "end_time"),
                      .now_ms = (int64_t)wk_clock_wall_ms(q->owner->node->clock),
                      .sender = ft_digest(wk_json_member(q->request, "from_uid")),
                      .topic = ft_digest(wk_json_member(q->request, "topic")),
                      .types = json_object_get(q->request, "payload_types") };
    struct wk_buf list = WK_BUF_INIT;

    ft_exec(db, "BEGIN"); /* one snapshot for all statements */
    sqlite3_progress_handler(db->sql, PROGRESS_STEPS, scan_is_late, q);
    scan_list_spans(&s, &list);
    const size_t n = list.n / sizeof(struct span);
    /* Each channel first gives a little more than an equal share.  That fills the heap with recent
     * hits, so that only the busiest channels need more reading. */
    scan_pass(&s, (void *)list.p, n, FT_HITS_MAX * 5 / 4 / (n ? n : 1) + QUOTA_EXTRA);
    scan_pass(&s, (void *)list.p, n, SIZE_MAX);
    sqlite3_progress_handler(db->sql, 0, NULL, NULL);
    if (db->error && scan_is_late(q))
        db->error = SQLITE_INTERRUPT; /* FTS5 may report it as another error */
    scan_sort_hits(q);
    sqlite3_blob_close(s.blob);
    sqlite3_reset(s.matches);
    (void)sqlite3_exec(db->sql, "ROLLBACK", NULL, NULL, NULL);
    wk_buf_fini(&list);
}
