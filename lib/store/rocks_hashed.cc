// RocksDB's hash table sorts a copy of all its rows for every iterator.  Work that reads one slot
// after the other would pay for that in each slot.  So the rows are also listed by slot.  A slot's
// new rows are sorted when an iterator enters it, and later iterators and the flush use the result.
#include "store/rocks_memtable.h"
#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <vector>
#include <rocksdb/memtablerep.h>
#include <rocksdb/options.h>

namespace
{

using rocksdb::KeyHandle;
using rocksdb::MemTableRep;
using rocksdb::Slice;

constexpr size_t TRAILER_BYTES = 8; // follow the user's key in an internal key

// An entry begins with the length of its internal key, as a varint.  RocksDB declares
// GetLengthPrefixedSlice for this, but defines it inline, so not every build exports it.
Slice internal_key_of(const char *entry)
{
    size_t bytes = 0;

    for (unsigned shift = 0;; shift += 7) {
        const auto byte = static_cast<uint8_t>(*entry++);

        bytes |= size_t{ byte & 0x7fU } << shift;
        if (byte < 0x80)
            return { entry, bytes };
    }
}

// The first eight bytes of the user's key, which decide nearly every comparison.
uint64_t start_of(const Slice &internal_key)
{
    uint64_t start = 0;

    for (size_t i = 0; i < sizeof(start); i++) {
        const bool has_byte = i + TRAILER_BYTES < internal_key.size();

        start = start << 8 | (has_byte ? static_cast<uint8_t>(internal_key[i]) : 0);
    }
    return start;
}

int slot_of(const Slice &internal_key)
{
    return static_cast<int>(start_of(internal_key) >> 48);
}

struct Row {
    uint64_t start;
    const char *entry;
};
using Run = std::vector<Row>;

// The rows of a memtable, by slot.  One thread adds, and any number read.
class Slots
{
  public:
    struct Sorted {
        int slot;
        std::shared_ptr<const Run> rows; // null: there is no such slot.  It is never empty.
    };

    explicit Slots(const MemTableRep::KeyComparator &comparator) : compare(comparator) {}

    void add(const char *entry)
    {
        const int slot = slot_of(internal_key_of(entry));
        const std::lock_guard adding(add_lock_);

        slots_[slot].fresh.push_back(entry);
        bytes_.fetch_add(sizeof(Row), std::memory_order_relaxed);
    }

    // The first slot with rows from this one on, upwards or downwards.
    Sorted nearest(int slot, bool upwards)
    {
        const std::lock_guard sorting(sort_lock_);
        std::unique_lock adding(add_lock_);
        auto found = upwards ? slots_.lower_bound(slot) : slots_.upper_bound(slot);

        if (found == (upwards ? slots_.end() : slots_.begin()))
            return {};
        auto &[number, rows] = upwards ? *found : *--found;
        const std::vector<const char *> fresh = std::move(rows.fresh); // which is empty then

        adding.unlock();
        if (!fresh.empty())
            rows.sorted = merged(*rows.sorted, fresh);
        return { .slot = number, .rows = rows.sorted };
    }

    size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

    const MemTableRep::KeyComparator &compare;

  private:
    struct Rows {
        std::vector<const char *> fresh;                             // under add_lock_
        std::shared_ptr<const Run> sorted = std::make_shared<Run>(); // under sort_lock_
    };

    // It makes a copy, because iterators may still be in the old run.
    std::shared_ptr<const Run> merged(const Run &old, const std::vector<const char *> &fresh) const
    {
        const auto before = [this](const Row &a, const Row &b) {
            return a.start != b.start ? a.start < b.start : compare(a.entry, b.entry) < 0;
        };
        const auto run = std::make_shared<Run>(old.size() + fresh.size());
        Run added;

        added.reserve(fresh.size());
        for (const char *entry : fresh)
            added.push_back({ start_of(internal_key_of(entry)), entry });
        std::sort(added.begin(), added.end(), before);
        std::merge(old.begin(), old.end(), added.begin(), added.end(), run->begin(), before);
        return run;
    }

    std::mutex sort_lock_, add_lock_; // in this order, so that the writer never waits for a sort
    std::map<int, Rows> slots_;
    std::atomic<size_t> bytes_{};
};

// It may see rows that are newer than itself, as that of a skip list does.
class SlotIterator : public MemTableRep::Iterator
{
  public:
    explicit SlotIterator(Slots &slots) : at_(std::make_unique<Position>(slots)) {}

    bool Valid() const override { return at_->in.rows != nullptr; }
    const char *key() const override { return (*at_->in.rows)[at_->index].entry; }
    void SeekToFirst() override { enter(0, true); }
    void SeekToLast() override { enter(UINT16_MAX, false); }

    void Next() override
    {
        if (++at_->index == at_->in.rows->size())
            enter(at_->in.slot + 1, true);
    }

    void Prev() override
    {
        if (at_->index-- == 0)
            enter(at_->in.slot - 1, false);
    }

    void Seek(const Slice &target, const char * /* the same as an entry */) override
    {
        enter(slot_of(target), true);
        if (!Valid())
            return;
        at_->index = count_below(target, 0);
        if (at_->index == at_->in.rows->size())
            enter(at_->in.slot + 1, true);
    }

    void SeekForPrev(const Slice &target, const char * /* the same as an entry */) override
    {
        enter(slot_of(target), false);
        if (!Valid())
            return;
        at_->index = count_below(target, 1);
        Prev();
    }

  private:
    struct Position {
        explicit Position(Slots &all) : slots(all) {}

        Slots &slots;
        Slots::Sorted in{};
        size_t index = 0;
    };

    void enter(int slot, bool upwards)
    {
        at_->in = at_->slots.nearest(slot, upwards);
        at_->index = upwards || !Valid() ? 0 : at_->in.rows->size() - 1;
    }

    // The rows of the current slot whose comparison with the target gives less than `order`.
    size_t count_below(const Slice &target, int order) const
    {
        const Run &rows = *at_->in.rows;
        const auto end = std::partition_point(rows.begin(), rows.end(), [&](const Row &row) {
            return at_->slots.compare(row.entry, target) < order;
        });

        return static_cast<size_t>(end - rows.begin());
    }

    const std::unique_ptr<Position> at_; // see HashedRows::GetIterator
};

class HashedRows : public MemTableRep
{
  public:
    HashedRows(MemTableRep *table, MemTableRep *empty_list, const KeyComparator &compare,
               rocksdb::Allocator *allocator)
        : MemTableRep(allocator), table_(table), empty_list_(empty_list), slots_(compare)
    {
    }

    KeyHandle Allocate(size_t bytes, char **out) override
    {
        const KeyHandle row = table_->Allocate(bytes, out);

        allocated_ = *out;
        return row;
    }

    // The one writer inserts each row before it allocates the next.
    void Insert(KeyHandle row) override
    {
        table_->Insert(row);
        slots_.add(allocated_);
    }

    // RocksDB does not publish its arenas, and never frees an iterator for which it has given one.
    // So ours takes the place of a skip list's, which has more than one pointer.
    Iterator *GetIterator(rocksdb::Arena *arena) override
    {
        static_assert(sizeof(SlotIterator) == sizeof(Iterator) + sizeof(void *));
        if (!arena)
            return new SlotIterator(slots_);
        Iterator *place = empty_list_->GetIterator(arena);

        place->~Iterator();
        return new (place) SlotIterator(slots_);
    }

    bool Contains(const char *key) const override { return table_->Contains(key); }
    size_t ApproximateMemoryUsage() override { return slots_.bytes(); } // beside the arena

    void Get(const rocksdb::LookupKey &key, void *arg, bool (*each)(void *, const char *)) override
    {
        table_->Get(key, arg, each);
    }

  private:
    const std::unique_ptr<MemTableRep> table_, empty_list_;
    Slots slots_;
    const char *allocated_ = nullptr;
};

class HashedRowsFactory : public rocksdb::MemTableRepFactory
{
  public:
    explicit HashedRowsFactory(std::shared_ptr<MemTableRepFactory> tables)
        : tables_(std::move(tables))
    {
    }

    const char *Name() const override { return tables_->Name(); } // it is in the OPTIONS file

    using MemTableRepFactory::CreateMemTableRep;
    MemTableRep *CreateMemTableRep(const MemTableRep::KeyComparator &compare,
                                   rocksdb::Allocator *allocator,
                                   const rocksdb::SliceTransform *transform,
                                   rocksdb::Logger *logger) override
    {
        return new HashedRows(tables_->CreateMemTableRep(compare, allocator, transform, logger),
                              lists_.CreateMemTableRep(compare, allocator, transform, logger),
                              compare, allocator);
    }

  private:
    const std::shared_ptr<MemTableRepFactory> tables_;
    rocksdb::SkipListFactory lists_;
};

} // namespace

// The cast is explained in rocks_heal.cc.
void wk_rocks_set_hashed_memtable(rocksdb_options_t *family, size_t buckets)
{
    auto &factory = reinterpret_cast<rocksdb::Options *>(family)->memtable_factory;

    rocksdb_options_set_hash_link_list_rep(family, buckets);
    factory = std::make_shared<HashedRowsFactory>(factory);
}
