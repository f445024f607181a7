/* Scans a range of one RocksDB column family. */
#include "store/rocks_options.h"
#include "store/rocks_heal.h"
#include "store/small_read.h"

#define SMALL_SKIPS_MAX 32 /* deleted or overwritten rows in a row, which no budget sees */

static rocksdb_iterator_t *scan_seek(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                                     const rocksdb_readoptions_t *o, bool descending)
{
    rocksdb_iterator_t *it = wk_rocks_iterator(db, o, family);

    if (descending)
        rocksdb_iter_seek_to_last(it);
    else
        rocksdb_iter_seek_to_first(it);
    return it;
}

/* Takes in more and more files until there is a row.  *files_left outlives the iterator.  Behind a
 * tombstone, a newer level may go on in a file that was left out, so then all files count. */
static rocksdb_iterator_t *scan_seek_newest(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                                            rocksdb_readoptions_t *o, int64_t *files_left)
{
    wk_rocks_steps_begin();
    const uint64_t tombstones = wk_rocks_tombstones_passed();

    wk_rocks_limit_files(o, files_left);
    for (int64_t files = 1;; files += 1 + files / 3) {
        *files_left = files;
        rocksdb_iterator_t *it = scan_seek(db, family, o, false);

        if (*files_left >= 0 ||
            (rocksdb_iter_valid(it) && wk_rocks_tombstones_passed() == tombstones)) {
            *files_left = INT64_MAX; /* a sorted run may go on in its next file */
            return it;
        }
        rocksdb_iter_destroy(it);
    }
}

static int scan_walk(rocksdb_iterator_t *it, bool descending, wk_backend_each fn, void *arg)
{
    int rc = WKIM_OK;

    while (rc == WKIM_OK && rocksdb_iter_valid(it)) {
        size_t kn, vn;
        const char *k = rocksdb_iter_key(it, &kn);
        const char *v = rocksdb_iter_value(it, &vn);
        rc = fn(arg, wk_slice(k, kn), wk_slice(v, vn));
        if (rc != WKIM_OK)
            break;
        if (descending)
            rocksdb_iter_prev(it);
        else
            rocksdb_iter_next(it);
    }
    char *text = NULL;
    rocksdb_iter_get_error(it, &text);
    if (!text)
        return rc;
    const int failed = wk_rocks_code_of(text);
    rocksdb_free(text);
    return rc == WKIM_OK ? failed : rc;
}

int wk_rocks_scan(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                  const struct wk_range *range, wk_backend_each fn, void *arg)
{
    return wk_rocks_scan_tier(db, family, WK_ROCKS_TIER_ALL, range, fn, arg);
}

/* RocksDB reads index partitions from the disk in any tier, but not after the deadline. */
void wk_rocks_set_tier(rocksdb_readoptions_t *o, enum wk_rocks_tier tier)
{
    rocksdb_readoptions_set_read_tier(o, (int)tier);
    if (tier == WK_ROCKS_TIER_CACHE)
        rocksdb_readoptions_set_deadline(o, 1);
}

int wk_rocks_scan_tier(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                       enum wk_rocks_tier tier, const struct wk_range *range, wk_backend_each fn,
                       void *arg)
{
    rocksdb_readoptions_t *o = rocksdb_readoptions_create();

    wk_rocks_set_tier(o, tier);
    if (wk_small_read_is_on()) {
        (void)wk_rocks_steps_take(); /* those of this thread's probes are not its rows */
        rocksdb_readoptions_set_max_skippable_internal_keys(o, SMALL_SKIPS_MAX);
    }
    rocksdb_readoptions_set_iterate_lower_bound(o, (const char *)range->lo.p, range->lo.n);
    rocksdb_readoptions_set_iterate_upper_bound(o, (const char *)range->hi.p, range->hi.n);
    rocksdb_readoptions_set_total_order_seek(o, !range->one_prefix);
    int64_t files_left;
    rocksdb_iterator_t *it = range->one_prefix == WK_PREFIX_NEWEST
                                 ? scan_seek_newest(db, family, o, &files_left)
                                 : scan_seek(db, family, o, range->descending);
    int rc = scan_walk(it, range->descending, fn, arg);
    rocksdb_iter_destroy(it);
    rocksdb_readoptions_destroy(o);
    return rc;
}
