/* Memtables that improve on RocksDB's own. */
#ifndef WK_STORE_ROCKS_MEMTABLE_H
#define WK_STORE_ROCKS_MEMTABLE_H
#include <rocksdb/c.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif
/* Gives the family a skip list that remembers the last insert position of each key prefix.  RocksDB
 * ignores its insert hints when threads insert concurrently, and searching the skip list for every
 * row triples the cost of a message. */
void wk_rocks_set_hinted_memtable(rocksdb_options_t *family, size_t prefix_bytes);
/* Gives it a hash table for one writer, whose iterators sort each row only once (rocks_hashed.cc).
 * The family needs a prefix extractor, and the bytewise order of keys. */
void wk_rocks_set_hashed_memtable(rocksdb_options_t *family, size_t buckets);
#ifdef __cplusplus
}
#endif
#endif
