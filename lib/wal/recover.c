/* Opening a log: list, read headers, replay records, cut the torn tail (README, "Recovery"). */
#include "wal/internal.h"
#include <stdlib.h>

#define REWRITE_BYTES 262144u

struct names {
    uint32_t *seqs, *spares;
    size_t n, cap, n_spares, spare_cap;
    int rc;
};

struct file {
    struct wk_wal_seg_head head;
    bool head_ok, salted; /* salted: the salt is known, from the header or from the one before */
    uint64_t size;
};

static void recover_name_each(void *arg, const char *name)
{
    struct names *a = arg;
    uint64_t seq = 0;
    size_t i = 0;

    for (; i < 10 && name[i] >= '0' && name[i] <= '9'; i++)
        seq = seq * 10 + (uint64_t)(name[i] - '0');
    if (i < 10 || seq == 0 || seq >= UINT32_MAX || a->rc)
        return;
    if (strcmp(name + 10, ".seg") == 0) {
        a->rc = wk_wal_grow(&a->seqs, &a->cap, a->n + 1, sizeof(*a->seqs));
        if (a->rc == WKIM_OK)
            a->seqs[a->n++] = (uint32_t)seq;
    } else if (strcmp(name + 10, ".old") == 0) {
        a->rc = wk_wal_grow(&a->spares, &a->spare_cap, a->n_spares + 1, sizeof(*a->spares));
        if (a->rc == WKIM_OK)
            a->spares[a->n_spares++] = (uint32_t)seq;
    }
}

static int recover_compare_seq(const void *a, const void *b)
{
    const uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return x < y ? -1 : x > y;
}

static int recover_unlink_seg(struct wk_wal *l, uint32_t seq, bool spare)
{
    char name[WK_WAL_NAME_BYTES];

    if (l->opt.read_only)
        return WKIM_OK;
    if (spare)
        wk_wal_spare_name(name, seq);
    else
        wk_wal_seg_name(name, seq);
    return l->fs.unlink(l->fs.user, name);
}

/* More spares than we keep. */
static int recover_tidy(struct wk_wal *l, const struct names *a)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < a->n_spares; i++) {
        if (l->n_spares < WK_WAL_SPARES_MAX)
            l->spares[l->n_spares++] = a->spares[i];
        else
            rc = recover_unlink_seg(l, a->spares[i], true);
    }
    return rc;
}

static int recover_file_open(struct wk_wal *l, uint32_t seq, struct file *f,
                             const struct file *prev, struct wkim_error *err)
{
    struct wk_wal_seg s = {.seq = seq, .end = WK_WAL_DATA_OFF};
    const bool follows = prev && prev->head_ok && wk_wal_current(l)->seq + 1 == seq;
    uint8_t block[WK_WAL_DATA_OFF] = {0};
    char name[WK_WAL_NAME_BYTES];

    wk_wal_seg_name(name, seq);
    int rc = l->fs.open(l->fs.user, name, false, &s.fd);
    if (rc)
        return wk_fail(err, rc, "log: cannot open %s", name);
    rc = l->fs.size(l->fs.user, s.fd, &f->size);
    wkim_ssize got = rc ? rc : l->fs.pread(l->fs.user, s.fd, block, sizeof(block), 0);
    if (got < 0)
        rc = wk_fail(err, (int)got, "log: cannot read %s", name);
    f->head_ok = rc == WKIM_OK && (wk_wal_seg_head_decode(&f->head, block) ||
                                   wk_wal_seg_head_decode(&f->head, block + WK_WAL_HEAD_COPY_OFF));
    if (f->head_ok && f->head.version > WK_WAL_VERSION)
        rc = wk_fail(err, WKIM_EVERSION, "log: %s has version %u, newer than %d", name,
                     f->head.version, WK_WAL_VERSION);
    f->head_ok = f->head_ok && f->head.seq == seq;
    f->salted = f->head_ok || follows;
    if (!f->head_ok)
        f->head = (struct wk_wal_seg_head){.salt = f->salted ? prev->head.next_salt : 0,
                                           .next_salt = wk_rng_next(&l->rng)};
    s.salt = f->head.salt;
    s.next_salt = f->head.next_salt;
    s.crc_seed = wk_wal_crc_seed(s.salt, seq);
    if (rc == WKIM_OK)
        rc = wk_wal_seg_add(l, &s);
    if (rc)
        l->fs.close(l->fs.user, s.fd);
    return rc;
}

/* Was what lies at `off` synced?  The tally may say so, or a record behind it: its header is
 * enough. `*whole`: a whole record was found at all. */
static bool recover_synced_at(struct wk_wal_scan *s, const struct wk_wal_tally *t, uint64_t off,
                              bool *whole)
{
    const uint64_t pos = wk_wal_pos(s->seg->seq, off);
    struct wk_wal_record r;
    const uint8_t *p;

    if (t->bytes && wk_wal_pos_seq(t->pos) == s->seg->seq && t->pos > pos)
        return true;
    while (off + WK_WAL_HEAD_BYTES <= s->size && s->rc == WKIM_OK) {
        const enum wk_wal_found found = wk_wal_scan_record(s, off, &r, &p);
        if (found != WK_WAL_NOTHING && r.durable > pos)
            return true;
        *whole = *whole || found == WK_WAL_WHOLE;
        off += found == WK_WAL_WHOLE ? wk_wal_align(r.len) : 8;
    }
    return false;
}

static bool recover_any_magic(struct wk_wal_scan *s, uint64_t off)
{
    const uint8_t *p;

    for (; (p = wk_wal_scan_at(s, off, 8)) != NULL; off += 8) {
        if (wk_wal_record_magic(p))
            return true;
    }
    return false;
}

/* The newest file counts only when its creation had been completed: header and the state of all
 * groups.  Otherwise nothing in it was ever acknowledged, unless something proves a sync. */
static bool recover_started(struct wk_wal_scan *s, const struct wk_wal_tally *t,
                            const struct file *f, bool only)
{
    struct wk_wal_record r;
    const uint8_t *p;
    bool whole = false;

    if (!f->salted)
        return !only || s->seg->seq != 1 ||
               recover_any_magic(s, WK_WAL_DATA_OFF + WK_WAL_HEAD_BYTES);
    if (f->head_ok && wk_wal_scan_record(s, WK_WAL_DATA_OFF, &r, &p) == WK_WAL_WHOLE &&
        r.kind == WK_WAL_STATE && r.flags & WK_WAL_FULL)
        return true;
    return recover_synced_at(s, t, WK_WAL_DATA_OFF, &whole);
}

/* Removed only when the tally knows that the log had not come to it. */
static int recover_drop_unstarted(struct wk_wal *l, const struct wk_wal_tally *t,
                                  const struct file *files, size_t *n)
{
    struct wk_wal_scan s;

    if (*n == 0)
        return WKIM_OK;
    wk_wal_scan_init(&s, l, wk_wal_current(l), files[*n - 1].size);
    const bool keep = recover_started(&s, t, &files[*n - 1], *n == 1);
    const int rc = s.rc;
    wk_wal_scan_fini(&s);
    if (keep || rc)
        return rc;
    const uint32_t seq = wk_wal_current(l)->seq;
    wk_wal_seg_close(l, l->segs[--l->n_segs]);
    --*n;
    if (t->bytes && wk_wal_pos_seq(t->pos) + 1 == seq)
        return recover_unlink_seg(l, seq, false);
    return l->opt.read_only ? WKIM_OK : wk_wal_set_aside(l, seq);
}

/* Segments are missing between others.  Behind the mark of a purge those in front are leftovers
 * of it; the newest segment has the latest mark. */
static int recover_drop_purged(struct wk_wal *l, struct file *files, size_t *n)
{
    uint64_t off = WK_WAL_DATA_OFF, mark = 0;
    struct wk_wal_scan s;
    struct wk_wal_record r;
    const uint8_t *p;
    int rc = WKIM_OK;

    if (*n < 2 || l->segs[*n - 1]->seq - l->segs[0]->seq == *n - 1)
        return WKIM_OK;
    wk_wal_scan_init(&s, l, wk_wal_current(l), files[*n - 1].size);
    while (wk_wal_scan_next(&s, &off, &r) == WK_WAL_WHOLE) {
        if (r.kind == WK_WAL_STATE && r.first > mark)
            mark = r.first;
        off += wk_wal_align(r.len);
        if (wk_wal_scan_record(&s, off, &r, &p) == WK_WAL_NOTHING)
            break;
    }
    rc = s.rc;
    wk_wal_scan_fini(&s);
    while (rc == WKIM_OK && *n > 1 && l->segs[0]->seq < mark) {
        rc = recover_unlink_seg(l, l->segs[0]->seq, false);
        wk_wal_seg_close(l, l->segs[0]);
        memmove(l->segs, l->segs + 1, --l->n_segs * sizeof(struct wk_wal_seg *));
        memmove(files, files + 1, --*n * sizeof(*files));
    }
    return rc;
}

/* Damage at `off` before the durable point: charge it to its group when the header survived, else
 * to everybody; returns where to go on. */
static uint64_t recover_damage_at(struct wk_wal_replay *y, struct wk_wal_scan *s, uint64_t off,
                                  uint64_t limit, const struct wk_wal_record *head)
{
    struct wk_wal_record r;

    if (head && off + head->len <= limit) {
        wk_wal_tell(y->l, "%010u.seg is damaged at byte %llu, in a record of group %u",
                    s->seg->seq, (unsigned long long)off, head->group);
        wk_wal_replay_lost(y, head);
        return off + wk_wal_align(head->len);
    }
    if (off + WK_WAL_HEAD_BYTES > s->size)
        wk_wal_tell(y->l, "%010u.seg is cut off at byte %llu, it was synced up to %llu",
                    s->seg->seq, (unsigned long long)s->size, (unsigned long long)limit);
    else
        wk_wal_tell(y->l, "%010u.seg is damaged at byte %llu", s->seg->seq,
                    (unsigned long long)off);
    wk_wal_replay_damage(y);
    off += 8;
    return wk_wal_scan_next(s, &off, &r) == WK_WAL_WHOLE && off < limit ? off : limit;
}

/* Where the records of a segment end at least, when something tells; else the size of the file. */
static uint64_t recover_limit_of(const struct wk_wal_replay *y, const struct wk_wal_seg *seg,
                                 const struct file *f, const struct file *next, bool *known)
{
    const struct wk_wal_tally *t = &y->tally;

    *known = next && next->head_ok && wk_wal_pos_seq(next->head.prev_end) == seg->seq;
    if (*known)
        return wk_wal_pos_off(next->head.prev_end);
    if (t->bytes && wk_wal_pos_seq(t->pos) == seg->seq && wk_wal_pos_off(t->pos) > f->size)
        return wk_wal_pos_off(t->pos);
    return f->size;
}

static bool recover_follows(struct wk_wal_scan *s, uint64_t off)
{
    struct wk_wal_record r;

    return wk_wal_scan_next(s, &off, &r) == WK_WAL_WHOLE;
}

/* `next`: the file behind this one, NULL for the newest. `*dirty`: the newest must not be
 * continued. */
static int recover_replay_segment(struct wk_wal_replay *y, struct wk_wal_seg *seg,
                                  const struct file *f, const struct file *next, bool *dirty)
{
    bool end_known;
    const uint64_t limit = recover_limit_of(y, seg, f, next, &end_known);
    uint64_t off = WK_WAL_DATA_OFF;
    struct wk_wal_scan s;
    struct wk_wal_record r;
    const uint8_t *p;

    wk_wal_scan_init(&s, y->l, seg, f->size);
    if (!f->salted) {
        wk_wal_tell(y->l, "%010u.seg cannot be read: its header is damaged", seg->seq);
        wk_wal_replay_damage(y);
        off = limit;
    }
    while (off < limit && y->rc == WKIM_OK && s.rc == WKIM_OK) {
        const enum wk_wal_found found = wk_wal_scan_record(&s, off, &r, &p);
        if (found == WK_WAL_WHOLE && off + r.len <= limit) {
            wk_wal_replay_record(y, &r, wk_wal_pos(seg->seq, off), p);
            off += wk_wal_align(r.len);
            continue;
        }
        if (!end_known && !recover_synced_at(&s, &y->tally, off, dirty)) {
            /* Its end was to be told by the next header.  A whole one that does not was written
             * while this file was away, or has a missing one in front of it, which is told. */
            if (next && !next->head_ok)
                wk_wal_replay_damage(y);
            break;
        }
        /* A start that found the end damaged has named the size of the file instead, and has
         * noted what each group lacks: that tells whether anything is missing here. */
        if (end_known && limit == f->size && found == WK_WAL_NOTHING && !recover_follows(&s, off))
            break;
        off = recover_damage_at(y, &s, off, limit, found == WK_WAL_HEAD_ONLY ? &r : NULL);
        *dirty = true;
    }
    seg->end = wk_wal_align(off);
    if (!f->head_ok)
        *dirty = true;
    wk_wal_scan_fini(&s);
    return y->rc ? y->rc : s.rc;
}

/* The tally of another log, or of one that went on without it. */
static bool recover_tally_fits(const struct wk_wal *l, const struct wk_wal_tally *t,
                               const struct file *files)
{
    const uint32_t seq = wk_wal_pos_seq(t->pos);

    for (size_t i = 0; i < l->n_segs; i++) {
        if (l->segs[i]->seq == seq)
            return !files[i].head_ok || files[i].head.salt == t->salt;
    }
    return l->n_segs == 0 || seq > l->segs[0]->seq;
}

static int recover_replay_all(struct wk_wal_replay *y, const struct file *files, size_t n,
                              bool *dirty)
{
    struct wk_wal *l = y->l;
    const uint32_t told = y->tally.bytes ? wk_wal_pos_seq(y->tally.pos) : 0;
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < n; i++) {
        *dirty = false;
        if (i > 0 && l->segs[i]->seq != l->segs[i - 1]->seq + 1) {
            wk_wal_tell(l, "%010u.seg to %010u.seg are missing", l->segs[i - 1]->seq + 1,
                        l->segs[i]->seq - 1);
            wk_wal_replay_damage(y);
        }
        rc = recover_replay_segment(y, l->segs[i], &files[i], i + 1 < n ? &files[i + 1] : NULL,
                                    dirty);
    }
    if (rc == WKIM_OK && n > 0 && l->purged_to < l->segs[0]->seq)
        wk_wal_tell(l, "%010u.seg to %010u.seg are missing", l->purged_to, l->segs[0]->seq - 1);
    if (told > (n ? l->segs[n - 1]->seq : 0)) { /* the newest is gone; its number stays free */
        wk_wal_tell(l, "%010u.seg, the newest one, is missing", told);
        wk_wal_replay_damage(y);
        l->next_seq = told + 1;
        *dirty = true;
    }
    if (rc == WKIM_OK)
        wk_wal_replay_end(y);
    return rc ? rc : y->rc;
}

/* What was read may be in the page cache only, and after a failed sync of an earlier run the kernel
 * may take those pages for clean: write again what no record proves to be synced. */
static int recover_tail_rewrite(struct wk_wal *l, uint64_t durable)
{
    struct wk_wal_seg *cur = wk_wal_current(l);
    uint64_t off = wk_wal_pos_seq(durable) == cur->seq ? wk_wal_pos_off(durable) : 0;
    uint64_t end = 0;
    struct wk_wal_scan s;
    int rc = l->fs.size(l->fs.user, cur->fd, &end);

    if (end > cur->end) /* it may also lack the padding of the last record */
        end = cur->end;
    wk_wal_scan_init(&s, l, cur, end);
    while (rc == WKIM_OK && off < end) {
        const size_t n = end - off < REWRITE_BYTES ? (size_t)(end - off) : REWRITE_BYTES;
        const uint8_t *p = wk_wal_scan_at(&s, off, n);
        const wkim_slice part = wk_slice(p, n);
        if (!p)
            rc = s.rc ? s.rc : WKIM_EIO;
        else
            rc = l->fs.pwritev(l->fs.user, cur->fd, &part, 1, off);
        off += n;
    }
    wk_wal_scan_fini(&s);
    return rc;
}

static int recover_settle(struct wk_wal *l, const struct names *a, uint64_t durable, bool dirty,
                          struct wkim_error *err)
{
    int rc = recover_tidy(l, a);

    if (rc == WKIM_OK)
        rc = l->fs.sync_dir(l->fs.user);
    if (rc == WKIM_OK && l->n_segs > 0)
        rc = recover_tail_rewrite(l, durable);
    if (rc)
        return wk_fail(err, rc, "log: cannot tidy the folder");
    wk_wal_tally_open(l);
    l->named = l->n_segs ? wk_wal_current(l)->seq : 0;
    if (l->n_segs > 0)
        rc = wk_wal_sync(l, err);
    if (rc == WKIM_OK && (l->n_segs == 0 || dirty))
        rc = wk_wal_seg_switch(l, err);
    return rc;
}

static int recover_segments_read(struct wk_wal_replay *y, struct file *files, size_t n, bool *dirty)
{
    struct wk_wal *l = y->l;
    int rc = wk_wal_tally_read(l, &y->tally);

    if (rc == WKIM_OK && y->tally.bytes && !recover_tally_fits(l, &y->tally, files)) {
        wk_free(y->tally.bytes);
        y->tally = (struct wk_wal_tally){0};
    }
    if (rc == WKIM_OK)
        rc = recover_drop_unstarted(l, &y->tally, files, &n);
    if (rc == WKIM_OK)
        rc = recover_drop_purged(l, files, &n);
    if (rc == WKIM_OK)
        rc = recover_replay_all(y, files, n, dirty);
    wk_free(y->tally.bytes);
    return rc;
}

int wk_wal_recover(struct wk_wal *l, struct wk_wal_copy *copy, struct wkim_error *err)
{
    struct wk_wal_replay y = {.l = l, .oldest = true, .copy = copy};
    struct names a = {0};
    struct file *files = NULL;
    bool dirty = false;
    size_t n = 0;
    int rc = l->fs.list(l->fs.user, recover_name_each, &a);

    if (rc == WKIM_OK)
        rc = a.rc;
    if (a.n > 0)
        qsort(a.seqs, a.n, sizeof(*a.seqs), recover_compare_seq);
    if (rc == WKIM_OK && !(files = wk_calloc(a.n + 1, sizeof(*files))))
        rc = WKIM_ENOMEM;
    if (rc)
        wk_fail(err, rc, "log: cannot list the folder");
    for (; rc == WKIM_OK && n < a.n; n++)
        rc = recover_file_open(l, a.seqs[n], &files[n], n ? &files[n - 1] : NULL, err);
    if (rc == WKIM_OK) {
        rc = recover_segments_read(&y, files, n, &dirty);
        if (rc)
            wk_fail(err, rc, "log: cannot read the segments (%s)", wkim_strerror(rc));
        else if (!l->opt.read_only)
            rc = recover_settle(l, &a, y.durable, dirty, err);
    }
    wk_free(files);
    wk_free(a.seqs);
    wk_free(a.spares);
    return rc;
}
