// Chooses the next compaction of one column family.  No I/O; README has the reasons.
#ifndef WK_STORE_COMPACTION_PLAN_HPP
#define WK_STORE_COMPACTION_PLAN_HPP
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace wk_compaction
{

constexpr int LEVELS = 7; // as in every release, which refuses a store with more

struct Table {
    uint64_t number = 0, bytes = 0;
    std::string first, last;                     // keys
    uint64_t oldest_write = 0, newest_write = 0; // RocksDB's sequence numbers
    uint64_t entries = 0, deletions = 0, range_deletions = 0;
    uint64_t deleted_at_s = 0; // of its oldest write that may have deleted or replaced a row
    double dead = 0;           // the share of its bytes that no read can see
    bool rewrite = false;      // even if that frees nothing
    bool sink = false;         // it must be merged with everything beneath it
    bool indivisible = false;  // a split has left it as it was
    bool damaged = false;
};

// Tables in key order that do not overlap: a level, or one table of level 0.
struct Run {
    int level = 0;
    std::vector<Table *> tables;
};

struct Limits {
    uint64_t table_bytes = 0;    // of new tables
    uint64_t job_bytes = 0;      // a larger job is divided, if it can be
    uint64_t room_bytes = 0;     // a job that writes more does not start
    size_t level0_tables = 0;    // are merged at a time
    double dead = 0;             // a key range with this dead share is rewritten
    uint64_t measured_write = 0; // later writes wait for the next measurement of `dead`
};

// A place where an output table may end without sharing a lower table with the next one.
struct Cut {
    std::string key;
    uint64_t bytes_before = 0; // of the lower tables since the previous cut
};

struct Job {
    std::vector<Table *> inputs;
    std::string first, last;
    uint64_t bytes = 0, dead_bytes = 0;
    int level = 0;      // of the output
    bool split = false; // every cut is made
    std::vector<Cut> cuts;
};

// Why a job did not start.
struct Obstacle {
    uint64_t bytes = 0; // that it may write
    bool damaged = false;
};

class Plan
{
  public:
    // runs: from the newest to the oldest, with one for each level from 1 on.
    Plan(std::vector<Run> runs, const Limits &limits);

    std::optional<Job> merge_level0();
    std::optional<Job> reclaim();
    std::optional<Job> merge_similar();
    std::optional<Job> requested();                    // by `sink` and `rewrite`
    std::optional<Job> in_place(uint64_t table) const; // whatever its state and the limits

    size_t level0() const { return runs_.size() - (LEVELS - 1); }
    uint64_t debt_bytes() const;
    const Obstacle &obstacle() const { return obstacle_; } // of the last requested()

  private:
    struct Source { // the tables that a job starts from
        size_t run;
        Table *table;
    };

    std::vector<Table *> overlap(size_t run, const std::string &first,
                                 const std::string &last) const;
    size_t next_overlap(size_t run, const std::string &first, const std::string &last) const;
    Job gather(Source from, size_t to) const;
    size_t depth_by_size(Source from) const;
    std::vector<Source> dead_ranges() const;
    std::optional<Source> top_of(Source lowest, bool spare_level0) const;
    std::vector<Cut> cuts_beneath(const Job &job) const;
    std::optional<Job> finish(Job job, size_t to);
    std::optional<Job> admit(Job job);
    std::optional<Job> split(Source from, const std::vector<Table *> &beneath);
    std::optional<Job> push(Source from, size_t to, uint64_t most);
    std::optional<Job> push_level0(size_t to);

    std::vector<Run> runs_;
    Limits limits_;
    Obstacle obstacle_;
};

} // namespace wk_compaction
#endif
