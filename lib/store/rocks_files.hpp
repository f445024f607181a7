// The default file system, with what wk_gaps_skip and wk_table_pace need (rocks_damage.cc).
#ifndef WK_STORE_ROCKS_FILES_HPP
#define WK_STORE_ROCKS_FILES_HPP
#include <rocksdb/file_system.h>

std::shared_ptr<rocksdb::FileSystem> wk_rocks_table_files();
#endif
