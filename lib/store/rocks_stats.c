/* What RocksDB tells about itself. */
#include "store/rocks_options.h"
#include <stdlib.h>

uint64_t wk_rocks_property(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *name)
{
    uint64_t v = 0;

    if (rocksdb_property_int_cf(db, family, name, &v) != 0)
        return 0;
    return v;
}

/* RocksDB's C API tells the bytes of flushes and compactions in its statistics text only, in GB
 * with two digits. */
static uint32_t stats_read_hundredths(rocksdb_t *db, rocksdb_column_family_handle_t *family)
{
    static const char label[] = "Cumulative compaction: ";
    char *text = rocksdb_property_value_cf(db, family, "rocksdb.cfstats");
    const char *at = text ? strstr(text, label) : NULL;
    double gb = at ? strtod(at + sizeof(label) - 1, NULL) : 0;

    rocksdb_free(text);
    return (uint32_t)(gb * 100 + 0.5);
}

/* That text is slow to make, so it is read again only after a flush or a compaction.  *known has
 * the family's version in its upper half, and the figure in its lower half. */
static uint64_t stats_bytes_written(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                                    _Atomic uint64_t *known)
{
    const uint64_t version =
        (uint32_t)wk_rocks_property(db, family, "rocksdb.current-super-version-number");
    uint64_t both = *known;

    if (!version || both >> 32 != version) {
        both = version << 32 | stats_read_hundredths(db, family);
        *known = both;
    }
    return ((uint64_t)(uint32_t)both << 30) / 100;
}

void wk_rocks_stats(rocksdb_t *db, rocksdb_column_family_handle_t **family,
                    _Atomic uint64_t written[WK_ROCKS_FAMILIES], struct wk_store_stats *out)
{
    rocksdb_column_family_handle_t *messages = family[WK_COLUMN_MESSAGES];

    for (int i = 0; i < WK_ROCKS_FAMILIES; i++) {
        out->memtables += wk_rocks_property(db, family[i], "rocksdb.num-immutable-mem-table") + 1;
        out->memtable_bytes += wk_rocks_property(db, family[i], "rocksdb.cur-size-all-mem-tables");
        out->disk_bytes += wk_rocks_property(db, family[i], "rocksdb.total-sst-files-size");
        out->bytes_written += stats_bytes_written(db, family[i], &written[i]);
    }
    out->message_bytes = wk_rocks_property(db, messages, "rocksdb.total-sst-files-size");
    out->flushes = wk_rocks_property(db, messages, "rocksdb.num-running-flushes");
    out->snapshots = wk_rocks_property(db, messages, "rocksdb.num-snapshots");
}

/* Newer versions of RocksDB count nothing by default. */
void wk_rocks_steps_begin(void)
{
    rocksdb_set_perf_level(rocksdb_enable_count);
}

uint64_t wk_rocks_tombstones_passed(void)
{
    rocksdb_perfcontext_t *counters = rocksdb_perfcontext_create();
    const uint64_t n = rocksdb_perfcontext_metric(counters, rocksdb_internal_delete_skipped_count);

    rocksdb_perfcontext_destroy(counters);
    return n;
}

/* The thread's counters are not reset: an embedder's own RocksDB shares them. */
uint64_t wk_rocks_steps_take(void)
{
    static _Thread_local uint64_t taken;
    rocksdb_perfcontext_t *counters = rocksdb_perfcontext_create();
    const uint64_t steps =
        rocksdb_perfcontext_metric(counters, rocksdb_internal_key_skipped_count) +
        rocksdb_perfcontext_metric(counters, rocksdb_internal_delete_skipped_count);
    const uint64_t more = steps >= taken ? steps - taken : steps;

    rocksdb_perfcontext_destroy(counters);
    taken = steps;
    return more;
}
