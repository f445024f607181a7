// RocksDB's default Env starts its thread pools at the first open and keeps them for the life of
// the process, which may also use them for databases of its own.  A store therefore has an Env with
// one thread for flushes and one for compactions.  Each starts with its first job, runs its jobs in
// order, and ends when it is idle or the store is closed.
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <sys/syscall.h>
#include <unistd.h>
#include <rocksdb/env.h>
#include "base/worker.h"
#include "store/rocks_files.hpp"

namespace
{

using Job = std::pair<void (*)(void *), void *>;

class Pool
{
  public:
    explicit Pool(bool compacts) : compacts_(compacts) {}
    Pool(const Pool &) = delete;
    Pool &operator=(const Pool &) = delete;

    ~Pool()
    {
        std::unique_lock<std::mutex> hold(lock_);

        closing_ = true;
        changed_.notify_one();
        hold.unlock();
        wk_worker_join(&worker_);
    }

    // RocksDB cannot be told that a job will not run, so this waits until there is a thread.
    void add(Job job)
    {
        const std::lock_guard<std::mutex> hold(lock_);

        while (!wk_worker_start(&worker_, run, this))
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
        jobs_.push_back(job);
        changed_.notify_one();
    }

  private:
    static void *run(void *pool)
    {
        static_cast<Pool *>(pool)->serve();
        return nullptr;
    }

    void serve()
    {
        constexpr int THIS_THREAD = 1, IDLE_CLASS = 3 << 13; // ioprio_set(2)
        const std::chrono::milliseconds idle(WK_WORKER_IDLE_MS);

        (void)pthread_setname_np(pthread_self(), compacts_ ? "rocksdb:low" : "rocksdb:high");
        if (compacts_)
            (void)syscall(SYS_ioprio_set, THIS_THREAD, 0, IDLE_CLASS);
        std::unique_lock<std::mutex> hold(lock_);
        for (;;) {
            changed_.wait_for(hold, idle, [this] { return closing_ || !jobs_.empty(); });
            if (jobs_.empty())
                break;
            const Job job = jobs_.front();
            jobs_.pop_front();
            hold.unlock();
            job.first(job.second);
            hold.lock();
        }
        worker_.running = false;
    }

    const bool compacts_;
    std::mutex lock_; // for what follows
    std::condition_variable changed_;
    std::deque<Job> jobs_;
    wk_worker_thread worker_{};
    bool closing_ = false;
};

class OwnThreads : public rocksdb::EnvWrapper
{
  public:
    explicit OwnThreads(std::unique_ptr<Env> inner)
        : EnvWrapper(inner.get()), inner_(std::move(inner))
    {
        // A plain wrapper would reach both through Env's older interface, which lacks some calls.
        file_system_ = inner_->GetFileSystem();
        system_clock_ = inner_->GetSystemClock();
    }

    void Schedule(void (*function)(void *), void *arg, Priority priority, void * /*tag*/,
                  void (* /*unschedule*/)(void *)) override
    {
        (priority == HIGH ? flushes_ : compactions_).add({ function, arg });
    }

    // A job that is left at the close runs, and finds that there is nothing to do.
    int UnSchedule(void * /*tag*/, Priority /*priority*/) override { return 0; }

    int GetBackgroundThreads(Priority priority) override
    {
        return priority == HIGH || priority == LOW;
    }

    void IncBackgroundThreadsIfNeeded(int /*number*/, Priority /*priority*/) override {}

  private:
    const std::unique_ptr<Env> inner_;
    Pool flushes_{ false }, compactions_{ true };
};

} // namespace

std::unique_ptr<rocksdb::Env> wk_rocks_env(const std::shared_ptr<rocksdb::FileSystem> &files)
{
    return std::make_unique<OwnThreads>(rocksdb::NewCompositeEnv(files));
}
