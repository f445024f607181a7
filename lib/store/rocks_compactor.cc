#include "store/rocks_compactor.h"
#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <numeric>
#include <utility>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <rocksdb/db.h>
#include <rocksdb/version.h>
#include "store/rocks_damage.h"
#include "store/rocks_tables.hpp"

using namespace wk_compaction;
using namespace std::chrono_literals;
using rocksdb::Status;

namespace
{

using Clock = std::chrono::steady_clock;

constexpr uint64_t KB = 1024, MB = KB * KB, DAY_S = 86400;
constexpr uint64_t TABLE_BYTES_MIN = 256 * KB, TABLE_BYTES_MAX = 64 * MB;
constexpr uint64_t TABLE_FORMAT = 5; // the newest that RocksDB 7.8 reads
constexpr double DEAD_MIN = 0.02, DEAD_MAX = 0.3;
// Tables in level 0.
constexpr size_t LEVEL0_MESSAGES = 8, LEVEL0_OTHERS = 4, LEVEL0_URGENT = 32, LEVEL0_STALL = 200;
// The budget of a family for looking up samples: per second, the same on a full disk, and at once.
constexpr double READS = 100, READS_URGENT = 5000, READS_BURST = 30000;
constexpr int REST = 200; // times as long as the search for work that found none
constexpr int NICE = 10;

struct Known : Table {
    std::shared_ptr<const rocksdb::TableProperties> properties;
    bool measured = false;
    bool unscrubbed = false;

    const std::string *property(const char *name) const
    {
        const auto found = properties->user_collected_properties.find(name);

        return found == properties->user_collected_properties.end() ? nullptr : &found->second;
    }
};

struct Family {
    rocksdb::ColumnFamilyHandle *handle = nullptr;
    std::map<uint64_t, Known> tables; // by number
    std::vector<Run> runs;
    std::vector<Known *> unmeasured;
    uint64_t bytes = 0, entries = 0, newest_write = 0;
    // Of the last measurement of the dead shares.
    uint64_t measured_write = 0, deletions_since = 0;
    double reads_left = READS_BURST;
    Clock::time_point refilled_at = Clock::now();
};

struct Disk : wk_compactor_disk {
    Disk() : wk_compactor_disk{} {}

    uint64_t spare() const { return free > reserve ? free - reserve : 0; }
};

struct Rewrite {
    uint64_t table;
    const wk_gaps *gaps;
    std::optional<Status> result;
};

uint64_t number_of(const std::string &path)
{
    return strtoull(path.c_str() + path.rfind('/') + 1, nullptr, 10);
}

// Any write may have replaced a row, as a recall does.  RocksDB clears the sequence number of a
// write once nothing older of its key is left, in that table or beneath it.
bool may_hide_rows(const Table &t)
{
    return t.deletions || t.newest_write;
}

Known describe(const rocksdb::SstFileMetaData &file, int level,
               const std::shared_ptr<const rocksdb::TableProperties> &properties)
{
    Known t;

    t.properties = properties;
    t.number = file.file_number;
    t.bytes = file.size;
    t.first = file.smallestkey;
    t.last = file.largestkey;
    t.oldest_write = file.smallest_seqno;
    t.newest_write = file.largest_seqno;
    t.entries = properties->num_entries;
    t.deletions = properties->num_deletions;
    t.range_deletions = properties->num_range_deletions;
    const std::string *at = t.property(DELETED_AT);
    t.deleted_at_s = at ? strtoull(at->c_str(), nullptr, 10) : file.oldest_ancester_time;
    if (level == 0 && file.oldest_ancester_time) // Its writes are older than their flush.
        t.deleted_at_s = std::min(t.deleted_at_s, file.oldest_ancester_time);
    return t;
}

// On a thread of RocksDB's pool, which yields the cores and the disk to those who wait for answers.
void at_low_priority(rocksdb::Env *env, const std::function<void()> &work)
{
    struct Call {
        const std::function<void()> &work;
        std::mutex lock{};
        std::condition_variable changed{};
        bool done = false;
    } call{ work };
    const auto run = [](void *arg) {
        Call &c = *static_cast<Call *>(arg);
        const std::lock_guard<std::mutex> hold(c.lock);
        const int usual = getpriority(PRIO_PROCESS, static_cast<id_t>(getpid()));

        (void)setpriority(PRIO_PROCESS, static_cast<id_t>(syscall(SYS_gettid)), usual + NICE);
        c.work();
        c.done = true;
        c.changed.notify_all();
    };
    std::unique_lock<std::mutex> hold(call.lock);

    env->Schedule(run, &call, rocksdb::Env::Priority::LOW);
    call.changed.wait(hold, [&call] { return call.done; });
}

// A MANIFEST whose write failed may name the new tables.  Before 8.9, RocksDB relies on deletions
// staying off until its Resume(), and only its own compactions switch them off.
void allow_deletions(rocksdb::DB *db, const Status &compaction)
{
    if (ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 809 && compaction.IsIOError() &&
        compaction.ToString().find(".sst") == std::string::npos)
        return;
#if ROCKSDB_MAJOR < 9
    (void)db->EnableFileDeletions(false);
#else
    (void)db->EnableFileDeletions();
#endif
}

} // namespace

struct wk_compactor {
    explicit wk_compactor(const wk_compactor_options &o) : opt(o) {}

    const wk_compactor_options opt;
    std::atomic<uint64_t> debt_bytes{ 0 }, expected_bytes{ 0 };
    std::atomic<bool> busy{ false }, behind{ false };

    std::mutex lock; // for this group
    std::condition_variable changed;
    bool stop = false, woken = false, stepping = false;
    enum { NO_SCRUB, SCRUB_ASKED, SCRUB_RUNS } scrub = NO_SCRUB;
    Status scrub_result;
    Rewrite *wanted_rewrite = nullptr; // until it begins

    // The rest belongs to the compactor's thread.
    rocksdb::DB *db = nullptr;
    std::vector<Family> families;
    Output output;
    std::optional<uint64_t> scrub_write; // the last write that the scrub covers
    Clock::time_point debt_at;
    bool snapshots = false, urgent = false, split_failed = false;

    Status refresh(Family &f) const;
    Limits limits(const Family &f, const Disk &disk) const;
    void mark(Family &f, const Limits &l) const;
    void measure(Family &f) const;
    Status compact(Family &f, Job job, const Limits &l, const wk_gaps *gaps = nullptr);
    Status rewrite(const Rewrite &r);
    Status survey(Disk &disk, bool begin_scrub);
    bool yields_to_flush(const Disk &disk);
    Status step(bool begin_scrub, bool &worked);
    void run();
};

// Only this thread removes tables, so the properties cover all that were listed before.
Status wk_compactor::refresh(Family &f) const
{
    std::map<uint64_t, std::shared_ptr<const rocksdb::TableProperties>> properties;
    rocksdb::ColumnFamilyMetaData meta;

    db->GetColumnFamilyMetaData(f.handle, &meta);
    if (meta.file_count != f.tables.size()) {
        rocksdb::TablePropertiesCollection all;
        if (Status s = db->GetPropertiesOfAllTables(f.handle, &all); !s.ok())
            return s;
        for (const auto &[path, p] : all)
            properties[number_of(path)] = p;
    }
    f.runs.clear();
    f.bytes = meta.size;
    f.entries = 0;
    for (const auto &level : meta.levels) {
        if (level.level > 0)
            f.runs.push_back({ level.level, {} });
        for (const auto &file : level.files) {
            Known &t = f.tables[file.file_number];
            if (!t.properties) {
                t = describe(file, level.level, properties.at(file.file_number));
                t.indivisible = level.level > 0 && split_failed;
                f.deletions_since += level.level == 0 ? t.deletions : 0;
            }
            if (level.level == 0)
                f.runs.push_back({ 0, {} });
            f.runs.back().tables.push_back(&t);
            f.entries += t.entries;
            f.newest_write = std::max(f.newest_write, t.newest_write);
        }
    }
    return Status::OK();
}

// A job stays above the reserve while it can, and leaves room for flushes.  A snapshot may keep
// the tables that a job replaces, so then the reserve is not touched.
Limits wk_compactor::limits(const Family &f, const Disk &disk) const
{
    uint64_t stored = 1;
    Limits l;

    for (const Family &each : families)
        stored += each.bytes;
    const uint64_t wanted = std::max(f.bytes / 32, opt.memtable_bytes / 4);
    l.table_bytes = std::clamp(std::min({ wanted, disk.size / 128, disk.free / 6 }),
                               TABLE_BYTES_MIN, TABLE_BYTES_MAX);
    l.room_bytes = snapshots ? disk.spare() - std::min(disk.spare(), disk.reserve)
                             : disk.free - std::min(disk.free / 16, opt.memtable_bytes);
    const uint64_t coming = std::max(disk.flushing + disk.unflushed, expected_bytes.load());
    l.room_bytes -= std::min(l.room_bytes, coming);
    l.job_bytes = std::clamp(disk.spare() / 3, 2 * l.table_bytes,
                             16 * std::max(l.table_bytes, opt.memtable_bytes));
    l.job_bytes = std::min(l.job_bytes, l.room_bytes * 3 / 4);
    l.dead = std::clamp(0.75 * static_cast<double>(disk.spare()) / static_cast<double>(stored),
                        DEAD_MIN, DEAD_MAX);
    // A chat loads fastest from an unmerged table, but only merged ones give space back.
    const size_t more = 2 * LEVEL0_MESSAGES;
    const bool roomy = l.dead >= DEAD_MAX && l.job_bytes >= more * opt.memtable_bytes;
    const size_t messages = roomy && !opt.steady_deletions ? more : LEVEL0_MESSAGES;
    l.level0_tables = &f == &families.front() ? messages : LEVEL0_OTHERS;
    return l;
}

// Notes what each table is due for.  The dead shares are measured again when the deletions since
// then could matter, and otherwise within a budget of reads: a few rows may be large ones.
void wk_compactor::mark(Family &f, const Limits &l) const
{
    const auto now_s = static_cast<uint64_t>(time(nullptr));
    const std::chrono::duration<double> passed = Clock::now() - f.refilled_at;
    const double rate = l.dead < DEAD_MAX / 4 ? READS_URGENT : READS;

    f.reads_left = std::min(READS_BURST, f.reads_left + rate * passed.count());
    f.refilled_at = Clock::now();
    const bool many =
        static_cast<double>(f.deletions_since) >= static_cast<double>(f.entries) * l.dead / 4;
    const bool due = f.deletions_since && (many || f.reads_left > 0);
    const bool again = f.unmeasured.empty() && (due || !f.measured_write);
    bool deletions = false; // in this run or above it

    if (again) {
        f.measured_write = f.newest_write;
        f.deletions_since = 0;
        f.reads_left = std::max(f.reads_left, 0.0);
    }
    f.unmeasured.clear();
    for (const Run &run : f.runs) {
        deletions |= std::any_of(run.tables.begin(), run.tables.end(),
                                 [](const Table *t) { return t->deletions; });
        for (Table *table : run.tables) {
            auto &t = *static_cast<Known *>(table);
            // A date in the future is from a wrong clock, and tells nothing.
            const bool old =
                t.deleted_at_s + opt.purge_s <= now_s || t.deleted_at_s > now_s + DAY_S;
            const bool purge = opt.purge_s && may_hide_rows(t) && old && !snapshots;
            const bool large = t.bytes > l.job_bytes / 2; // divide it while there is room
            const bool sampled = t.property(SAMPLES);

            t.unscrubbed &= scrub_write.has_value();
            t.sink = purge || (scrub_write && t.oldest_write <= *scrub_write);
            t.rewrite = purge || t.unscrubbed || (!sampled && (deletions || large)) ||
                        t.properties->format_version > TABLE_FORMAT;
            t.measured &= !again;
            if (!deletions)
                t.dead = 0;
            else if (sampled && !t.measured)
                f.unmeasured.push_back(&t);
        }
    }
}

// For a second at most, and in key order, so that the first ranges can be reclaimed meanwhile.
void wk_compactor::measure(Family &f) const
{
    const Clock::time_point began = Clock::now();
    rocksdb::ReadOptions read;

    read.read_tier = rocksdb::kPersistedTier; // a compaction sees no other deletions
    read.fill_cache = false;
    std::sort(f.unmeasured.begin(), f.unmeasured.end(),
              [](const Known *a, const Known *b) { return a->first > b->first; });
    for (; !f.unmeasured.empty() && Clock::now() < began + 1s; f.unmeasured.pop_back()) {
        Known &t = *f.unmeasured.back();
        rocksdb::Slice samples(*t.property(SAMPLES)), key;
        double all = 0, dead = 0;

        for (uint32_t was = 0; next_sample(samples, key, was); all++) {
            rocksdb::PinnableSlice value;
            const Status s = db->Get(read, f.handle, key, &value);
            dead += s.IsNotFound() || (s.ok() && digest(value) != was);
        }
        t.dead = all > 0 ? dead / all : 0;
        t.measured = true;
        f.reads_left -= all;
    }
}

Status wk_compactor::compact(Family &f, Job job, const Limits &l, const wk_gaps *gaps)
{
    const bool late = f.runs.size() >= LEVEL0_URGENT + LEVELS;
    const bool drops_hidden_rows = job.level == LEVELS - 1 && !snapshots;
    // Tables of equal size, without a small one at the end.
    const uint64_t live = job.bytes - job.dead_bytes, pieces = live / l.table_bytes + 1;
    rocksdb::CompactionOptions options;
    std::vector<std::string> names, written;
    std::vector<uint64_t> numbers;
    Status s;

    options.compression = rocksdb::kDisableCompressionOption; // that of the family
    options.output_file_size_limit = pieces == 1 ? l.table_bytes * 9 / 8 : live / pieces * 9 / 8;
    options.max_subcompactions = late && !gaps ? static_cast<uint32_t>(opt.threads) : 1;
    output.job = std::move(job);
    output.table_bytes = l.table_bytes;
    output.deleted_at_s = static_cast<uint64_t>(time(nullptr));
    output.unwritten_bytes = static_cast<int64_t>(live);
    for (const Table *t : output.job.inputs) {
        numbers.push_back(t->number);
        names.push_back(std::to_string(t->number) + ".sst");
        if (may_hide_rows(*t) && !drops_hidden_rows)
            output.deleted_at_s = std::min(output.deleted_at_s, t->deleted_at_s);
    }
    const auto work = [&] {
        wk_gaps_skip(gaps);
        s = db->CompactFiles(options, f.handle, names, output.job.level, -1, &written);
        wk_gaps_skip(nullptr);
    };
    (void)db->DisableFileDeletions();
    if (urgent || late)
        work();
    else
        at_low_priority(db->GetEnv(), work);
    if (s.ok())
        opt.merged(opt.user, numbers.data(), numbers.size());
    output.unwritten_bytes = 0;
    allow_deletions(db, s);
    split_failed = output.job.split && written.size() <= names.size();
    for (const uint64_t number : numbers)
        if (s.ok())
            f.tables.erase(number);
        else
            f.tables[number].damaged = s.IsCorruption();
    return s;
}

Status wk_compactor::survey(Disk &disk, bool begin_scrub)
{
    uint64_t open = 0;

    if (!opt.space(opt.user, &disk))
        return Status::IOError("the disk takes no writes");
    snapshots = db->GetIntProperty("rocksdb.num-snapshots", &open) && open;
    for (Family &f : families) {
        if (Status s = refresh(f); !s.ok())
            return s;
        if (begin_scrub) {
            scrub_write = std::max(scrub_write.value_or(0), f.newest_write);
            for (auto &[number, t] : f.tables)
                t.unscrubbed = true;
        }
    }
    return Status::OK();
}

// Within its level, so that other damaged tables are not in the way.
Status wk_compactor::rewrite(const Rewrite &r)
{
    Disk disk;

    if (Status s = survey(disk, false); !s.ok())
        return s;
    for (Family &f : families) {
        Limits l = limits(f, disk);
        std::optional<Job> job = Plan(f.runs, l).in_place(r.table);

        if (!job)
            continue;
        if (job->bytes > l.room_bytes)
            return Status::NoSpace();
        if (job->level == 0) // there, each table is a run
            l.table_bytes = disk.size;
        urgent = true;
        Status s = compact(f, std::move(*job), l, r.gaps);
        for (auto &[number, t] : f.tables) // they may only have been in a job with this one
            t.damaged &= !s.ok();
        return s;
    }
    return Status::NotFound();
}

// A flush keeps the tables that jobs replace until it ends, so many small jobs would fill the disk.
bool wk_compactor::yields_to_flush(const Disk &disk)
{
    uint64_t all = 0, live = 0;

    if (!disk.flushing || !db->GetAggregatedIntProperty("rocksdb.total-sst-files-size", &all) ||
        !db->GetAggregatedIntProperty("rocksdb.live-sst-files-size", &live) ||
        all <= live + disk.spare() / 16)
        return false;
    std::unique_lock<std::mutex> hold(lock);
    changed.wait_for(hold, 100ms, [this] { return woken; });
    return true;
}

// Does the most urgent piece of work.  Without any, the result says whether a scrub is complete.
Status wk_compactor::step(bool begin_scrub, bool &worked)
{
    std::vector<Limits> all;
    std::vector<Plan> plans;
    bool stall = false;
    Disk disk;

    if (Status s = survey(disk, begin_scrub); !s.ok())
        return s;
    for (Family &f : families) {
        Limits &l = all.emplace_back(limits(f, disk));
        mark(f, l);
        l.measured_write = f.measured_write;
        Plan &plan = plans.emplace_back(f.runs, l);
        stall |= plan.level0() >= LEVEL0_STALL && plan.merge_level0();
    }
    if (!busy || Clock::now() >= debt_at + 5s) {
        debt_bytes = std::accumulate(plans.begin(), plans.end(), uint64_t{ 0 },
                                     [](uint64_t sum, Plan &p) { return sum + p.debt_bytes(); });
        debt_at = Clock::now();
    }
    behind = stall;
    urgent = all[0].dead < DEAD_MAX;
    worked = true;
    if (yields_to_flush(disk))
        return Status::OK();
    // A scrub merges everything anyway.  Rows that a snapshot sees cannot be reclaimed.
    for (const auto choose :
         { &Plan::merge_level0, &Plan::reclaim, &Plan::merge_similar, &Plan::requested })
        for (size_t i = families.size(); i-- > 0;) { // the small families first
            if (choose == &Plan::reclaim && (snapshots || scrub_write))
                break;
            if (auto job = (plans[i].*choose)()) {
                busy = true;
                return compact(families[i], std::move(*job), all[i]);
            }
            if (choose == &Plan::reclaim && !families[i].unmeasured.empty()) {
                measure(families[i]);
                return Status::OK();
            }
        }
    worked = false;
    for (const Plan &plan : plans)
        if (plan.obstacle().damaged)
            return Status::Corruption("a table is damaged");
        else if (plan.obstacle().bytes)
            return Status::NoSpace("the next step needs " +
                                   std::to_string(plan.obstacle().bytes / MB + 1) + " MiB");
    return Status::OK();
}

void wk_compactor::run()
{
    std::unique_lock<std::mutex> hold(lock);

    while (!stop) {
        const Clock::time_point began = Clock::now();
        Rewrite *const repair = std::exchange(wanted_rewrite, nullptr);
        const bool begin_scrub = scrub == SCRUB_ASKED && !repair;
        bool worked = false;

        if (scrub != SCRUB_RUNS)
            scrub_write.reset();
        scrub = begin_scrub ? SCRUB_RUNS : scrub;
        woken = false;
        stepping = true;
        hold.unlock();
        const Status s = repair ? rewrite(*repair) : step(begin_scrub, worked);
        if (s.IsCorruption() && worked)
            opt.damaged(opt.user, s.ToString().c_str());
        hold.lock();
        if (repair)
            repair->result = s;
        stepping = false;
        const bool rests = !repair && (!worked || !s.ok());
        if (rests && scrub == SCRUB_RUNS) {
            scrub = NO_SCRUB;
            scrub_result = s;
        }
        changed.notify_all();
        if (rests) { // free space and the calendar change without a flush
            const Clock::duration rest = (Clock::now() - began) * REST;
            busy = woken;
            changed.wait_for(hold, std::clamp<Clock::duration>(rest, 1s, 10s),
                             [this] { return woken; });
        }
    }
}

wk_compactor *wk_compactor_new(const wk_compactor_options *opt)
{
    return new wk_compactor(*opt);
}

void wk_compactor_free(wk_compactor *c)
{
    delete c;
}

// The handles of RocksDB's C API begin with their C++ object (rocks_heal.cc).
void wk_compactor_prepare(wk_compactor *c, rocksdb_options_t *family)
{
    auto *options = reinterpret_cast<rocksdb::Options *>(family);

    options->table_properties_collector_factories.push_back(std::make_shared<Samplers>(c->output));
    options->sst_partitioner_factory = std::make_shared<Cutters>(c->output);
}

void wk_compactor_run(wk_compactor *c, rocksdb_t *db, rocksdb_column_family_handle_t *const *family,
                      int n)
{
    c->db = *reinterpret_cast<rocksdb::DB **>(db);
    for (int i = 0; i < n; i++)
        c->families.emplace_back().handle =
            *reinterpret_cast<rocksdb::ColumnFamilyHandle *const *>(family[i]);
    c->run();
}

void wk_compactor_stop(wk_compactor *c)
{
    const std::lock_guard<std::mutex> hold(c->lock);

    c->stop = c->woken = true;
    c->changed.notify_all();
}

void wk_compactor_flushed(wk_compactor *c)
{
    const std::lock_guard<std::mutex> hold(c->lock);

    c->busy = c->woken = true;
    c->changed.notify_all();
}

void wk_compactor_await(wk_compactor *c)
{
    std::unique_lock<std::mutex> hold(c->lock);

    c->changed.wait(hold, [c] { return !c->stepping; });
}

char *wk_compactor_scrub(wk_compactor *c, void *cancel)
{
    const auto *cancelled = static_cast<std::atomic<bool> *>(cancel);
    std::unique_lock<std::mutex> hold(c->lock);

    c->scrub = wk_compactor::SCRUB_ASKED;
    c->scrub_result = Status::Incomplete("cancelled");
    c->woken = true;
    c->changed.notify_all();
    while (c->scrub != wk_compactor::NO_SCRUB && !c->stop && !(cancelled && *cancelled))
        c->changed.wait_for(hold, 100ms);
    c->scrub = wk_compactor::NO_SCRUB;
    return c->scrub_result.ok() ? nullptr : strdup(c->scrub_result.ToString().c_str());
}

char *wk_compactor_rewrite(wk_compactor *c, uint64_t table, const wk_gaps *gaps, void *cancel)
{
    const auto &cancelled = *static_cast<std::atomic<bool> *>(cancel);
    std::unique_lock<std::mutex> hold(c->lock);
    Rewrite r{ table, gaps, {} };

    c->wanted_rewrite = &r;
    c->woken = true;
    c->changed.notify_all();
    while (!r.result && !(c->wanted_rewrite && (c->stop || cancelled)))
        c->changed.wait_for(hold, 100ms);
    c->wanted_rewrite = nullptr;
    const Status s = r.result.value_or(Status::Incomplete("cancelled"));
    return s.ok() ? nullptr : strdup(s.ToString().c_str());
}

void wk_compactor_expect(wk_compactor *c, uint64_t bytes)
{
    c->expected_bytes.store(bytes, std::memory_order_relaxed);
}

wk_compactor_stats wk_compactor_get_stats(wk_compactor *c)
{
    const auto unwritten = static_cast<uint64_t>(std::max<int64_t>(c->output.unwritten_bytes, 0));

    return { c->debt_bytes, unwritten, c->busy, c->behind };
}
