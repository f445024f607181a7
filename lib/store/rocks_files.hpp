// How the store's C++ files read tables.
#ifndef WK_STORE_ROCKS_FILES_HPP
#define WK_STORE_ROCKS_FILES_HPP
#include <rocksdb/db.h>
#include <rocksdb/file_system.h>

// The default file system, with what wk_gaps_skip and wk_table_pace need (rocks_damage.cc).
std::shared_ptr<rocksdb::FileSystem> wk_rocks_table_files();

// rocks_env.cc: an Env with these files and threads of its own.  It must outlive its database.
std::unique_ptr<rocksdb::Env> wk_rocks_env(const std::shared_ptr<rocksdb::FileSystem> &files);

// rocks_iterator.cc
void wk_rocks_note_read(uint64_t table, bool ok);
rocksdb::Iterator *wk_rocks_new_iterator(rocksdb::DB *db, rocksdb::ReadOptions options,
                                         rocksdb::ColumnFamilyHandle *family);
#endif
