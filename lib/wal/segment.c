/* Segment files: creation, reuse of purged ones, the write at the end, state records. */
#include "wal/internal.h"
#include <stdarg.h>
#include <stdio.h>
#include "base/hash.h"

#define PAGE_BYTES 4096u
#define RESERVE_MIN_BYTES (256u << 10)

void wk_wal_seg_name(char out[WK_WAL_NAME_BYTES], uint32_t seq)
{
    snprintf(out, WK_WAL_NAME_BYTES, "%010u.seg", seq);
}

void wk_wal_spare_name(char out[WK_WAL_NAME_BYTES], uint32_t seq)
{
    snprintf(out, WK_WAL_NAME_BYTES, "%010u.old", seq);
}

void wk_wal_tell(const struct wk_wal *l, const char *fmt, ...)
{
    char text[200];
    va_list ap;

    if (!l->opt.tell)
        return;
    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    l->opt.tell(l->opt.user, text);
}

/* A failed write or sync may have lost pages the kernel no longer knows about: nothing is written
 * behind them again. */
int wk_wal_broken(struct wk_wal *l, struct wkim_error *err, int rc, const char *what)
{
    pthread_mutex_lock(&l->mu);
    l->failed = rc;
    pthread_mutex_unlock(&l->mu);
    return wk_fail(err, rc, "log: %s failed (%s)", what, wkim_strerror(rc));
}

int wk_wal_seg_add(struct wk_wal *l, const struct wk_wal_seg *s)
{
    struct wk_wal_seg *copy = wk_memdup(s, sizeof(*s));

    if (!copy)
        return WKIM_ENOMEM;
    pthread_mutex_lock(&l->mu);
    int rc = wk_wal_grow(&l->segs, &l->seg_cap, l->n_segs + 1, sizeof(copy));
    if (rc == WKIM_OK)
        l->segs[l->n_segs++] = copy;
    pthread_mutex_unlock(&l->mu);
    if (rc)
        wk_free(copy);
    return rc;
}

void wk_wal_seg_close(struct wk_wal *l, struct wk_wal_seg *s)
{
    l->fs.close(l->fs.user, s->fd);
    wk_free(s);
}

struct wk_wal_seg *wk_wal_seg_ref(struct wk_wal *l, uint32_t seq)
{
    size_t lo = 0, hi = l->n_segs; /* numbers may be missing */

    while (lo < hi) {
        const size_t mid = lo + (hi - lo) / 2;
        if (l->segs[mid]->seq < seq)
            lo = mid + 1;
        else
            hi = mid;
    }
    if (lo == l->n_segs || l->segs[lo]->seq != seq)
        return NULL;
    l->segs[lo]->refs++;
    return l->segs[lo];
}

int wk_wal_set_aside(struct wk_wal *l, uint32_t seq)
{
    char from[WK_WAL_NAME_BYTES], to[WK_WAL_NAME_BYTES];
    int fd, rc = WKIM_OK;

    wk_wal_seg_name(from, seq);
    for (unsigned i = 0; rc == WKIM_OK; i++) { /* a name that is free */
        snprintf(to, sizeof(to), i ? "%010u-%u.aside" : "%010u.aside", seq, i);
        rc = l->fs.open(l->fs.user, to, false, &fd);
        if (rc == WKIM_OK)
            l->fs.close(l->fs.user, fd);
    }
    if (rc == WKIM_ENOTFOUND)
        rc = l->fs.rename(l->fs.user, from, to);
    if (rc == WKIM_OK)
        wk_wal_tell(l, "%s is kept as %s", from, to);
    return rc;
}

void wk_wal_seg_unref(struct wk_wal *l, struct wk_wal_seg *s)
{
    pthread_mutex_lock(&l->mu);
    bool last = --s->refs == 0 && s->dead;
    pthread_mutex_unlock(&l->mu);
    if (last)
        wk_wal_seg_close(l, s);
}

/* A purged file under a new name.  It is opened first: without a descriptor it stays a spare. */
static int segment_spare_use(struct wk_wal *l, const char *name, int *fd)
{
    char spare[WK_WAL_NAME_BYTES];

    pthread_mutex_lock(&l->mu);
    const uint32_t seq = l->n_spares ? l->spares[--l->n_spares] : 0;
    pthread_mutex_unlock(&l->mu);
    if (seq == 0)
        return WKIM_ENOTFOUND;
    wk_wal_spare_name(spare, seq);
    int rc = l->fs.open(l->fs.user, spare, false, fd);
    if (rc == WKIM_OK && (rc = l->fs.rename(l->fs.user, spare, name)) != WKIM_OK)
        l->fs.close(l->fs.user, *fd);
    pthread_mutex_lock(&l->mu);
    if (rc && rc != WKIM_ENOTFOUND && l->n_spares < WK_WAL_SPARES_MAX)
        l->spares[l->n_spares++] = seq;
    pthread_mutex_unlock(&l->mu);
    return rc;
}

/* Overwriting blocks that were written before needs no metadata in the sync (README: figures);
 * a fresh file gets its blocks reserved, which is the second best. */
static int segment_file_new(struct wk_wal *l, struct wk_wal_seg *s)
{
    char name[WK_WAL_NAME_BYTES];

    wk_wal_seg_name(name, s->seq);
    int rc = segment_spare_use(l, name, &s->fd);
    s->fresh = rc == WKIM_ENOTFOUND;
    s->reserved = s->fresh ? 0 : l->opt.segment_bytes;
    return !s->fresh ? rc : l->fs.open(l->fs.user, name, true, &s->fd);
}

/* Reserves blocks in growing steps, so that a log that is hardly used stays small.  A failure is no
 * error: the writes will tell. */
static void segment_reserve(struct wk_wal *l, struct wk_wal_seg *s, uint64_t end)
{
    const uint64_t ahead = end + end / 8 + RESERVE_MIN_BYTES;

    if (end <= s->reserved || end >= l->opt.segment_bytes)
        return;
    s->reserved = ahead < l->opt.segment_bytes ? ahead : l->opt.segment_bytes;
    (void)l->fs.allocate(l->fs.user, s->fd, s->reserved);
}

static int segment_head_write(struct wk_wal *l, const struct wk_wal_seg *s, uint64_t prev_end)
{
    uint8_t block[WK_WAL_DATA_OFF] = { 0 };
    const struct wk_wal_seg_head h = { .version = WK_WAL_VERSION,
                                       .seq = s->seq,
                                       .salt = s->salt,
                                       .next_salt = s->next_salt,
                                       .prev_end = prev_end };
    const wkim_slice part = wk_slice(block, sizeof(block));

    wk_wal_seg_head_encode(block, &h);
    wk_wal_seg_head_encode(block + WK_WAL_HEAD_COPY_OFF, &h);
    pthread_mutex_lock(&l->mu);
    l->bytes_written += sizeof(block);
    pthread_mutex_unlock(&l->mu);
    return l->fs.pwritev(l->fs.user, s->fd, &part, 1, 0);
}

int wk_wal_state_reserve(struct wk_wal *l)
{
    size_t need = WK_WAL_HEAD_BYTES + (l->n_groups + 1) * WK_WAL_STATE_BYTES;

    if (wk_wal_grow(&l->scratch, &l->scratch_cap, need, 1) ||
        wk_wal_grow(&l->parts, &l->part_cap, 2, sizeof(*l->parts)))
        return WKIM_ENOMEM;
    return WKIM_OK;
}

static int segment_start(struct wk_wal *l, const struct wk_wal_seg *s, uint64_t prev_end,
                         struct wkim_error *err)
{
    int rc = segment_head_write(l, s, prev_end);

    if (rc)
        return wk_fail(err, rc, "log: a segment header cannot be written");
    rc = wk_wal_state_write(l, true, false, NULL, err);
    if (rc == WKIM_OK)
        rc = wk_wal_sync(l, err);
    if (rc)
        return rc;
    wk_wal_current(l)->head_end = wk_wal_current(l)->end;
    rc = l->fs.sync_dir(l->fs.user);
    return rc ? wk_fail(err, rc, "log: the folder cannot be synced") : WKIM_OK;
}

/* A half-made segment is taken back.  Its header may be on the disk and says where the one
 * before it ends: that one is not written any more (the caller reports a broken log). */
static void segment_start_undo(struct wk_wal *l, uint64_t durable, uint64_t kept)
{
    char name[WK_WAL_NAME_BYTES];

    pthread_mutex_lock(&l->mu);
    struct wk_wal_seg *s = l->segs[--l->n_segs];
    for (size_t i = 0; i < l->n_groups; i++)
        l->groups[i]->mark_dirty = true;
    l->durable = durable;
    pthread_mutex_unlock(&l->mu);
    l->kept = kept;
    l->n_parts = l->scratch_n = l->parts_bytes = 0;
    wk_wal_seg_name(name, s->seq);
    wk_wal_seg_close(l, s);
    (void)l->fs.unlink(l->fs.user, name); /* gives its room back; the next attempt replaces it */
}

int wk_wal_seg_switch(struct wk_wal *l, struct wkim_error *err)
{
    const struct wk_wal_seg *prev = l->n_segs ? wk_wal_current(l) : NULL;
    struct wk_wal_seg s = { .end = WK_WAL_DATA_OFF };
    int rc;

    if (wk_wal_state_reserve(l))
        return wk_fail(err, WKIM_ENOMEM, "log: no memory for a segment");
    if (prev) {
        rc = wk_wal_sync(l, err);
        if (rc)
            return rc;
    }
    const uint64_t durable = l->durable, kept = l->kept;
    s.seq = prev ? prev->seq + 1 : l->purged_to;
    if (s.seq < l->next_seq)
        s.seq = l->next_seq;
    s.salt = prev ? prev->next_salt : wk_rng_next(&l->rng);
    s.next_salt = wk_rng_next(&l->rng);
    s.crc_seed = wk_wal_crc_seed(s.salt, s.seq);
    rc = segment_file_new(l, &s);
    if (rc)
        return wk_fail(err, rc, "log: a segment cannot be created (%s)", wkim_strerror(rc));
    rc = wk_wal_seg_add(l, &s);
    if (rc) {
        l->fs.close(l->fs.user, s.fd);
        return wk_fail(err, rc, "log: no memory for a segment");
    }
    rc = segment_start(l, &s, prev ? wk_wal_pos(prev->seq, prev->end) : 0, err);
    if (rc) {
        segment_start_undo(l, durable, kept);
        return wk_wal_broken(l, NULL, rc, "creating a segment");
    }
    l->named = s.seq;
    wk_wal_tally_open(l);
    wk_wal_tally_write(l);
    return WKIM_OK;
}

/* Whole pages are written: in a file that was written before, the kernel would have to read the
 * rest of the last one from the disk first.  The zeros behind the end are written over later. */
int wk_wal_flush(struct wk_wal *l, struct wkim_error *err)
{
    static const uint8_t zeros[PAGE_BYTES];
    struct wk_wal_seg *cur = wk_wal_current(l);

    if (l->n_parts == 0)
        return WKIM_OK;
    segment_reserve(l, cur, cur->end + l->parts_bytes);
    const size_t over = (cur->end + l->parts_bytes) % PAGE_BYTES;
    if (over) /* the room was made with the parts */
        l->parts[l->n_parts++] = wk_slice(zeros, PAGE_BYTES - over);
    int rc = l->fs.pwritev(l->fs.user, cur->fd, l->parts, l->n_parts, cur->end);
    if (rc)
        return wk_wal_broken(l, err, rc, "write");
    pthread_mutex_lock(&l->mu);
    cur->end += l->parts_bytes;
    l->bytes_written += l->parts_bytes;
    pthread_mutex_unlock(&l->mu);
    l->n_parts = 0;
    l->parts_bytes = 0;
    l->scratch_n = 0;
    return WKIM_OK;
}

static size_t segment_lines_put(struct wk_wal *l, uint8_t *p, bool dirty_only)
{
    struct wk_wal_group_line line;
    size_t n = 0;

    for (size_t i = 0; i < l->n_groups; i++) {
        struct wk_wal_group *g = l->groups[i];
        if (!g->known || (dirty_only && !g->mark_dirty))
            continue;
        wk_wal_group_line(g, &line);
        wk_wal_line_encode(p + n++ * WK_WAL_STATE_BYTES, &line);
        g->mark_dirty = false;
    }
    return n;
}

int wk_wal_state_write(struct wk_wal *l, bool full, bool dirty_only,
                       const struct wk_wal_group_line *extra, struct wkim_error *err)
{
    struct wk_wal_seg *cur = wk_wal_current(l);
    size_t n = 0;

    WK_ASSERT(l->n_parts == 0 && l->scratch_n == 0);
    uint8_t *body = l->scratch + WK_WAL_HEAD_BYTES;
    if (extra)
        wk_wal_line_encode(body + n++ * WK_WAL_STATE_BYTES, extra);
    if (full || dirty_only) {
        pthread_mutex_lock(&l->mu);
        n += segment_lines_put(l, body + n * WK_WAL_STATE_BYTES, dirty_only);
        pthread_mutex_unlock(&l->mu);
    }
    const size_t len = WK_WAL_HEAD_BYTES + n * WK_WAL_STATE_BYTES;
    const struct wk_wal_record r = {
        .len = (uint32_t)len,
        .group = WK_WAL_NO_GROUP,
        .kind = WK_WAL_STATE,
        .flags = (uint8_t)((full ? WK_WAL_FULL : 0) | (l->damaged ? WK_WAL_DAMAGED : 0)),
        .durable = l->durable,
        .first = l->purged_to,
        .n = (uint32_t)n,
        .body_crc = wk_crc32c(cur->crc_seed, body, n * WK_WAL_STATE_BYTES),
    };
    wk_wal_record_encode(l->scratch, &r, cur->crc_seed);
    l->parts[0] = wk_slice(l->scratch, len);
    l->n_parts = 1;
    l->parts_bytes = l->scratch_n = len;
    return wk_wal_flush(l, err);
}
