/* Says where a damaged store can still be trusted.
 *
 * A store that has lost a block lacks rows, and shows old rows whose change or deletion was in that
 * block.  Neither can be seen in the rows themselves.  But tables are sorted, so the keys before
 * and after a damaged block bound what it held, and the MANIFEST bounds a table that is gone.
 *
 * Outside these ranges, every row and every absence is right.  Ranges may be too wide, but never
 * too narrow: whatever fails or exceeds the limit makes them unknown. */
#include "store/loss.h"

#include <limits.h>
#include <stdio.h>

#include "store/backend.h"
#include "store/key.h"
#include "store/rocks_options.h"
#include "store/sst.h"

#define BYTES_MAX (1U << 20)      /* of a store's ranges: about 10,000 damaged places */
#define SLOT_BYTES_MAX (1U << 16) /* of one slot's, which are stored and sent to other nodes */

void wk_loss_fini(struct wk_loss *loss)
{
    wk_buf_fini(&loss->ranges);
    *loss = (struct wk_loss){ .known = false };
}

static void loss_limit(struct wk_loss *loss, size_t bytes_max)
{
    if (loss->ranges.oom || loss->ranges.n > bytes_max)
        wk_loss_fini(loss);
}

void wk_loss_set(struct wk_loss *out, wkim_slice ranges)
{
    struct wk_cursor in = wk_cursor(ranges);

    wk_loss_fini(out);
    out->known = true;
    for (struct wk_loss_range r; wk_loss_next(&in, &r);)
        wk_loss_add(out, &r);
    if (in.bad)
        wk_loss_fini(out);
}

void wk_loss_add(struct wk_loss *loss, const struct wk_loss_range *range)
{
    if (!loss->known)
        return;
    wk_buf_u8(&loss->ranges, range->column);
    wk_buf_str(&loss->ranges, range->first);
    wk_buf_str(&loss->ranges, range->last);
    loss_limit(loss, BYTES_MAX);
}

bool wk_loss_next(struct wk_cursor *ranges, struct wk_loss_range *out)
{
    if (!wk_cursor_left(ranges))
        return false;
    out->column = wk_cursor_u8(ranges);
    out->first = wk_cursor_str(ranges);
    out->last = wk_cursor_str(ranges);
    ranges->bad |= out->column >= WK_COLUMN_COUNT;
    return !ranges->bad;
}

bool wk_loss_covers(const struct wk_loss *loss, uint8_t column, uint32_t slot, wkim_slice key)
{
    struct wk_cursor in = wk_cursor(wk_buf_slice(&loss->ranges));
    struct wk_key k;

    WK_ASSERT(key.n > 0);
    wk_key_init(&k, slot, key.p[0]);
    wk_key_tail(&k, wk_slice(key.p + 1, key.n - 1));
    for (struct wk_loss_range r; wk_loss_next(&in, &r);)
        if (r.column == column && wk_slice_cmp(r.first, wk_key_slice(&k)) <= 0 &&
            wk_slice_cmp(wk_key_slice(&k), r.last) <= 0)
            return true;
    return !loss->known;
}

void wk_loss_unite(struct wk_loss *loss, const struct wk_loss *other)
{
    struct wk_cursor in = wk_cursor(wk_buf_slice(&other->ranges));

    if (!other->known)
        wk_loss_fini(loss);
    for (struct wk_loss_range r; wk_loss_next(&in, &r);)
        wk_loss_add(loss, &r);
    loss_limit(loss, SLOT_BYTES_MAX);
}

static void loss_add_overlaps(struct wk_loss *out, const struct wk_loss *loss,
                              const struct wk_loss_range *with)
{
    struct wk_cursor in = wk_cursor(wk_buf_slice(&loss->ranges));

    for (struct wk_loss_range r; wk_loss_next(&in, &r);) {
        if (wk_slice_cmp(r.first, with->first) < 0)
            r.first = with->first;
        if (wk_slice_cmp(r.last, with->last) > 0)
            r.last = with->last;
        if (r.column == with->column && wk_slice_cmp(r.first, r.last) <= 0)
            wk_loss_add(out, &r);
    }
}

void wk_loss_intersect(struct wk_loss *loss, const struct wk_loss *other)
{
    struct wk_cursor in = wk_cursor(wk_buf_slice(&other->ranges));
    struct wk_loss both = { .known = true };

    if (!other->known)
        return;
    if (!loss->known) {
        wk_loss_set(loss, wk_buf_slice(&other->ranges));
        return;
    }
    for (struct wk_loss_range r; wk_loss_next(&in, &r);)
        loss_add_overlaps(&both, loss, &r);
    loss_limit(&both, SLOT_BYTES_MAX);
    if (!both.known)
        return; /* its own ranges are wide enough */
    wk_loss_fini(loss);
    *loss = both;
}

void wk_loss_of_slot(struct wk_loss *out, const struct wk_loss *all, uint32_t slot)
{
    struct wk_key first, last;

    wk_key_init(&first, slot, 0);
    wk_key_init(&last, slot, UINT8_MAX); /* no table has either number */
    wk_loss_fini(out);
    out->known = all->known;
    for (uint8_t column = 0; column < (uint8_t)WK_COLUMN_COUNT; column++)
        loss_add_overlaps(
            out, all, &(struct wk_loss_range){ column, wk_key_slice(&first), wk_key_slice(&last) });
    loss_limit(out, SLOT_BYTES_MAX);
}

/* ---- finding the ranges ---------------------------------------------------------------------- */

/* `table` reaches from the file's first key to its last. */
static void loss_add_gaps(struct wk_loss *loss, struct wk_sst *file, struct wk_loss_range table,
                          wk_row_test decodes)
{
    struct wk_buf previous = WK_BUF_INIT;
    uint64_t skipped = 0;
    int rc;

    wk_buf_bytes(&previous, table.first.p, table.first.n);
    do {
        struct wk_sst_row row;

        rc = wk_sst_next(file, &row, NULL);
        const wkim_slice key = rc == 1 ? row.key : table.last;

        if (wk_sst_skipped_blocks(file) != skipped)
            wk_loss_add(loss,
                        &(struct wk_loss_range){ table.column, wk_buf_slice(&previous), key });
        if (rc == 1 && !row.deleted && !decodes(key, row.value))
            wk_loss_add(loss, &(struct wk_loss_range){ table.column, key, key });
        skipped = wk_sst_skipped_blocks(file);
        wk_buf_clear(&previous);
        wk_buf_bytes(&previous, key.p, key.n);
    } while (rc == 1 && !previous.oom);
    if (rc < 0 || previous.oom)
        wk_loss_fini(loss);
    wk_buf_fini(&previous);
}

static void loss_add_table(struct wk_loss *loss, const char *dir, const rocksdb_livefiles_t *tables,
                           int i, wk_row_test decodes)
{
    const int family = wk_rocks_family_of(rocksdb_livefiles_column_family_name(tables, i));
    struct wk_loss_range table = { .column = (uint8_t)family };
    struct wk_sst *file = NULL;
    char path[PATH_MAX];

    if (family < 0 || family >= WK_COLUMN_COUNT)
        return;
    table.first.p = (const void *)rocksdb_livefiles_smallestkey(tables, i, &table.first.n);
    table.last.p = (const void *)rocksdb_livefiles_largestkey(tables, i, &table.last.n);
    (void)snprintf(path, sizeof(path), "%s/rows%s", dir, rocksdb_livefiles_name(tables, i));
    if (wk_sst_open(&file, path, NULL) == WKIM_OK)
        loss_add_gaps(loss, file, table, decodes);
    else
        wk_loss_add(loss, &table);
    wk_sst_close(file);
}

void wk_loss_find(struct wk_loss *out, const char *dir, wk_row_test decodes)
{
    const rocksdb_livefiles_t *tables = wk_look_files_of_damaged(dir);

    wk_loss_fini(out);
    if (!tables)
        return;
    out->known = true;
    for (int i = 0; out->known && i < rocksdb_livefiles_count(tables); i++)
        loss_add_table(out, dir, tables, i, decodes);
    rocksdb_livefiles_destroy(tables);
}
