/* The RocksDB options of the store.  Included by the files that call RocksDB only. */
#ifndef WK_STORE_ROCKS_OPTIONS_H
#define WK_STORE_ROCKS_OPTIONS_H
#include <rocksdb/c.h>
#include "base/limits.h"
#include "store/backend.h"
#include "store/rocks_iterator.h"

/* RocksDB insists on a family called "default"; it holds the marker of wk_store_flush only. */
#define WK_ROCKS_FAMILIES (WK_COLUMN_COUNT + 1)
#define WK_ROCKS_DEFAULT WK_COLUMN_COUNT

struct wk_rocks_options {
    rocksdb_options_t *db;
    rocksdb_options_t *family[WK_ROCKS_FAMILIES]; /* order of enum wk_column, default last */
    const char *name[WK_ROCKS_FAMILIES];          /* constant texts */
    rocksdb_cache_t *cache;
    bool no_filters;
};
uint64_t wk_rocks_memtable_bytes(const struct wk_store_options *opt); /* flush after so many */
/* RocksDB ends the process when it finds no memory, so there is no failure to report. */
void wk_rocks_options_init(struct wk_rocks_options *o, const struct wk_store_options *opt,
                           int compression);
void wk_rocks_options_for_disk(struct wk_rocks_options *o, uint64_t disk_bytes);
void wk_rocks_options_fini(struct wk_rocks_options *o);
const char *wk_rocks_family_name(int family);
int wk_rocks_family_of(const char *name); /* -1: none of ours */

/* The row of each family with the number of the last flush.  Behind the rows of every slot; as long
 * as the prefixes that filters and hints look at. */
#define WK_ROCKS_MARKER "\xff\xff\xff" "last flush"
uint64_t wk_rocks_marker_no(wkim_slice value); /* 0: it is none */
/* Of a family, as `read` sees it; 0: it has none, or *error is set (for rocksdb_free). */
uint64_t wk_rocks_flush_no(rocksdb_t *db, const rocksdb_readoptions_t *read,
                           rocksdb_column_family_handle_t *family, char **error);
#define WK_ROCKS_TABLE_NAME "%06llu.sst" /* from its number */
int wk_rocks_code_of(const char *text); /* of an error of RocksDB */
/* The same while a store is only read: WKIM_EIO where the disk fails, which tells nothing about
 * what it holds; else WKIM_ECORRUPT. */
int wk_look_code_of(const char *text);

/* The table that this thread's last wk_rocks_code_of found damaged, once; 0: none. */
uint64_t wk_rocks_take_failed_table(void);

/* damage.c */
struct wk_damage {
    rocksdb_t *db;
    struct wk_compactor *compactor;
    _Atomic bool *found; /* of the store */
    _Atomic uint64_t suspect;
    _Atomic uint8_t bad_rows[WK_SLOT_COUNT_MAX]; /* for wk_store_take_bad_row */
    _Atomic uint32_t losses; /* counts the rewrites that dropped blocks */
    _Atomic uint32_t lost_at[WK_SLOT_COUNT_MAX + 1]; /* the last of them, by slot; then the rest */
};
int wk_damage_note(struct wk_damage *d, int rc); /* the result of a read, which it returns */
bool wk_damage_lost_since(const struct wk_damage *d, uint32_t losses, wkim_slice key);

/* flushed.c; dir: of the store; on_disk: gets the rows as they are there. */
bool wk_flushed_write(const char *dir, uint64_t no, struct wk_store *on_disk);
uint64_t wk_flushed_read(const char *dir); /* 0: not known */
void wk_merged_add(const char *dir, const uint64_t *tables, size_t n); /* one caller at a time */
void wk_merged_clear(const char *dir);
int wk_merged_has(const char *dir, uint64_t table); /* 1, 0 or WKIM_EIO */

/* The table files that a store from wk_store_look consists of; the caller destroys the list. */
const rocksdb_livefiles_t *wk_look_files(struct wk_store *s);
/* The same of a store that may lack some of them.  NULL: the MANIFEST may not list all. */
const rocksdb_livefiles_t *wk_look_files_of_damaged(const char *dir);
/* rocks_scan.c: scan() of a back end, for the open store and the one that is looked at. */
int wk_rocks_scan(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                  const struct wk_range *range, wk_backend_each fn, void *arg);
enum wk_rocks_tier { WK_ROCKS_TIER_ALL, WK_ROCKS_TIER_CACHE }; /* rocksdb::ReadTier */
void wk_rocks_set_tier(rocksdb_readoptions_t *o, enum wk_rocks_tier tier);
int wk_rocks_scan_tier(rocksdb_t *db, rocksdb_column_family_handle_t *family,
                       enum wk_rocks_tier tier, const struct wk_range *range, wk_backend_each fn,
                       void *arg);
/* rocks_cut.c: cut() of the back end.  db, family and damage outlive *out. */
int wk_rocks_cut(struct wk_store *out, rocksdb_t *db, rocksdb_column_family_handle_t **family,
                 wkim_slice hi, struct wk_damage *damage);
/* rocks_stats.c */
uint64_t wk_rocks_property(rocksdb_t *db, rocksdb_column_family_handle_t *family, const char *name);
/* The caller keeps `written` between calls; it begins as zeros. */
void wk_rocks_stats(rocksdb_t *db, rocksdb_column_family_handle_t **family,
                    _Atomic uint64_t written[WK_ROCKS_FAMILIES], struct wk_store_stats *out);
/* The entries that this thread's iterators have stepped over since the last take: rows, their
 * older versions and tombstones. */
void wk_rocks_steps_begin(void);
uint64_t wk_rocks_steps_take(void);
uint64_t wk_rocks_tombstones_passed(void); /* by this thread, in all */
/* rocks_cached.c: for wk_store.cached.  Both are borrowed until wk_store_close.  NULL: no memory */
struct wk_store *wk_rocks_cached(rocksdb_t *db, rocksdb_column_family_handle_t **family);
#endif
