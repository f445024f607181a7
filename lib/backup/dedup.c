/* See "The order for deduplication" in the README.  A change of the WINDOW_ or FRAME_ constants
 * makes every user's next backup a full one. */
#include "backup/dedup.h"
#include <stdlib.h>
#include "base/hash.h"
#include "base/mem.h"
#include "im/request.h"
#include "proto/record.h"
#include "store/backend.h"
#include "store/key.h"
#include "store/part.h"

#define TIME_BITS 48
#define UNDATED (UINT64_C(1) << TIME_BITS) /* plus column and table: the time of other rows */
#define TABLES (WK_COLUMN_COUNT << 8)
#define LANE_TIME_OFFSET 12 /* of occurred_ms in im_lane_row_encode */
#define BUCKETS_MAX 65536
#define ZONE_BYTES (128u << 10)
#define ZONE_GROWTH 8192 /* zones grow by this fraction of the rows so far: 57,000 for a TiB */
#define WINDOW_BYTES_MIN (2u << 20)
#define WINDOW_OF_OLDER 32
#define WINDOW_OF_ALL 128
#define FRAME_BYTES_MEAN (128u << 10)

enum {
#define IM_TABLE(name, number, ...) TABLE_##name = (number),
#define STORE_TABLE(...)
#include "im/tables.def"
};

/* The rows behind the previous zone up to the key `to` (empty: the column's end), and their times.
 */
/* clang-format off */
#define ZONE(X) X(u32, slot) X(u8, column) X(u64, first) X(u64, last) X(str, to)
IM_REQUEST(zone, ZONE)
/* clang-format on */

struct row {
    wkim_slice key, bytes;
    uint64_t time;
};

struct bucket {
    uint64_t time, bytes;
};

struct wk_dedup {
    const struct wk_backup_source *from;
    struct wk_buf zones;
    uint64_t surveyed, dated, written; /* bytes of rows */
    wk_dedup_frame_fn write;
    void *user;
    struct wk_part part, frame;
    bool has_undated[TABLES];
    unsigned shift; /* so many low bits of a bucket's time are zero */
    size_t n_buckets;
    struct bucket buckets[BUCKETS_MAX];
};

/* ---- rows ------------------------------------------------------------------------------------ */

/* Part of the peer protocol: the node that reads and the node that asks must agree. */
static uint64_t dedup_time(uint8_t column, uint8_t table, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);

    (void)wk_cursor_u8(&c); /* the store's format byte */
    if (table == WK_TABLE_MESSAGE)
        (void)wk_cursor_bytes(&c, WK_RECORD_TIMESTAMP_OFFSET);
    else if (table == TABLE_LANE)
        (void)wk_cursor_bytes(&c, LANE_TIME_OFFSET);
    else if (table != TABLE_REACTION)
        c.bad = true;
    const uint64_t ms = wk_cursor_u64(&c);

    return ms && ms < UNDATED ? ms : UNDATED + ((uint64_t)column << 8 | table);
}

static bool dedup_next_row(struct row *r, uint8_t column, struct wk_cursor *c)
{
    const uint8_t *start = c->p;

    if (!wk_cursor_left(c))
        return false;
    r->key = wk_cursor_str(c);
    const wkim_slice value = wk_cursor_str(c);

    c->bad |= r->key.n == 0;
    if (c->bad)
        return false;
    r->bytes = wk_slice(start, (size_t)(c->p - start));
    r->time = dedup_time(column, r->key.p[0], value);
    return true;
}

static bool dedup_is_in(const void *window, uint8_t column, uint8_t table, wkim_slice value)
{
    const struct wk_backup_window *w = window;
    const uint64_t time = dedup_time(column, table, value);

    return time >= w->first && time <= w->last;
}

int wk_dedup_read(struct wk_part *p, struct wk_store *cut, uint32_t slot,
                  const struct wk_backup_window *window)
{
    return wk_part_read_if(p, cut, slot, window ? dedup_is_in : NULL, window);
}

/* ---- the survey: a histogram of bytes over time, and a zone map ------------------------------ */

static int dedup_compare_buckets(const void *a, const void *b)
{
    const struct bucket *x = a, *y = b;

    return (x->time > y->time) - (x->time < y->time);
}

/* Sorts and merges the buckets, and widens them until half of the array is free. */
static void dedup_compact(struct wk_dedup *d)
{
    qsort(d->buckets, d->n_buckets, sizeof(*d->buckets), dedup_compare_buckets);
    for (;; d->shift++) {
        size_t n = 0;

        for (size_t i = 0; i < d->n_buckets; i++) {
            const struct bucket b = { d->buckets[i].time >> d->shift << d->shift,
                                      d->buckets[i].bytes };

            if (n && d->buckets[n - 1].time == b.time)
                d->buckets[n - 1].bytes += b.bytes;
            else
                d->buckets[n++] = b;
        }
        d->n_buckets = n;
        if (n <= BUCKETS_MAX / 2)
            return;
    }
}

static void dedup_count(struct wk_dedup *d, const struct row *r)
{
    d->surveyed += r->bytes.n;
    if (r->time >= UNDATED) {
        d->has_undated[r->time - UNDATED] = true;
        return;
    }
    d->dated += r->bytes.n;
    d->buckets[d->n_buckets++] = (struct bucket){ r->time, r->bytes.n };
    if (d->n_buckets == BUCKETS_MAX)
        dedup_compact(d);
}

static void dedup_end_zone(struct wk_dedup *d, struct zone *z, wkim_slice to)
{
    z->to = to;
    zone_encode(&d->zones, z);
    *z = (struct zone){ .slot = z->slot, .column = z->column, .first = UINT64_MAX };
}

static int dedup_survey_slot(struct wk_dedup *d, uint32_t slot, wkim_error *err)
{
    struct zone z = { .slot = slot, .first = UINT64_MAX };
    struct wk_part *p = &d->part;
    uint64_t began = d->surveyed;

    p->column = 0;
    do {
        const int rc = d->from->read(d->from->user, slot, NULL, p, err);
        struct wk_cursor c = wk_cursor(wk_buf_slice(&p->rows));

        if (rc != WKIM_OK)
            return rc;
        z.column = p->column;
        for (struct row r; dedup_next_row(&r, p->column, &c);) {
            dedup_count(d, &r);
            z.first = r.time < z.first ? r.time : z.first;
            z.last = r.time > z.last ? r.time : z.last;
            if (d->surveyed - began >= ZONE_BYTES + began / ZONE_GROWTH) {
                dedup_end_zone(d, &z, r.key);
                began = d->surveyed;
            }
        }
        if (c.bad)
            return WKIM_EPROTO;
        if (p->to.n == 0)
            dedup_end_zone(d, &z, WK_LIT(""));
    } while (wk_part_next(p));
    return d->zones.oom ? WKIM_ENOMEM : WKIM_OK;
}

int wk_dedup_survey(struct wk_dedup **out, const struct wk_backup_source *from, uint64_t *row_bytes,
                    wkim_error *err)
{
    struct wk_dedup *d = *out = wk_calloc(1, sizeof(*d));
    int rc = WKIM_OK;

    if (!d)
        return WKIM_ENOMEM;
    d->from = from;
    for (uint32_t slot = 0; rc == WKIM_OK && slot < from->head->slot_count; slot++)
        rc = dedup_survey_slot(d, slot, err);
    dedup_compact(d);
    *row_bytes += d->surveyed;
    return rc;
}

void wk_dedup_free(struct wk_dedup *d)
{
    if (!d)
        return;
    wk_buf_fini(&d->zones);
    wk_part_fini(&d->part);
    wk_part_fini(&d->frame);
    wk_free(d);
}

/* ---- the rows of one window ------------------------------------------------------------------ */

static int dedup_end_frame(struct wk_dedup *d, uint32_t slot, wkim_error *err)
{
    if (d->frame.rows.oom)
        return WKIM_ENOMEM;
    const int rc = d->frame.rows.n ? d->write(d->user, slot, &d->frame, err) : WKIM_OK;

    d->written += d->frame.rows.n;
    wk_buf_clear(&d->frame.rows);
    return rc;
}

/* A row's key decides whether it ends a frame, so a changed row does not shift later frames. */
static int dedup_copy_part(struct wk_dedup *d, uint32_t slot, wkim_error *err)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&d->part.rows));
    int rc = WKIM_OK;

    for (struct row r; rc == WKIM_OK && dedup_next_row(&r, d->part.column, &c);) {
        wk_buf_bytes(&d->frame.rows, r.bytes.p, r.bytes.n);
        if (wk_hash64(r.key.p, r.key.n, 0) % FRAME_BYTES_MEAN < r.bytes.n ||
            d->frame.rows.n >= WK_PART_BYTES)
            rc = dedup_end_frame(d, slot, err);
    }
    return rc;
}

/* From the key `after` to the end of z. */
static int dedup_copy_range(struct wk_dedup *d, const struct wk_backup_window *w, wkim_slice after,
                            const struct zone *z, wkim_error *err)
{
    struct wk_part *p = &d->part;
    int rc;

    p->column = d->frame.column = z->column;
    wk_buf_clear(&p->after);
    wk_buf_clear(&p->to);
    wk_buf_clear(&p->rows);
    wk_buf_bytes(&p->after, after.p, after.n);
    do {
        wk_buf_bytes(&p->to, z->to.p, z->to.n);
        if (p->after.oom || p->to.oom)
            return WKIM_ENOMEM;
        rc = d->from->read(d->from->user, z->slot, w, p, err);
        if (rc == WKIM_OK)
            rc = dedup_copy_part(d, z->slot, err);
    } while (rc == WKIM_OK && !wk_slice_eq(wk_buf_slice(&p->to), z->to) && wk_part_next(p));
    return rc;
}

static bool dedup_overlaps(const struct zone *z, const struct wk_backup_window *w)
{
    return z->first <= w->last && z->last >= w->first;
}

static int dedup_copy_window(struct wk_dedup *d, struct wk_backup_window w, wkim_error *err)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&d->zones));
    wkim_slice after = WK_LIT("");
    int rc = WKIM_OK;

    for (struct zone z, next; rc == WKIM_OK && zone_next(&z, &c);) {
        struct wk_cursor ahead = c;

        if (dedup_overlaps(&z, &w)) {
            if (z.to.n && zone_next(&next, &ahead) && dedup_overlaps(&next, &w))
                continue; /* neighbours are read together */
            rc = dedup_copy_range(d, &w, after, &z, err);
        }
        if (rc == WKIM_OK && z.to.n == 0)
            rc = dedup_end_frame(d, z.slot, err);
        after = z.to;
    }
    return rc;
}

/* ---- choosing the windows -------------------------------------------------------------------- */

/* The end of the longest aligned interval of 2^k ms that begins with the bucket `first` and has at
 * most `limit` bytes.  It has at least that bucket. */
static size_t dedup_interval(const struct wk_dedup *d, size_t first, uint64_t limit)
{
    const struct bucket *b = d->buckets;
    uint64_t bytes = b[first].bytes;
    size_t end = first + 1;

    for (unsigned k = 1; k <= TIME_BITS; k++) {
        const uint64_t interval = b[first].time >> k;
        size_t i = end;

        if (first && b[first - 1].time >> k == interval)
            break;
        for (; i < d->n_buckets && b[i].time >> k == interval; i++)
            bytes += b[i].bytes;
        if (bytes > limit)
            break;
        end = i;
    }
    return end;
}

int wk_dedup_write(struct wk_dedup *d, wk_dedup_frame_fn write, void *user, wkim_error *err)
{
    uint64_t first = 0, older = 0;
    int rc = WKIM_OK;

    d->write = write;
    d->user = user;
    for (size_t i = 0; rc == WKIM_OK && i < d->n_buckets;) {
        const uint64_t share = older / WINDOW_OF_OLDER + d->dated / WINDOW_OF_ALL;
        const uint64_t limit = share > WINDOW_BYTES_MIN ? share : WINDOW_BYTES_MIN;

        for (const size_t end = dedup_interval(d, i, limit); i < end; i++)
            older += d->buckets[i].bytes;
        if (i < d->n_buckets && older - d->written < limit / 8)
            continue; /* too little for a pass of its own */
        const uint64_t next = i < d->n_buckets ? d->buckets[i].time : UNDATED;

        rc = dedup_copy_window(d, (struct wk_backup_window){ first, next - 1 }, err);
        first = next;
    }
    for (uint64_t i = 0; rc == WKIM_OK && i < TABLES; i++) {
        if (d->has_undated[i])
            rc = dedup_copy_window(d, (struct wk_backup_window){ UNDATED + i, UNDATED + i }, err);
    }
    if (rc == WKIM_OK && d->written != d->surveyed)
        return wk_fail(err, WKIM_ECORRUPT, "the snapshots gave other rows when read again");
    return rc;
}
