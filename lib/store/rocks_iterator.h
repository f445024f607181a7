/* Iterators that report every failed read.  All scans of an open database use them. */
#ifndef WK_STORE_ROCKS_ITERATOR_H
#define WK_STORE_ROCKS_ITERATOR_H
#include <rocksdb/c.h>

#ifdef __cplusplus
extern "C" {
#endif
void wk_rocks_prepare_iterators(rocksdb_options_t *db); /* before the open */
rocksdb_cache_t *wk_rocks_block_cache(size_t bytes);    /* as rocksdb_cache_create_lru */
/* As rocksdb_create_iterator_cf.  With RocksDB 7.10 to 8.5, it always fills the block cache. */
rocksdb_iterator_t *wk_rocks_iterator(rocksdb_t *db, const rocksdb_readoptions_t *options,
                                      rocksdb_column_family_handle_t *family);
#ifdef __cplusplus
}
#endif
#endif
