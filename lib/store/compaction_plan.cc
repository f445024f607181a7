#include "store/compaction_plan.hpp"
#include <algorithm>
#include <unordered_map>

namespace wk_compaction
{
namespace
{

// Tables are merged into a level that has at most this many times their bytes beneath them.  Small
// stores use only the last levels, so the ratio rises with the size of the store.
constexpr double MERGE_RATIO[LEVELS] = { 0, 0, 8, 5, 3, 2, 1.5 };
constexpr size_t SPLIT_PIECES = 16;
constexpr uint64_t SPARSE = 256;
constexpr double RECLAIM_MIN = 1.0 / 32; // of a full table: less is not worth a job

uint64_t bytes_of(const std::vector<Table *> &tables)
{
    uint64_t bytes = 0;

    for (const Table *t : tables)
        bytes += t->bytes;
    return bytes;
}

void add(Job &job, const std::vector<Table *> &tables)
{
    for (Table *t : tables) {
        if (job.inputs.empty() || t->first < job.first)
            job.first = t->first;
        job.last = std::max(job.last, t->last);
        job.bytes += t->bytes;
        job.dead_bytes += static_cast<uint64_t>(t->dead * static_cast<double>(t->bytes));
        job.inputs.push_back(t);
    }
}

} // namespace

Plan::Plan(std::vector<Run> runs, const Limits &limits) : runs_(std::move(runs)), limits_(limits) {}

// Neighbours that share a key, as under a range deletion, can only be compacted together.
std::vector<Table *> Plan::overlap(size_t run, const std::string &first,
                                   const std::string &last) const
{
    const auto &all = runs_[run].tables;
    auto from = std::partition_point(all.begin(), all.end(),
                                     [&](const Table *t) { return t->last < first; });
    auto to =
        std::partition_point(from, all.end(), [&](const Table *t) { return t->first <= last; });

    while (from != to && from != all.begin() && from[-1]->last == from[0]->first)
        --from;
    while (from != to && to != all.end() && to[-1]->last == to[0]->first)
        ++to;
    return { from, to };
}

// runs_.size() if nothing lies beneath these keys.
size_t Plan::next_overlap(size_t run, const std::string &first, const std::string &last) const
{
    do
        run++;
    while (run < runs_.size() && overlap(run, first, last).empty());
    return run;
}

// The table, and all that RocksDB would add to it down to run `to`.  Neighbours that lie over the
// same lower tables come along.
Job Plan::gather(Source from, size_t to) const
{
    const auto descend = [&](const std::string &first, const std::string &last) {
        Job job;

        add(job, overlap(from.run, first, last));
        for (size_t run = from.run + 1; run <= to; run++)
            add(job, run < level0() ? runs_[run].tables : overlap(run, job.first, job.last));
        return job;
    };
    Job alone = descend(from.table->first, from.table->last);
    auto inside = overlap(from.run, alone.first, alone.last);

    std::erase_if(inside, [&](Table *t) { return t->first < alone.first || t->last > alone.last; });
    if (inside.size() == 1)
        return alone;
    Job together = descend(inside.front()->first, inside.back()->last);
    return together.bytes <= limits_.job_bytes ? together : alone;
}

// The last run that is small enough to be merged with the table and those between.
size_t Plan::depth_by_size(Source from) const
{
    size_t to = std::max(from.run, level0());

    for (;;) {
        const Job job = gather(from, to);
        const size_t next = next_overlap(to, job.first, job.last);
        if (next == runs_.size())
            return to;
        const uint64_t lower = bytes_of(overlap(next, job.first, job.last));
        const uint64_t upper = gather(from, next).bytes - lower;
        if (static_cast<double>(lower) >
            MERGE_RATIO[runs_[next].level] * static_cast<double>(upper))
            return to;
        to = next;
    }
}

std::vector<Cut> Plan::cuts_beneath(const Job &job) const
{
    std::vector<Table *> lower;
    std::vector<Cut> cuts;
    std::string reach;
    uint64_t bytes = 0;

    for (size_t run = level0() + static_cast<size_t>(job.level); run < runs_.size(); run++)
        for (Table *t : overlap(run, job.first, job.last))
            lower.push_back(t);
    std::sort(lower.begin(), lower.end(), [](Table *a, Table *b) { return a->first < b->first; });
    for (const Table *t : lower) {
        if (bytes && t->first > reach) {
            cuts.push_back({ t->first, bytes });
            bytes = 0;
        }
        bytes += t->bytes;
        reach = std::max(reach, t->last);
    }
    return cuts;
}

// Dead rows count as written, unless no table lies above the job: it may have their deletions.  A
// range deletion cannot be divided, and would never fit if the tables that it empties counted.
std::optional<Job> Plan::admit(Job job)
{
    Obstacle needs;
    bool ranges = false;

    for (const Table *t : job.inputs) {
        needs.damaged |= t->damaged;
        needs.bytes += ranges && t->dead >= 1 ? 0 : t->bytes;
        ranges |= t->range_deletions > 0;
    }
    if (level0() && job.inputs[0] == runs_[0].tables[0])
        needs.bytes = std::min(needs.bytes, job.bytes - job.dead_bytes * 4 / 5);
    if (!needs.damaged && needs.bytes <= limits_.room_bytes)
        return job;
    obstacle_ = needs;
    return {};
}

// The output goes as deep as it can without meeting another table, which leaves levels free above.
std::optional<Job> Plan::finish(Job job, size_t to)
{
    job.level = runs_[next_overlap(to, job.first, job.last) - 1].level;
    job.cuts = cuts_beneath(job);
    return admit(std::move(job));
}

// Rewrites a table within its level, as pieces that each lie over fewer of `beneath`.
std::optional<Job> Plan::split(Source from, const std::vector<Table *> &beneath)
{
    const size_t step = (beneath.size() + SPLIT_PIECES - 1) / SPLIT_PIECES;
    Job job = gather(from, from.run);

    job.level = runs_[from.run].level;
    job.split = true;
    for (size_t i = step; i < beneath.size(); i += step)
        job.cuts.push_back({ beneath[i]->first, 0 });
    return admit(std::move(job));
}

// One step that brings a table closer to run `to`, reading at most `most` bytes if possible.
std::optional<Job> Plan::push(Source from, size_t to, uint64_t most)
{
    const Table &t = *from.table;
    const size_t next = next_overlap(from.run, t.first, t.last);
    const auto too_large = [&](const Table &x) {
        return !x.indivisible && x.bytes > limits_.table_bytes * 3 / 2;
    };

    if (from.run < level0())
        return push_level0(gather(from, to).bytes <= most ? to : 0);
    if (next > to)
        return finish(gather(from, from.run), from.run);
    for (; to >= next; to--) {
        Job job = gather(from, to);
        if (job.bytes > most)
            continue;
        if (auto admitted = finish(std::move(job), to))
            return admitted;
    }
    auto beneath = overlap(next, t.first, t.last);
    std::erase_if(beneath, [&](Table *x) { return x->last <= t.first || x->first > t.last; });
    if (too_large(t) || (beneath.size() > 1 && !(t.indivisible && t.range_deletions)))
        return split(from, beneath);
    if (!beneath.empty() && too_large(*beneath[0]))
        return split({ next, beneath[0] }, {});
    return finish(gather(from, next), next);
}

// Level 0 cannot be divided by keys: its oldest tables go whole, and level 1 makes way for them.
std::optional<Job> Plan::push_level0(size_t to)
{
    const size_t level1 = level0();
    size_t run = level1 - 1;
    uint64_t bytes = bytes_of(runs_[run].tables);

    while (run > 0 && (bytes += bytes_of(runs_[run - 1].tables)) <= limits_.job_bytes * 3 / 4)
        run--;
    const Source from = { run, runs_[run].tables[0] };
    for (to = std::max(to, depth_by_size(from)); to >= level1; to--) {
        Job job = gather(from, to);
        if (job.bytes > limits_.job_bytes)
            continue;
        if (auto admitted = finish(std::move(job), to))
            return admitted;
    }
    auto in_the_way = runs_[level1].tables;
    std::sort(in_the_way.begin(), in_the_way.end(),
              [](Table *a, Table *b) { return a->bytes > b->bytes; });
    for (Table *t : in_the_way) {
        const size_t depth = std::max(level1 + 1, depth_by_size({ level1, t }));
        if (auto job = push({ level1, t }, depth, limits_.job_bytes))
            return job;
    }
    if (auto job = finish(gather(from, level1), level1))
        return job;
    return finish(gather({ 0, runs_[0].tables[0] }, level1), level1); // enough may be dead
}

// On a filling disk, a large table goes early, while a copy of it still fits.
std::optional<Job> Plan::merge_level0()
{
    bool due = level0() >= limits_.level0_tables;

    for (size_t run = 0; run < level0(); run++)
        due |= bytes_of(runs_[run].tables) > limits_.room_bytes / 4;
    return due ? push_level0(0) : std::nullopt;
}

std::optional<Job> Plan::merge_similar()
{
    for (size_t run = level0(); run + 1 < runs_.size(); run++)
        for (Table *t : runs_[run].tables) {
            const size_t to = depth_by_size({ run, t });
            if (next_overlap(run, t->first, t->last) > to)
                continue;
            if (auto job = push({ run, t }, to, limits_.job_bytes))
                return job;
        }
    return {};
}

// The lowest tables of the key ranges that are dead enough, the deadest first.  Each table counts
// towards those beneath it, in proportion to their size.
std::vector<Plan::Source> Plan::dead_ranges() const
{
    struct Sum {
        double bytes = 0, dead = 0;
    };
    std::unordered_map<const Table *, Sum> sums;
    const double least = static_cast<double>(limits_.table_bytes) * RECLAIM_MIN;
    std::vector<Source> found;

    for (size_t run = 0; run < runs_.size(); run++)
        for (Table *t : runs_[run].tables) {
            const size_t next = next_overlap(run, t->first, t->last);
            Sum &sum = sums[t];

            sum.bytes += static_cast<double>(t->bytes);
            sum.dead += static_cast<double>(t->bytes) * t->dead;
            if (next == runs_.size()) {
                if (sum.dead >= sum.bytes * limits_.dead && sum.dead >= least)
                    found.push_back({ run, t });
                continue;
            }
            const auto beneath = overlap(next, t->first, t->last);
            const auto all = static_cast<double>(bytes_of(beneath));
            for (const Table *lower : beneath) {
                sums[lower].bytes += sum.bytes * static_cast<double>(lower->bytes) / all;
                sums[lower].dead += sum.dead * static_cast<double>(lower->bytes) / all;
            }
        }
    const auto share = [&](Source s) { return sums[s.table].dead / sums[s.table].bytes; };
    std::sort(found.begin(), found.end(), [&](Source a, Source b) { return share(a) > share(b); });
    return found;
}

// The highest table that has to come down for the dead rows over `lowest` to go.  One job then
// takes along all that lies between.
std::optional<Plan::Source> Plan::top_of(Source lowest, bool spare_level0) const
{
    for (size_t run = spare_level0 ? level0() : 0; run <= lowest.run; run++)
        for (Table *t : overlap(run, lowest.table->first, lowest.table->last)) {
            const bool hides = t->deletions || (run < lowest.run && !spare_level0);
            if (hides && t->oldest_write <= limits_.measured_write)
                return Source{ run, t };
        }
    return spare_level0 ? top_of(lowest, false) : std::nullopt;
}

// Level 0 spans all keys, so it is left alone while most deletions are below it.
std::optional<Job> Plan::reclaim()
{
    const size_t bottom = runs_.size() - 1;
    uint64_t above = 0, below = 0;

    for (const Run &run : runs_)
        for (const Table *t : run.tables)
            (run.level ? below : above) += t->deletions;
    if (!above && !below)
        return {};
    for (const Source lowest : dead_ranges()) {
        const auto top = top_of(lowest, above * 3 < below);
        if (!top)
            continue;
        // A table that also lies over live ranges goes in smaller steps.
        const Job all = gather(*top, bottom);
        const bool pays = static_cast<double>(all.dead_bytes) >=
                          static_cast<double>(all.bytes) * limits_.dead * 3 / 4;
        if (auto job = push(*top, bottom, std::min(limits_.job_bytes, all.bytes - (pays ? 0 : 1))))
            return job;
    }
    return {};
}

std::optional<Job> Plan::requested()
{
    obstacle_ = {};
    for (size_t run = 0; run < runs_.size(); run++)
        for (Table *t : runs_[run].tables) {
            std::optional<Job> job;
            // A small table is split first: most of those beneath may have none of its keys.
            const uint64_t most = std::max(t->bytes * SPARSE, 2 * limits_.table_bytes);

            if (t->sink && next_overlap(run, t->first, t->last) < runs_.size())
                job = push({ run, t }, runs_.size() - 1, std::min(most, limits_.job_bytes));
            else if (t->rewrite)
                job = push({ run, t }, run, limits_.job_bytes);
            if (job)
                return job;
        }
    return {};
}

std::optional<Job> Plan::in_place(uint64_t table) const
{
    for (size_t run = 0; run < runs_.size(); run++)
        for (Table *t : runs_[run].tables)
            if (t->number == table) {
                Job job = gather({ run, t }, run);
                job.level = runs_[run].level;
                return job;
            }
    return {};
}

uint64_t Plan::debt_bytes() const
{
    uint64_t bytes = 0;

    for (size_t run = 0; run + 1 < runs_.size(); run++)
        for (Table *t : runs_[run].tables)
            if (run < level0() ? level0() >= limits_.level0_tables
                               : depth_by_size({ run, t }) >= next_overlap(run, t->first, t->last))
                bytes += t->bytes;
    return bytes;
}

} // namespace wk_compaction
