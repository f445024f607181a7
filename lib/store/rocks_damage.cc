// RocksDB can neither compact nor drop a table with a damaged block.  But a block of zeros with a
// matching checksum is a valid empty one, of rows or of the index.  So one compaction is shown such
// blocks in place of the damaged ones.  The file itself is never written to.
#include "store/rocks_damage.h"
#include <stdio.h>
#include <string.h>
#include <algorithm>
#include <bit>
#include <bitset>
#include <map>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>
#include "store/rocks_files.hpp"

using namespace rocksdb;

struct wk_gaps {
    struct Block {
        uint64_t zeros = 0; // its bytes, and the one that names its compression
        uint32_t checksum = 0;
    };

    uint64_t table = 0;
    std::string family;
    std::map<uint64_t, Block> blocks; // by offset
    std::bitset<UINT16_MAX + 1> slots;
};

namespace
{

constexpr size_t TAG_BYTES = 8, CHECKSUM_BYTES = 4, READ_BYTES = 1 << 18;

thread_local const wk_gaps *skipped;
thread_local const wk_table_pace *paced;

class TableFile : public FSRandomAccessFileOwnerWrapper
{
  public:
    TableFile(std::unique_ptr<FSRandomAccessFile> &&file, const std::string &path, uint64_t size)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(path), size_(size),
          number_(strtoull(path.c_str() + path.rfind('/') + 1, nullptr, 10))
    {
    }

    IOStatus Read(uint64_t offset, size_t n, const IOOptions &o, Slice *result, char *scratch,
                  IODebugContext *debug) const override
    {
        if (paced && !paced->read(paced->user, n))
            return IOStatus::IOError("cancelled");
        IOStatus s = target()->Read(offset, n, o, result, scratch, debug);

        wk_rocks_note_read(number_, s.ok());
        // RocksDB's read-ahead asserts that a file is as long as it was.
        if (s.ok() && result->size() < n && offset + result->size() < size_) {
            *result = Slice();
            return IOStatus::Corruption("the file is truncated", path_);
        }
        if (!s.ok() || !skipped || skipped->table != number_)
            return s;
        for (const auto &[begin, block] : skipped->blocks) {
            const uint64_t sum_at = begin + block.zeros;
            const uint64_t end = std::min(sum_at + CHECKSUM_BYTES, offset + result->size());

            for (uint64_t at = std::max(begin, offset); at < end; at++)
                scratch[at - offset] =
                    static_cast<char>(at < sum_at ? 0 : block.checksum >> 8 * (at - sum_at));
        }
        return s;
    }

  private:
    const std::string path_;
    const uint64_t size_, number_;
};

struct TableFiles : FileSystemWrapper {
    TableFiles() : FileSystemWrapper(FileSystem::Default()) {}
    const char *Name() const override { return "wkim"; }

    IOStatus NewRandomAccessFile(const std::string &name, const FileOptions &o,
                                 std::unique_ptr<FSRandomAccessFile> *out,
                                 IODebugContext *debug) override
    {
        IOStatus s = target()->NewRandomAccessFile(name, o, out, debug);
        uint64_t size = 0;

        if (s.ok())
            s = target()->GetFileSize(name, o.io_options, &size, debug);
        if (s.ok())
            *out = std::make_unique<TableFile>(std::move(*out), name, size);
        return s;
    }
};

uint64_t number_behind(const std::string &text, size_t at)
{
    at = text.find_first_of("0123456789", at);
    return at == std::string::npos ? 0 : strtoull(text.c_str() + at, nullptr, 10);
}

// Only RocksDB's message tells where a block lies: "block checksum mismatch: stored = 1, computed =
// 2, type = 4 in PATH offset 0 size 9".  The second one for a block gives the checksum of its
// zeros.
bool add_block(wk_gaps &gaps, const std::string &error)
{
    if (error.find("block checksum mismatch") == std::string::npos)
        return false;
    const bool crc = number_behind(error, error.find("type")) == kCRC32c;
    const auto as_stored = [&](const char *name) {
        const auto shown = static_cast<uint32_t>(number_behind(error, error.find(name)));
        return crc ? std::rotr(shown, 15) : shown;
    };
    wk_gaps::Block &block = gaps.blocks[number_behind(error, error.rfind(" offset "))];

    if (block.checksum)
        return false;
    if (block.zeros) {
        block.checksum = as_stored("computed") - as_stored("stored");
        return block.checksum != 0;
    }
    block.zeros = number_behind(error, error.rfind(" size ")) + 1;
    return true;
}

void add_slots(wk_gaps &gaps, const Slice &first, const Slice &last)
{
    const auto slot_of = [](const Slice &key) {
        return size_t{ static_cast<uint8_t>(key[0]) } << 8 | static_cast<uint8_t>(key[1]);
    };

    for (size_t slot = slot_of(first); slot <= slot_of(last); slot++)
        gaps.slots.set(slot);
}

// A gap reaches from the last key before a damaged block to the first one behind it.
Status find_gaps(SstFileReader &reader, const LiveFileMetaData &file, wk_gaps &gaps)
{
    const Slice earliest;
    std::string last = file.smallestkey;
    ReadOptions read;

    gaps.table = file.file_number;
    gaps.family = file.column_family_name;
    read.iter_start_ts = &earliest; // deletions too, as in wk_rocks_table_iterator
    for (bool in_gap = false;; in_gap = true) {
        const std::unique_ptr<Iterator> it(reader.NewIterator(read));

        for (it->Seek(last); it->Valid(); it->Next()) {
            const Slice key(it->key().data(), it->key().size() - TAG_BYTES);

            if (in_gap)
                add_slots(gaps, last, key);
            in_gap &= key == last;
            last.assign(key.data(), key.size());
        }
        if (it->status().ok() && in_gap)
            add_slots(gaps, last, file.largestkey);
        if (!add_block(gaps, it->status().ToString()))
            return it->status();
    }
}

Status check(const LiveFileMetaData &file, wk_gaps *gaps)
{
    const auto env = NewCompositeEnv(wk_rocks_table_files());
    BlockBasedTableOptions table;
    Options options;
    ReadOptions read;

    table.no_block_cache = true;
    options.table_factory.reset(NewBlockBasedTableFactory(table));
    options.env = env.get();
    read.readahead_size = READ_BYTES;
    SstFileReader reader(options);
    if (Status s = reader.Open(file.directory + "/" + file.relative_filename); !s.ok()) {
        if (gaps && (!s.IsIOError() || s.IsPathNotFound())) // any of its rows may be lost
            add_slots(*gaps, file.smallestkey, file.largestkey);
        return s.IsIOError() ? s : Status::Corruption(s.ToString());
    }
    return gaps ? find_gaps(reader, file, *gaps) : reader.VerifyChecksum(read);
}

// The handles of RocksDB's C API begin with their C++ object (rocks_heal.cc).
LiveFileMetaData file_before(rocksdb_t *db, uint64_t table)
{
    std::vector<LiveFileMetaData> files;
    LiveFileMetaData found;

    (*reinterpret_cast<DB **>(db))->GetLiveFilesMetaData(&files);
    for (const LiveFileMetaData &file : files)
        if (file.file_number < table && file.file_number > found.file_number)
            found = file;
    return found;
}

} // namespace

std::shared_ptr<FileSystem> wk_rocks_table_files()
{
    return std::make_shared<TableFiles>();
}

wk_gaps *wk_gaps_new()
{
    return new wk_gaps;
}

void wk_gaps_free(wk_gaps *g)
{
    delete g;
}

bool wk_gaps_touch(const wk_gaps *g, uint32_t slot)
{
    return g->slots[slot];
}

bool wk_gaps_hold_values(const wk_gaps *g)
{
    return g->family == "queues";
}

void wk_gaps_skip(const wk_gaps *g)
{
    skipped = g;
}

char *wk_rocks_table_check(rocksdb_t *db, uint64_t table, const wk_table_pace *pace, wk_gaps *gaps)
{
    const LiveFileMetaData file = file_before(db, table + 1);

    paced = pace;
    skipped = gaps;
    const Status s = file.file_number == table ? check(file, gaps) : Status::NotFound();
    paced = nullptr;
    skipped = nullptr;
    return s.ok() ? nullptr : strdup(s.ToString().c_str());
}

uint64_t wk_rocks_table_before(rocksdb_t *db, uint64_t table)
{
    return file_before(db, table).file_number;
}
