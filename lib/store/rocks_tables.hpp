// What RocksDB calls while it writes a table: where the table ends, and the properties that the
// compactor reads from it later.  Earlier releases ignore these properties.
#ifndef WK_STORE_ROCKS_TABLES_HPP
#define WK_STORE_ROCKS_TABLES_HPP
#include <string.h>
#include <time.h>
#include <atomic>
#include <random>
#include <utility>
#include <rocksdb/sst_partitioner.h>
#include <rocksdb/table_properties.h>
#include "store/compaction_plan.hpp"

namespace wk_compaction
{

// Rows drawn in proportion to their size; each is u32 key length | u32 digest of the value | key.
constexpr char SAMPLES[] = "wkim.samples";
constexpr char DELETED_AT[] = "wkim.deleted.at"; // Unix time, in decimal

// The job that runs.  Only its progress changes meanwhile.
struct Output {
    Job job;
    uint64_t table_bytes = 0, deleted_at_s = 0;
    std::atomic<int64_t> unwritten_bytes{ 0 }; // an estimate, so it may fall below zero
};

// FNV-1a of the size and the beginning, which is enough for an estimate.
inline uint32_t digest(const rocksdb::Slice &value)
{
    uint32_t hash = 2166136261U ^ static_cast<uint32_t>(value.size());

    for (size_t i = 0; i < value.size() && i < 128; i++)
        hash = (hash ^ static_cast<uint8_t>(value[i])) * 16777619U;
    return hash;
}

inline bool next_sample(rocksdb::Slice &samples, rocksdb::Slice &key, uint32_t &value_digest)
{
    uint32_t head[2];

    if (samples.size() < sizeof(head))
        return false;
    memcpy(head, samples.data(), sizeof(head));
    if (samples.size() - sizeof(head) < head[0])
        return false;
    key = { samples.data() + sizeof(head), head[0] };
    value_digest = head[1];
    samples.remove_prefix(sizeof(head) + head[0]);
    return true;
}

class Sampler : public rocksdb::TablePropertiesCollector
{
  public:
    explicit Sampler(Output *job) : job_(job) {} // a flush has none

    const char *Name() const override { return "wkim"; }
    rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

    // One sample from each `step_` bytes, at a random place: rows often repeat in a pattern.
    rocksdb::Status AddUserKey(const rocksdb::Slice &key, const rocksdb::Slice &value,
                               rocksdb::EntryType type, rocksdb::SequenceNumber,
                               uint64_t file_bytes) override
    {
        file_bytes_ = file_bytes;
        if (type != rocksdb::kEntryRangeDeletion)
            bytes_ += ROW_BYTES + value.size();
        while (bytes_ > next_) {
            const uint32_t head[2] = { static_cast<uint32_t>(key.size()), digest(value) };

            samples_.emplace_back(reinterpret_cast<const char *>(head), sizeof(head));
            samples_.back().append(key.data(), key.size());
            if (samples_.size() == SAMPLES_MAX)
                halve();
            next_ = samples_.size() * step_ + random_() % step_;
        }
        return rocksdb::Status::OK();
    }

    rocksdb::Status Finish(rocksdb::UserCollectedProperties *out) override
    {
        std::string &all = (*out)[SAMPLES];

        do {
            all.clear();
            for (const std::string &sample : samples_)
                all += sample;
        } while (all.size() > SAMPLES_BYTES_MAX && halve());
        (*out)[DELETED_AT] =
            std::to_string(job_ ? job_->deleted_at_s : static_cast<uint64_t>(time(nullptr)));
        if (job_)
            job_->unwritten_bytes -= static_cast<int64_t>(std::exchange(file_bytes_, 0));
        return rocksdb::Status::OK();
    }

  private:
    static constexpr size_t SAMPLES_MAX = 96, SAMPLES_BYTES_MAX = 16384;
    static constexpr uint64_t ROW_BYTES = 12; // beside the value; keys share their beginnings

    bool halve()
    {
        for (size_t i = 0; i < samples_.size() / 2; i++)
            samples_[i].swap(samples_[2 * i + random_() % 2]);
        samples_.resize(samples_.size() / 2);
        step_ *= 2;
        return true;
    }

    Output *const job_;
    std::minstd_rand random_{ static_cast<uint32_t>(clock()) };
    std::vector<std::string> samples_;
    uint64_t bytes_ = 0, next_ = 0, step_ = 8192, file_bytes_ = 0;
};

class Samplers : public rocksdb::TablePropertiesCollectorFactory
{
  public:
    explicit Samplers(Output &output) : output_(output) {}

    const char *Name() const override { return "wkim"; }

    rocksdb::TablePropertiesCollector *CreateTablePropertiesCollector(Context context) override
    {
        return new Sampler(context.level_at_creation <= 0 ? nullptr : &output_);
    }

  private:
    Output &output_;
};

// Ends a table at a cut once it and the tables beneath it are about one table's worth, so that the
// job which later merges them is small.
class Cutter : public rocksdb::SstPartitioner
{
  public:
    explicit Cutter(const Output &output) : output_(output) {}

    const char *Name() const override { return "wkim"; }
    bool CanDoTrivialMove(const rocksdb::Slice &, const rocksdb::Slice &) override { return false; }

    rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest &r) override
    {
        const std::vector<Cut> &cuts = output_.job.cuts;
        const uint64_t own = r.current_output_file_size, table = output_.table_bytes;
        bool crossed = false;

        if (own < own_) // RocksDB has ended a full table
            full_ = true;
        own_ = own;
        for (; at_ < cuts.size() && r.current_user_key->compare(cuts[at_].key) >= 0; at_++) {
            crossed = r.prev_user_key->compare(cuts[at_].key) < 0;
            beneath_ += cuts[at_].bytes_before;
        }
        const bool enough = full_ || (own >= table / SMALLEST && own + beneath_ >= table / 2);
        if (!crossed || !(enough || output_.job.split))
            return rocksdb::kNotRequired;
        beneath_ = own_ = 0;
        full_ = false;
        return rocksdb::kRequired;
    }

  private:
    static constexpr uint64_t SMALLEST = 8; // each table takes a file descriptor

    const Output &output_;
    size_t at_ = 0;
    uint64_t beneath_ = 0, own_ = 0;
    bool full_ = false;
};

class Cutters : public rocksdb::SstPartitionerFactory
{
  public:
    explicit Cutters(const Output &output) : output_(output) {}

    const char *Name() const override { return "wkim"; }

    std::unique_ptr<rocksdb::SstPartitioner>
    CreatePartitioner(const rocksdb::SstPartitioner::Context &) const override
    {
        return std::make_unique<Cutter>(output_);
    }

  private:
    const Output &output_;
};

} // namespace wk_compaction
#endif
