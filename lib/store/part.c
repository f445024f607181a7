/* A slot's rows, part by part, so that another store can be made equal to this one. */
#include "store/part.h"
#include "store/txn.h"
#include "base/cursor.h"
#include "base/mem.h"

void wk_part_fini(struct wk_part *p)
{
    wk_buf_fini(&p->after);
    wk_buf_fini(&p->to);
    wk_buf_fini(&p->rows);
}

/* Behind the slot in a stored key. */
static wkim_slice part_key(wkim_slice key)
{
    return wk_slice(key.p + 2, key.n - 2);
}

/* ---- reading --------------------------------------------------------------------------------- */

#define FULL 1 /* ends a scan */
#define SKIPPED_BYTES_MAX (8 * WK_PART_BYTES)

struct part_scan {
    struct wk_part *part;
    wk_part_filter keep;
    const void *user;
    size_t skipped;
    const struct wk_store *checks; /* NULL: rows that do not decode are read too */
};

static int part_add_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct part_scan *scan = arg;
    struct wk_part *p = scan->part;

    if (part_key(key).p[0] == WK_TABLE_APPLIED)
        return WKIM_OK;
    if (scan->checks && wk_row_check(scan->checks, key, value) != WKIM_OK)
        return WKIM_ECORRUPT;
    key = part_key(key);
    if (!scan->keep || scan->keep(scan->user, p->column, key.p[0], value)) {
        wk_buf_str(&p->rows, key);
        wk_buf_str(&p->rows, value);
    } else {
        scan->skipped += key.n + value.n;
    }
    if (p->rows.oom)
        return WKIM_ENOMEM;
    if (p->rows.n < WK_PART_BYTES && scan->skipped < SKIPPED_BYTES_MAX)
        return WKIM_OK;
    wk_buf_clear(&p->to);
    wk_buf_bytes(&p->to, key.p, key.n);
    return p->to.oom ? WKIM_ENOMEM : FULL;
}

/* The key of the slot that begins with `rest`, and with `next` the smallest one behind it. */
static void part_bound(struct wk_buf *b, uint32_t slot, wkim_slice rest, bool next)
{
    wk_buf_u16(b, (uint16_t)slot);
    wk_buf_bytes(b, rest.p, rest.n);
    if (next)
        wk_buf_u8(b, 0);
}

static int part_read(struct part_scan scan, struct wk_store *cut, uint32_t slot)
{
    struct wk_part *p = scan.part;
    struct wk_buf lo = WK_BUF_INIT, hi = WK_BUF_INIT;
    const bool open = p->to.n == 0;
    int rc = p->column < WK_COLUMN_COUNT ? WKIM_OK : WKIM_EPROTO;

    part_bound(&lo, slot, wk_buf_slice(&p->after), p->after.n > 0);
    part_bound(&hi, open ? slot + 1 : slot, wk_buf_slice(&p->to), !open);
    wk_buf_clear(&p->rows);
    if (rc == WKIM_OK && (lo.oom || hi.oom))
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && wk_slice_cmp(wk_buf_slice(&lo), wk_buf_slice(&hi)) < 0) {
        const struct wk_range r = { wk_buf_slice(&lo), wk_buf_slice(&hi), false, false };
        rc = cut->ops->scan(cut->self, (enum wk_column)p->column, &r, part_add_row, &scan);
    }
    wk_buf_fini(&lo);
    wk_buf_fini(&hi);
    return rc == FULL ? WKIM_OK : rc;
}

int wk_part_read(struct wk_part *p, struct wk_store *cut, uint32_t slot)
{
    return part_read((struct part_scan){ .part = p }, cut, slot);
}

int wk_part_read_if(struct wk_part *p, struct wk_store *cut, uint32_t slot, wk_part_filter keep,
                    const void *user)
{
    return part_read((struct part_scan){ p, keep, user, .checks = cut }, cut, slot);
}

bool wk_part_next(struct wk_part *p)
{
    const struct wk_buf was = p->after;

    wk_buf_clear(&p->rows);
    if (p->to.n == 0)
        p->column++;
    p->after = p->to;
    p->to = was;
    wk_buf_clear(&p->to);
    return p->column < WK_COLUMN_COUNT;
}

/* ---- writing --------------------------------------------------------------------------------- */

struct part_row {
    wkim_slice key, value;
    bool is;
};

static void part_row_next(struct part_row *r, struct wk_cursor *c)
{
    r->is = wk_cursor_left(c) != 0;
    r->key = r->is ? wk_cursor_str(c) : wk_slice(NULL, 0);
    r->value = r->is ? wk_cursor_str(c) : wk_slice(NULL, 0);
}

static void part_write_key(struct wk_key *k, uint32_t slot, wkim_slice key)
{
    wk_key_init(k, slot, key.p[0]);
    wk_key_tail(k, wk_slice(key.p + 1, key.n - 1));
}

static void part_put(struct wk_txn *t, uint32_t slot, uint8_t column, const struct part_row *r)
{
    struct wk_key k;

    part_write_key(&k, slot, r->key);
    wk_buf_bytes(wk_txn_put_begin(t, (enum wk_column)column, &k, r->value.n), r->value.p,
                 r->value.n);
    wk_txn_put_end(t);
}

static void part_delete(struct wk_txn *t, uint32_t slot, uint8_t column, wkim_slice key)
{
    struct wk_key k;

    part_write_key(&k, slot, key);
    wk_txn_delete(t, (enum wk_column)column, &k);
}

/* Rows of another node: in order, behind `after`, none behind `to`. */
static bool part_is_sound(wkim_slice after, wkim_slice to, wkim_slice rows)
{
    struct wk_cursor c = wk_cursor(rows);
    struct part_row r;

    if (to.n && wk_slice_cmp(to, after) <= 0)
        return false;
    for (part_row_next(&r, &c); r.is; part_row_next(&r, &c)) {
        if (c.bad || r.key.n == 0 || r.key.n > WK_KEY_BYTES_MAX - 2 ||
            wk_slice_cmp(r.key, after) <= 0 || (to.n && wk_slice_cmp(r.key, to) > 0))
            return false;
        after = r.key;
    }
    return true;
}

int wk_part_change(struct wk_txn *t, uint32_t slot, const struct wk_part *own, wkim_slice to,
                   wkim_slice rows, const struct wk_part_change *how)
{
    struct wk_cursor mine = wk_cursor(wk_buf_slice(&own->rows)), theirs = wk_cursor(rows);
    const wkim_slice end = wk_buf_slice(&own->to);
    struct part_row have, want;

    if (own->column >= WK_COLUMN_COUNT || !part_is_sound(wk_buf_slice(&own->after), to, rows) ||
        (end.n && (to.n == 0 || wk_slice_cmp(to, end) > 0)))
        return WKIM_EPROTO;
    part_row_next(&have, &mine);
    part_row_next(&want, &theirs);
    while (want.is || (have.is && (to.n == 0 || wk_slice_cmp(have.key, to) <= 0))) {
        const int order = !want.is ? -1 : !have.is ? 1 : wk_slice_cmp(have.key, want.key);
        const bool replaced = order == 0 && how->puts && !wk_slice_eq(have.value, want.value);
        const bool writes = replaced || (order > 0 && how->puts);
        const bool kept = (order < 0 || writes) && how->keeps &&
                          how->keeps(how->user, own->column, order > 0 ? want.key : have.key,
                                     order > 0 ? NULL : &have.value, writes ? &want.value : NULL);
        if (order < 0 && !kept)
            part_delete(t, slot, own->column, have.key);
        else if (writes && !kept)
            part_put(t, slot, own->column, &want);
        if (order <= 0)
            part_row_next(&have, &mine);
        if (order >= 0)
            part_row_next(&want, &theirs);
    }
    return wk_txn_rc(t);
}

int wk_part_write(struct wk_txn *t, uint32_t slot, const struct wk_part *own, wkim_slice to,
                  wkim_slice rows)
{
    return wk_part_change(t, slot, own, to, rows, &(struct wk_part_change){ .puts = true });
}

int wk_part_prune(struct wk_txn *t, uint32_t slot, const struct wk_part *own, wkim_slice to,
                  wkim_slice rows)
{
    return wk_part_change(t, slot, own, to, rows, &(struct wk_part_change){ .puts = false });
}

static int part_cut(struct wk_store **out, struct wk_store *s, uint32_t first, uint32_t end)
{
    const uint8_t lo[2] = { (uint8_t)(first >> 8), (uint8_t)first };
    const uint8_t hi[2] = { (uint8_t)(end >> 8), (uint8_t)end };
    struct wk_store *cut = wk_calloc(1, sizeof(*cut));

    if (!cut)
        return WKIM_ENOMEM;
    const int rc = s->ops->cut(s->self, wk_slice(lo, 2), wk_slice(hi, 2), cut);
    if (rc != WKIM_OK) {
        wk_free(cut);
        return rc;
    }
    cut->row_decodes = s->row_decodes;
    cut->damage = s->damage;
    *out = cut;
    return WKIM_OK;
}

int wk_store_cut(struct wk_store **out, struct wk_store *s, uint32_t slot)
{
    return slot < UINT16_MAX ? part_cut(out, s, slot, slot + 1) : WKIM_EINVAL;
}

int wk_store_cut_all(struct wk_store **out, struct wk_store *s)
{
    return part_cut(out, s, 0, UINT16_MAX);
}
