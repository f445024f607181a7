// rocksdb_t and rocksdb_options_t hold one member each, the object of
// the C++ API (db/c.cc of RocksDB, the same since version 4); test_rocks_fault proves it for the
// version at hand.
#include "store/rocks_heal.h"
#include <string.h>
#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include "store/rocks_files.hpp"

// PeriodicTaskScheduler::Default(), which no header has and only an open would call.
extern "C" void *rocks_timer() __asm__("_ZN7rocksdb21PeriodicTaskScheduler7DefaultEv")
    __attribute__((weak, visibility("default")));

namespace {

using rocksdb::BackgroundErrorReason;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Status;

thread_local bool flushes; // this thread is RocksDB's for flushes

// Each flush is a request in a queue and a job that takes the oldest request.  A job that begins
// after the error of a merge ends without taking one, and every later request is served one job late.
// From 8.9 on nothing makes up for that job, so only we hear of such errors; RocksDB itself keeps the
// files that a failed MANIFEST may name.  Older versions need the error for that (see wk_rocks_resume).
constexpr bool HIDE_MERGE_ERRORS = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 809;

// Nothing reads the file of options, and older versions write, sync and parse it again for each
// family that they create: a third of a first start.  They can be told to do without it.
constexpr bool SKIP_OPTIONS_FILES = ROCKSDB_MAJOR < 9;

// A flush (7.8 to 9.10) may fail while it writes its tables, or while it writes the MANIFEST.  If it
// hears of an error between the two, its memtables stay marked as being flushed, and every later
// flush waits for them.  The classes below keep errors out of that gap.
class Guard {
  public:
    explicit Guard(const wk_rocks_watcher &w) : watcher(w) {}

    const wk_rocks_watcher watcher;
    std::atomic<bool> stopped{ false }; // no table is begun until a resume
    std::recursive_mutex resuming;      // the error of a merge waits for the end of a resume

    // In front of each table of a flush; false: it is to fail now.
    bool begin_table()
    {
        const std::lock_guard<std::mutex> hold(lock_);

        flusher_ = std::this_thread::get_id();
        return !stopped;
    }

    // At a sync of the folder, or an error.  Whether this thread was writing the tables of a flush.
    bool end_flush()
    {
        const std::lock_guard<std::mutex> hold(lock_);

        if (flusher_ != std::this_thread::get_id())
            return false;
        flusher_ = {};
        ended_.notify_all();
        return true;
    }

    // A merge hears that the MANIFEST failed only when no flush writes tables; later ones cannot.
    IOStatus delay(IOStatus s)
    {
        if (s.ok())
            return s;
        stopped = true;
        std::unique_lock<std::mutex> hold(lock_);
        ended_.wait(hold, [this] { return flusher_ == std::thread::id(); });
        return s;
    }

  private:
    std::mutex lock_;
    std::condition_variable ended_;
    std::thread::id flusher_;
};

// RocksDB hears of no failure of a flush's sync; we do, and take the flush for failed.
class Folder : public rocksdb::FSDirectoryWrapper {
  public:
    Folder(std::unique_ptr<rocksdb::FSDirectory> &&folder, Guard &guard)
        : FSDirectoryWrapper(std::move(folder)), guard_(guard) {}

    IOStatus FsyncWithDirOptions(const IOOptions &options, IODebugContext *debug,
                                 const rocksdb::DirFsyncOptions &why) override
    {
        IOStatus s = FSDirectoryWrapper::FsyncWithDirOptions(options, debug, why);

        if (!guard_.end_flush() || s.ok())
            return s;
        guard_.watcher.failed(guard_.watcher.user, s.ToString().c_str());
        return IOStatus::OK();
    }

  private:
    Guard &guard_;
};

class Manifest : public rocksdb::FSWritableFileOwnerWrapper {
  public:
    Manifest(std::unique_ptr<rocksdb::FSWritableFile> &&file, Guard &guard)
        : FSWritableFileOwnerWrapper(std::move(file)), guard_(guard) {}

    using FSWritableFileOwnerWrapper::Append;
    IOStatus Append(const rocksdb::Slice &data, const IOOptions &o, IODebugContext *debug) override
    {
        return guard_.delay(FSWritableFileOwnerWrapper::Append(data, o, debug));
    }

    IOStatus Sync(const IOOptions &o, IODebugContext *debug) override
    {
        return guard_.delay(FSWritableFileOwnerWrapper::Sync(o, debug));
    }

  private:
    Guard &guard_;
};

class Files : public rocksdb::FileSystemWrapper {
  public:
    explicit Files(Guard &guard)
        : FileSystemWrapper(wk_rocks_table_files()), guard_(guard) {}

    const char *Name() const override { return "wkim"; }

    IOStatus NewDirectory(const std::string &name, const IOOptions &options,
                          std::unique_ptr<rocksdb::FSDirectory> *out,
                          IODebugContext *debug) override
    {
        IOStatus s = FileSystemWrapper::NewDirectory(name, options, out, debug);

        if (s.ok())
            *out = std::make_unique<Folder>(std::move(*out), guard_);
        return s;
    }

    IOStatus NewWritableFile(const std::string &name, const rocksdb::FileOptions &options,
                             std::unique_ptr<rocksdb::FSWritableFile> *out,
                             IODebugContext *debug) override
    {
        if (name.find(".sst", name.rfind('/')) != name.npos &&
            (flushes ? !guard_.begin_table() : guard_.stopped.load()))
            return IOStatus::IOError("an earlier write has failed", name);
        const std::string base = name.substr(name.rfind('/') + 1);
        if (SKIP_OPTIONS_FILES && base.starts_with("OPTIONS"))
            return IOStatus::NotSupported("no file of options is kept");
        IOStatus s = FileSystemWrapper::NewWritableFile(name, options, out, debug);
        const bool current = base.ends_with(".dbtmp") && !base.starts_with("OPTIONS");
        if (!current && !base.starts_with("MANIFEST-"))
            return s;
        if (s.ok())
            *out = std::make_unique<Manifest>(std::move(*out), guard_);
        return guard_.delay(s);
    }

  private:
    Guard &guard_;
};

class Listener : public rocksdb::EventListener {
  public:
    explicit Listener(const wk_rocks_watcher &w)
        : guard(w), env(wk_rocks_env(std::make_shared<Files>(guard))) {}

    Guard guard;
    const std::unique_ptr<rocksdb::Env> env; // options do not own theirs, but own a listener

    const char *Name() const override { return "wkim"; }

    // RocksDB takes every error of the disk but a full one for fatal: only another open would end
    // it.  With the log of our own nothing is lost by trying the same memtables again.
    // A merge that meets a damaged table changes nothing; all else goes on, for rows in whole blocks
    // are read and written as before.
    void OnBackgroundError(BackgroundErrorReason reason, Status *error) override
    {
        if (reason == BackgroundErrorReason::kCompaction && error->IsCorruption()) {
            *error = Status::OK();
            return;
        }
        if (!flushes) {
            const std::lock_guard<std::recursive_mutex> after(guard.resuming);
        }
        if (error->IsIOError()) // a soft one would reach a flush that is under way
            *error = Status(*error, Status::Severity::kHardError);
        guard.stopped = true;
        guard.end_flush();
        guard.watcher.failed(guard.watcher.user, error->ToString().c_str());
        if (HIDE_MERGE_ERRORS && !flushes && error->IsIOError())
            *error = Status::OK();
    }

    // Its own recovery would flush at a moment that we do not know of (see rocks_flush).
    void OnErrorRecoveryBegin(BackgroundErrorReason, Status, bool *automatic) override
    {
        *automatic = false;
    }

    // A flush computes for a second.  On busy cores those who wait for answers go first, but not
    // always: writers stop when flushes fall behind.
    void OnFlushBegin(rocksdb::DB *, const rocksdb::FlushJobInfo &) override
    {
        const int usual = getpriority(PRIO_PROCESS, static_cast<id_t>(getpid()));

        (void)setpriority(PRIO_PROCESS, static_cast<id_t>(syscall(SYS_gettid)), usual + FLUSH_NICE);
        flushes = true;
    }

  private:
    static constexpr int FLUSH_NICE = 5; // a third of the share of other threads
};

// Its own log file is a danger: after a line that a full disk refused, the next one ends the
// process (Debian's package has assertions on).  What matters comes with the status of a call.
class Silence : public rocksdb::Logger {
  public:
    Silence() : Logger(rocksdb::InfoLogLevel::FATAL_LEVEL) {}

    using rocksdb::Logger::Logv;
    void Logv(const char *, va_list) override {}
};

// RocksDB makes its statics at their first use, and exit() destroys the youngest first.  A global or
// an exit handler of the program may stop a node, so what a flush and a close need must be older:
// one table is written and read, in memory.  An open would start threads, which a fork loses.
__attribute__((constructor(101))) void make_statics()
{
    if (rocksdb::kDefaultColumnFamilyName.empty())
        return; // RocksDB is linked statically, and its own globals are not made yet
    const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
    rocksdb::BlockBasedTableOptions table;
    rocksdb::Options options;

    table.no_block_cache = true;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    options.env = memory.get();
    rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), options);
    if (writer.Open("/table").ok() && writer.Put("key", "value").ok() && writer.Finish().ok())
        (void)rocksdb::SstFileReader(options).Open("/table");
    if (rocks_timer)
        rocks_timer();
}

Status flush(rocksdb::DB *db, const rocksdb::FlushOptions &options,
             rocksdb_column_family_handle_t *const *family, int n)
{
    std::vector<rocksdb::ColumnFamilyHandle *> all;

    for (int i = 0; i < n; i++)
        all.push_back(*reinterpret_cast<rocksdb::ColumnFamilyHandle *const *>(family[i]));
    return db->Flush(options, all);
}

// Returns when the thread for flushes has run the jobs that it has now.
void await_flush_jobs(rocksdb::Env *env)
{
    struct Mark {
        std::mutex lock;
        std::condition_variable changed;
        bool reached = false;
    } mark;
    const auto reach = [](void *arg) {
        Mark &m = *static_cast<Mark *>(arg);
        const std::lock_guard<std::mutex> hold(m.lock);

        m.reached = true;
        m.changed.notify_all();
    };

    env->Schedule(reach, &mark, rocksdb::Env::Priority::HIGH);
    std::unique_lock<std::mutex> hold(mark.lock);
    mark.changed.wait(hold, [&mark] { return mark.reached; });
}

} // namespace

void wk_rocks_watch(rocksdb_options_t *db, const wk_rocks_watcher *w)
{
    auto *options = reinterpret_cast<rocksdb::Options *>(db);
    const auto listener = std::make_shared<Listener>(*w);

    options->listeners.push_back(listener);
    options->env = listener->env.get();
    options->info_log = std::make_shared<Silence>();
    options->max_bgerror_resume_count = 0; // nor any other recovery of its own
}

char *wk_rocks_flush(rocksdb_t *db, rocksdb_column_family_handle_t *const *family, int n)
{
    const Status s = flush(*reinterpret_cast<rocksdb::DB **>(db), {}, family, n);

    return s.ok() ? nullptr : strdup(s.ToString().c_str());
}

// rocksdb_readoptions_t begins with the ReadOptions.
void wk_rocks_limit_files(rocksdb_readoptions_t *read, int64_t *left)
{
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 1108 // from 11.9 on, ReadOptions does not own the filter
    rocksdb_readoptions_set_table_filter(
        read, left, nullptr, [](void *state, const rocksdb_table_properties_t *) -> unsigned char {
            return --*static_cast<int64_t *>(state) >= 0;
        });
#else
    reinterpret_cast<rocksdb::ReadOptions *>(read)->table_filter =
        [left](const rocksdb::TableProperties &) { return --*left >= 0; };
#endif
}

// The failure of a merge would reach the flush of the resume.  So those under way end first; no new
// one begins while RocksDB has an error.
//
// After a lost flush job, the resume would wait for its own request for ever.  So it gets spare jobs:
// one for the job that may be lost, and one that finds nothing to flush, which makes it empty the queue.
char *wk_rocks_resume(rocksdb_t *db, rocksdb_column_family_handle_t *const *family, int n)
{
    constexpr int SPARE_JOBS = HIDE_MERGE_ERRORS ? 0 : 2;
    auto *rep = *reinterpret_cast<rocksdb::DB **>(db);
    Guard &guard = static_cast<Listener &>(*rep->GetDBOptions().listeners.front()).guard;

    if (!guard.stopped)
        return nullptr;
    const bool paused = rep->PauseBackgroundWork().ok();
    const std::lock_guard<std::recursive_mutex> hold(guard.resuming);
    guard.stopped = false;
    if (paused)
        (void)rep->ContinueBackgroundWork();
    rocksdb::FlushOptions at_once;
    at_once.allow_write_stall = true;
    for (int i = 0; i < SPARE_JOBS; i++)
        (void)flush(rep, at_once, family, n); // is queued, and returns the error
    const Status s = rep->Resume();
    if (!s.ok()) {
        guard.stopped = true;
        return strdup(s.ToString().c_str());
    }
    await_flush_jobs(rep->GetEnv()); // the last flush, whose end schedules the next job
    await_flush_jobs(rep->GetEnv()); // that job, before there is something to flush again
    return nullptr;
}

char *wk_rocks_table_open(wk_rocks_table *t, const char *path)
{
    rocksdb::BlockBasedTableOptions table;
    rocksdb::Options options;

    table.no_block_cache = true;
    options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
    auto reader = std::make_unique<rocksdb::SstFileReader>(options);
    const Status s = reader->Open(path);
    if (!s.ok())
        return strdup(s.ToString().c_str());
    t->family = reader->GetTableProperties()->column_family_name.c_str();
    t->ranges = reader->GetTableProperties()->num_range_deletions;
    t->reader = reader.release();
    return nullptr;
}

void wk_rocks_table_close(wk_rocks_table *t)
{
    delete static_cast<rocksdb::SstFileReader *>(t->reader);
}

// As in db/c.cc, which destroys it.
struct rocksdb_iterator_t {
    rocksdb::Iterator *rep;
};

// Who names a first timestamp gets deletions and internal keys, also where keys have no timestamps.
rocksdb_iterator_t *wk_rocks_table_iterator(const wk_rocks_table *t)
{
    static const rocksdb::Slice earliest;
    rocksdb::ReadOptions options;

    options.iter_start_ts = &earliest;
    return new rocksdb_iterator_t{
        static_cast<rocksdb::SstFileReader *>(t->reader)->NewIterator(options) };
}
