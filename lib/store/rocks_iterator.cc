// Before 8.6, a RocksDB iterator that fails to enter a level's next table leaves out the rest of
// that level and reports success.  The block may be damaged, unreadable or, in a read from the
// cache alone, just not there.  Each of these is a cache miss that no insertion follows.
#include "store/rocks_iterator.h"
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/statistics.h>
#include <rocksdb/version.h>
#include "store/rocks_files.hpp"

using namespace rocksdb;

// As in RocksDB's C API, which frees it.
struct rocksdb_iterator_t {
    Iterator *rep;
};

namespace
{

constexpr bool LOSES_ERRORS = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 806;

// Since this thread last began to move an iterator.
thread_local struct {
    uint64_t missing; // blocks
    uint64_t table;   // of the first of them; 0: unknown
    bool disk_failed;
} reads;
thread_local bool in_bulk_read; // it moves an iterator that was not meant to fill the cache

#if ROCKSDB_MAJOR == 7 && ROCKSDB_MINOR < 10 // later caches have another interface
// Takes the blocks of a bulk read out again, so that a backup does not evict what chats need.  The
// iterator's handle keeps a block alive.
struct ScanResistant : Cache {
    using Visitor = std::function<void(const Slice &, void *, size_t, DeleterFn)>;
    using Cache::Insert, Cache::Lookup, Cache::Release;
    const std::shared_ptr<Cache> lru;

    explicit ScanResistant(std::shared_ptr<Cache> cache) : lru(std::move(cache)) {}
    Status Insert(const Slice &key, void *value, size_t charge, DeleterFn deleter, Handle **handle,
                  Priority priority) override
    {
        Status status = lru->Insert(key, value, charge, deleter, handle, priority);

        if (in_bulk_read)
            lru->Erase(key);
        return status;
    }
    const char *Name() const override { return lru->Name(); }
    Handle *Lookup(const Slice &key, Statistics *stats) override { return lru->Lookup(key, stats); }
    bool Ref(Handle *h) override { return lru->Ref(h); }
    bool Release(Handle *h, bool erase) override { return lru->Release(h, erase); }
    void *Value(Handle *h) override { return lru->Value(h); }
    void Erase(const Slice &key) override { lru->Erase(key); }
    void EraseUnRefEntries() override { lru->EraseUnRefEntries(); }
    uint64_t NewId() override { return lru->NewId(); }
    void SetCapacity(size_t bytes) override { lru->SetCapacity(bytes); }
    void SetStrictCapacityLimit(bool on) override { lru->SetStrictCapacityLimit(on); }
    bool HasStrictCapacityLimit() const override { return lru->HasStrictCapacityLimit(); }
    size_t GetCapacity() const override { return lru->GetCapacity(); }
    size_t GetUsage() const override { return lru->GetUsage(); }
    size_t GetUsage(Handle *h) const override { return lru->GetUsage(h); }
    size_t GetPinnedUsage() const override { return lru->GetPinnedUsage(); }
    size_t GetCharge(Handle *h) const override { return lru->GetCharge(h); }
    DeleterFn GetDeleter(Handle *h) const override { return lru->GetDeleter(h); }
    void ApplyToAllEntries(const Visitor &visit, const ApplyToAllEntriesOptions &how) override
    {
        lru->ApplyToAllEntries(visit, how);
    }
};
#define HAS_SCAN_RESISTANT
#endif

struct MissCounter : Statistics {
    const std::unique_ptr<Env> env = wk_rocks_env(wk_rocks_table_files());

    void recordTick(uint32_t ticker, uint64_t count) override
    {
        if (ticker == BLOCK_CACHE_DATA_MISS || ticker == BLOCK_CACHE_INDEX_MISS)
            reads.missing += count;
        if (ticker != BLOCK_CACHE_DATA_ADD && ticker != BLOCK_CACHE_INDEX_ADD)
            return;
        if (reads.missing > count)
            reads.missing -= count;
        else
            reads = {};
    }
    void recordInHistogram(uint32_t, uint64_t) override {}
    void histogramData(uint32_t, HistogramData *) const override {}
    void setTickerCount(uint32_t, uint64_t) override {}
    uint64_t getTickerCount(uint32_t) const override { return 0; }
    uint64_t getAndResetTickerCount(uint32_t) override { return 0; }
};

class Checked : public Iterator
{
  public:
    Checked(Iterator *rows, bool cache_only, bool bulk)
        : rows_(rows), cache_only_(cache_only), bulk_(bulk)
    {
    }

    bool Valid() const override { return lost_.ok() && rows_->Valid(); }
    Status status() const override { return rows_->status().ok() ? lost_ : rows_->status(); }
    Slice key() const override { return rows_->key(); }
    Slice value() const override { return rows_->value(); }
    void SeekToFirst() override { step(&Iterator::SeekToFirst); }
    void SeekToLast() override { step(&Iterator::SeekToLast); }
    void Seek(const Slice &key) override { step(&Iterator::Seek, key); }
    void SeekForPrev(const Slice &key) override { step(&Iterator::SeekForPrev, key); }
    void Next() override { step(&Iterator::Next); }
    void Prev() override { step(&Iterator::Prev); }

  private:
    template <class Move, class... Key> void step(Move move, const Key &...key)
    {
        reads = {};
        in_bulk_read = bulk_;
        (rows_.get()->*move)(key...);
        in_bulk_read = false;
        lost_ = reads.missing ? failure() : Status::OK();
    }

    Status failure() const
    {
        if (cache_only_)
            return Status::Incomplete("a block is not cached");
        const std::string number = std::to_string(reads.table);
        const std::string table = reads.table ? "rows/" + number + ".sst" : "a table";

        return reads.disk_failed ? Status::IOError("cannot read", table)
                                 : Status::Corruption("a block is damaged", table);
    }

    const std::unique_ptr<Iterator> rows_;
    const bool cache_only_, bulk_;
    Status lost_;
};

} // namespace

void wk_rocks_note_read(uint64_t table, bool ok)
{
    if (reads.missing == 1 && !reads.table)
        reads.table = table;
    reads.disk_failed |= !ok;
}

Iterator *wk_rocks_new_iterator(DB *db, ReadOptions options, ColumnFamilyHandle *family)
{
    const bool bulk = !options.fill_cache;

    options.fill_cache |= LOSES_ERRORS;
    Iterator *rows = db->NewIterator(options, family);

    return LOSES_ERRORS ? new Checked(rows, options.read_tier == kBlockCacheTier, bulk) : rows;
}

// The handles of RocksDB's C API begin with their C++ object (rocks_heal.cc).
void wk_rocks_prepare_iterators(rocksdb_options_t *db)
{
    if (!LOSES_ERRORS)
        return;
    auto *options = reinterpret_cast<Options *>(db);
    const auto counter = std::make_shared<MissCounter>();

    counter->set_stats_level(kExceptHistogramOrTimers);
    options->statistics = counter;
    options->env = counter->env.get();
}

rocksdb_cache_t *wk_rocks_block_cache(size_t bytes)
{
    rocksdb_cache_t *handle = rocksdb_cache_create_lru(bytes);
#ifdef HAS_SCAN_RESISTANT
    auto &cache = *reinterpret_cast<std::shared_ptr<Cache> *>(handle);

    cache = std::make_shared<ScanResistant>(cache);
#endif
    return handle;
}

rocksdb_iterator_t *wk_rocks_iterator(rocksdb_t *db, const rocksdb_readoptions_t *options,
                                      rocksdb_column_family_handle_t *family)
{
    return new rocksdb_iterator_t{ wk_rocks_new_iterator(
        *reinterpret_cast<DB **>(db), *reinterpret_cast<const ReadOptions *>(options),
        *reinterpret_cast<ColumnFamilyHandle **>(family)) };
}
