#include "store/rocks_options.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "store/key.h"
#include "store/rocks_iterator.h"
#include "store/rocks_memtable.h"

#define MB (1024ull * 1024)
#define CACHE_BYTES_DEFAULT (256 * MB)
#define MEMTABLE_BYTES_DEFAULT (128 * MB)
/* Memtables are flushed by us, all together and long before RocksDB would (rocks.c). */
#define MEMTABLE_ROOM 8
#define MEMTABLE_BLOOM (0.005 / MEMTABLE_ROOM) /* of the room: about 16 bits per message */
#define INDEX_BYTES_PER_BUCKET 400             /* of the memtable: about one bucket per message */
/* Compression is done by background threads on the same cores; the fast levels give up little. */
#define ZSTD_LEVEL (-1)
#define ZSTD_WINDOW_BITS (-14)

/* The index of a table file holds a key for each block, and keys hold ids of any length.  So it is
 * in parts that live in the cache; only the list of the parts stays in memory. */
#define TABLE_INDEX_PART_BYTES 16384
#define TABLE_INDEX_RESTART 8 /* keys that share their beginning */
#define CHECKSUM_XXH3 4

/* RocksDB's default for the MANIFEST is 1 GiB.  It starts a new one at every change once the list
 * of tables alone exceeds the limit, so the limit grows with the disk. */
#define MANIFEST_DISK_SHARE 8192
#define MANIFEST_BYTES_MIN (MB / 2)

/* Options that act with time, or whose defaults differ between RocksDB 7.8 and 11.  A version that
 * lacks one of them behaves as it is set here. */
static const char *const database_pinned[] = {
    "allow_fallocate=false", /* or each flush takes the space of eight memtables */
    "manifest_preallocation_size=0",
    "max_manifest_space_amp_pct=0",
    "write_dbid_to_manifest=false",
    "write_identity_file=true",
    "fail_if_options_file_error=false",
    "compaction_verify_record_count=false", /* a repair leaves out damaged blocks */
    "compaction_readahead_size=2097152",
    "delete_obsolete_files_period_micros=21600000000",
};
static const char *const family_pinned[] = {
    "ttl=0",
    "periodic_compaction_seconds=0",
    "preclude_last_level_data_seconds=0",
    "preserve_internal_time_seconds=0",
    "level_compaction_dynamic_level_bytes=false",
    "num_levels=7",
    "memtable_max_range_deletions=0",
    "memtable_op_scan_flush_trigger=0",
};

static const char *const family_names[WK_ROCKS_FAMILIES] = {
    [WK_COLUMN_MESSAGES] = "messages", [WK_COLUMN_METADATA] = "metadata",
    [WK_COLUMN_INDEX] = "index",       [WK_COLUMN_QUEUES] = "queues",
    [WK_ROCKS_DEFAULT] = "default",
};

const char *wk_rocks_family_name(int family)
{
    return family_names[family];
}

int wk_rocks_family_of(const char *name)
{
    int family = WK_ROCKS_FAMILIES - 1;

    while (family >= 0 && strcmp(name, family_names[family]) != 0)
        family--;
    return family;
}

static rocksdb_block_based_table_options_t *rocks_table_options(struct wk_rocks_options *o,
                                                                size_t block_bytes)
{
    rocksdb_block_based_table_options_t *t = rocksdb_block_based_options_create();

    rocksdb_block_based_options_set_block_cache(t, o->cache);
    rocksdb_block_based_options_set_block_size(t, block_bytes);
    rocksdb_block_based_options_set_format_version(t, 5);
    rocksdb_block_based_options_set_checksum(t, CHECKSUM_XXH3);
    rocksdb_block_based_options_set_index_type(
        t, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_metadata_block_size(t, TABLE_INDEX_PART_BYTES);
    rocksdb_block_based_options_set_index_block_restart_interval(t, TABLE_INDEX_RESTART);
    if (!o->no_filters)
        rocksdb_block_based_options_set_filter_policy(t,
                                                      rocksdb_filterpolicy_create_bloom_full(10));
    return t;
}

static void rocks_family_common(rocksdb_options_t *f, uint64_t memtable_bytes)
{
    rocksdb_options_set_write_buffer_size(f, memtable_bytes * MEMTABLE_ROOM);
    rocksdb_options_set_max_write_buffer_number(f, 4);
    /* rocks_compactor.cc chooses the compactions, so RocksDB delays no write for them. */
    rocksdb_options_set_compaction_style(f, rocksdb_level_compaction);
    rocksdb_options_set_disable_auto_compactions(f, 1);
}

static void rocks_family_messages(struct wk_rocks_options *o, rocksdb_options_t *f)
{
    rocksdb_block_based_table_options_t *t = rocks_table_options(o, 16384);

    rocksdb_options_set_block_based_table_factory(f, t);
    rocksdb_block_based_options_destroy(t);
    rocksdb_options_set_prefix_extractor(
        f, rocksdb_slicetransform_create_fixed_prefix(WK_KEY_MESSAGE_PREFIX_BYTES));
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(f, MEMTABLE_BLOOM);
}

/* Senders' positions come in random order, often again, and are found by the whole key: a hash
 * table of short lists takes one for 0.9 us where a skip list takes 3.6.  A slot's rows are sorted
 * when they are scanned or written out. */
static void rocks_family_index(struct wk_rocks_options *o, rocksdb_options_t *f,
                               uint64_t memtable_bytes, bool concurrent)
{
    rocksdb_block_based_table_options_t *t = rocks_table_options(o, 8192);

    rocksdb_options_set_block_based_table_factory(f, t);
    rocksdb_block_based_options_destroy(t);
    rocksdb_options_set_prefix_extractor(
        f, rocksdb_slicetransform_create_fixed_prefix(WK_KEY_INDEX_PREFIX_BYTES));
    if (concurrent) /* only skip lists take concurrent inserts */
        wk_rocks_set_hinted_memtable(f, WK_KEY_INDEX_PREFIX_BYTES);
    else
        wk_rocks_set_hashed_memtable(f, memtable_bytes / INDEX_BYTES_PER_BUCKET + 1000);
    rocksdb_options_set_memtable_whole_key_filtering(f, 1);
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(f, MEMTABLE_BLOOM);
    rocksdb_options_set_compression(f, rocksdb_no_compression);
}

static void rocks_family_plain(struct wk_rocks_options *o, rocksdb_options_t *f)
{
    rocksdb_block_based_table_options_t *t = rocks_table_options(o, 8192);

    rocksdb_options_set_block_based_table_factory(f, t);
    rocksdb_block_based_options_destroy(t);
    rocksdb_options_set_memtable_whole_key_filtering(f, 1);
    rocksdb_options_set_memtable_prefix_bloom_size_ratio(f, MEMTABLE_BLOOM);
}

/* Without table options of its own, it would get the newest format of the library at hand. */
static void rocks_family_default(struct wk_rocks_options *o, rocksdb_options_t *f)
{
    rocksdb_block_based_table_options_t *t = rocks_table_options(o, 4096);

    rocksdb_options_set_block_based_table_factory(f, t);
    rocksdb_block_based_options_destroy(t);
}

static void rocks_database(struct wk_rocks_options *o, int threads)
{
    rocksdb_options_t *d = o->db;

    rocksdb_options_set_create_if_missing(d, 1);
    rocksdb_options_set_create_missing_column_families(d, 1);
    rocksdb_options_set_atomic_flush(d, 1);
    rocksdb_options_set_max_background_jobs(d, threads + 1);
    rocksdb_options_set_max_open_files(d, -1);
    rocksdb_options_set_bytes_per_sync(d, MB);
    rocksdb_options_set_stats_dump_period_sec(d, 0);
    rocksdb_options_set_stats_persist_period_sec(d, 0);
}

/* For options that the C API has no function for; one that the library does not know is left out.
 */
static void rocks_set_by_name(rocksdb_options_t **family, const char *text)
{
    char *failed = NULL;
    rocksdb_options_t *changed = rocksdb_options_create();

    rocksdb_get_options_from_string(*family, text, changed, &failed);
    if (failed) {
        rocksdb_free(failed);
        rocksdb_options_destroy(changed);
        return;
    }
    rocksdb_options_destroy(*family);
    *family = changed;
}

/* Messages of a channel arrive in order: remembering per prefix where the last one went spares the
 * search from the top.  Hints and range tombstones do not go together: see add_range in rocks.c. */
static void rocks_set_insert_hints(rocksdb_options_t **family)
{
    char text[96];

    snprintf(text, sizeof(text), "memtable_insert_with_hint_prefix_extractor=fixed:%d",
             WK_KEY_MESSAGE_PREFIX_BYTES);
    rocks_set_by_name(family, text);
}

uint64_t wk_rocks_memtable_bytes(const struct wk_store_options *opt)
{
    return opt && opt->memtable_bytes ? opt->memtable_bytes : MEMTABLE_BYTES_DEFAULT;
}

void wk_rocks_options_init(struct wk_rocks_options *o, const struct wk_store_options *opt,
                           int compression)
{
    uint64_t cache = opt && opt->cache_bytes ? opt->cache_bytes : CACHE_BYTES_DEFAULT;
    uint64_t memtable = wk_rocks_memtable_bytes(opt);
    int threads = opt && opt->background_threads > 0 ? opt->background_threads : 2;
    const bool concurrent = opt && opt->writers > 1;

    o->no_filters = opt && opt->no_filters;
    o->cache = wk_rocks_block_cache(cache);
    o->db = rocksdb_options_create();
    rocksdb_options_set_allow_concurrent_memtable_write(o->db, concurrent);
    if (concurrent) { /* all waiting writers join the next group, and sleep until then */
        rocks_set_by_name(&o->db, "max_write_batch_group_size_bytes=268435456");
        rocksdb_options_set_enable_write_thread_adaptive_yield(o->db, 0);
    }
    for (size_t i = 0; i < sizeof(database_pinned) / sizeof(*database_pinned); i++)
        rocks_set_by_name(&o->db, database_pinned[i]);
    rocks_database(o, threads);
    wk_rocks_prepare_iterators(o->db);
    o->family[0] = rocksdb_options_create();
    for (size_t i = 0; i < sizeof(family_pinned) / sizeof(*family_pinned); i++)
        rocks_set_by_name(&o->family[0], family_pinned[i]);
    for (int i = 0; i < WK_ROCKS_FAMILIES; i++) {
        if (i > 0)
            o->family[i] = rocksdb_options_create_copy(o->family[0]);
        rocks_family_common(o->family[i], memtable);
        rocksdb_options_set_compression(o->family[i], compression);
        if (compression == rocksdb_zstd_compression)
            rocksdb_options_set_compression_options(o->family[i], ZSTD_WINDOW_BITS, ZSTD_LEVEL, 0,
                                                    0);
    }
    memcpy(o->name, family_names, sizeof(o->name));
    rocks_family_messages(o, o->family[WK_COLUMN_MESSAGES]);
    rocks_family_plain(o, o->family[WK_COLUMN_METADATA]);
    rocks_family_index(o, o->family[WK_COLUMN_INDEX], memtable, concurrent);
    rocks_family_plain(o, o->family[WK_COLUMN_QUEUES]);
    rocks_family_default(o, o->family[WK_ROCKS_DEFAULT]);
    if (concurrent)
        wk_rocks_set_hinted_memtable(o->family[WK_COLUMN_MESSAGES], WK_KEY_MESSAGE_PREFIX_BYTES);
    else
        rocks_set_insert_hints(&o->family[WK_COLUMN_MESSAGES]);
}

void wk_rocks_options_for_disk(struct wk_rocks_options *o, uint64_t disk_bytes)
{
    rocksdb_options_set_max_manifest_file_size(o->db, MANIFEST_BYTES_MIN +
                                                          disk_bytes / MANIFEST_DISK_SHARE);
}

void wk_rocks_options_fini(struct wk_rocks_options *o)
{
    if (!o->db)
        return;
    for (int i = 0; i < WK_ROCKS_FAMILIES; i++)
        rocksdb_options_destroy(o->family[i]);
    rocksdb_options_destroy(o->db);
    rocksdb_cache_destroy(o->cache);
    o->db = NULL;
}

static _Thread_local uint64_t failed_table;

uint64_t wk_rocks_take_failed_table(void)
{
    const uint64_t table = failed_table;

    failed_table = 0;
    return table;
}

int wk_rocks_code_of(const char *text)
{
    const char *name = strrchr(text, '/');

    failed_table = name && strstr(name, ".sst") ? strtoull(name + 1, NULL, 10) : 0;
    if (strstr(text, "No space left"))
        return WKIM_ENOSPC;
    if (strstr(text, "No such file")) /* its own files are never missing for another reason */
        return WKIM_ECORRUPT;
    /* At an open it calls a table that the disk does not give corrupt, too. */
    return strncmp(text, "Corruption", 10) == 0 && !strstr(text, "IO error") ? WKIM_ECORRUPT
                                                                             : WKIM_EIO;
}

uint64_t wk_rocks_marker_no(wkim_slice value)
{
    uint64_t no = 0;

    if (value.n == sizeof(no))
        memcpy(&no, value.p, sizeof(no));
    return no;
}

uint64_t wk_rocks_flush_no(rocksdb_t *db, const rocksdb_readoptions_t *read,
                           rocksdb_column_family_handle_t *family, char **error)
{
    size_t n = 0;
    char *p =
        rocksdb_get_cf(db, read, family, WK_ROCKS_MARKER, sizeof(WK_ROCKS_MARKER) - 1, &n, error);
    const uint64_t no = wk_rocks_marker_no(wk_slice(p, p ? n : 0));

    rocksdb_free(p);
    return no;
}
