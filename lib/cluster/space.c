#include "cluster/space.h"

#include "base/clock.h"
#include "base/disk.h"
#include "cluster/internal.h"
#include "store/expect.h"

#define STEP_BYTES (UINT64_C(64) << 10) /* less of the log is not worth counting */
#define DECAY_US 500000

static uint64_t space_above(uint64_t bytes, uint64_t limit)
{
    return bytes > limit ? bytes - limit : 0;
}

/* The next flush and the running compaction count as written.  A level ends only a quarter of the
 * reserve above the first. */
static void space_judge(struct wk_cluster *c, struct wk_space_usage *u)
{
    const uint64_t floor = wk_disk_floor(u->reserve), most = c->opt.unflushed_bytes_max;
    const uint64_t late = most * WK_LATE_FLUSH, unflushed = u->unflushed + c->space.unapplied;
    const uint64_t flush = late && late < unflushed ? late : unflushed;
    const uint64_t pending = u->reserve ? flush + wk_store_unwritten(c->opt.store) : 0;
    const uint64_t needed = floor + floor / 2 + pending;
    const uint64_t refuse = needed > u->reserve ? needed : u->reserve;
    const uint64_t resume = refuse + u->reserve / 4;
    const int level = u->free < floor + pending ? WK_SPACE_EXHAUSTED
                      : u->free < refuse        ? WK_SPACE_SCARCE
                                                : WK_SPACE_ENOUGH;
    const bool worse = level > c->space.level;

    u->surplus = space_above(u->free, resume);
    u->log_budget = space_above(u->free, floor) / 5 + STEP_BYTES;
    /* A compaction needs as much space again as the table of a flush. */
    const uint64_t table = most / 4 > u->total / 64 ? u->total / 64 : UINT64_MAX;
    u->flush_budget = table < u->log_budget ? table : u->log_budget;
    c->space.free_bytes = u->free;
    /* An accepted append takes its size twice: in the log, and then in a table. */
    wk_store_expect(c->opt.store, u->reserve ? flush + 2 * c->space.incoming : 0);
    c->space.incoming_max = u->reserve ? space_above(u->free, floor * 3 / 4 + pending) / 2 + 1 : 0;
    if (worse || u->free >= resume)
        c->space.level = level;
    c->space.drops += worse;
}

struct wk_space_usage wk_space_measure(struct wk_cluster *c)
{
    const struct wk_cluster_options *o = &c->opt;
    struct wk_space_usage u = { .log_budget = UINT64_MAX,
                                .flush_budget = UINT64_MAX,
                                .surplus = UINT64_MAX };
    struct wk_wal_stats log;

    pthread_mutex_lock(&c->space.lock);
    wk_wal_writer_stats(c->writer, &log);
    u.unflushed = space_above(log.bytes_written, c->space.flushed) / STEP_BYTES * STEP_BYTES;
    if (o->data_dir &&
        (o->space ? o->space : wk_disk_space)(o->data_dir, &u.free, &u.total) == WKIM_OK &&
        u.total) {
        u.reserve = wk_disk_reserve(o->reserve_bytes, u.total);
        space_judge(c, &u);
    }
    /* Appends that Raft rejects never reach the log, so the count also decays. */
    const uint64_t incoming = c->space.incoming, written = log.bytes_written - c->space.measured;
    const uint64_t now_us = wk_clock_now_us(o->clock);
    const bool decays = now_us >= c->space.decay_us;
    c->space.incoming -= incoming - space_above(incoming, written) / 4 * (decays ? 3 : 4);
    if (decays)
        c->space.decay_us = now_us + DECAY_US;
    c->space.measured = log.bytes_written;
    c->space.measure_at = log.bytes_written + u.flush_budget / 4;
    pthread_mutex_unlock(&c->space.lock);
    return u;
}

/* A second of sends can be more than the reserve, and the maintenance may be busy with a flush. */
bool wk_space_log_grew(struct wk_cluster *c)
{
    const uint32_t drops = c->space.drops;
    struct wk_wal_stats log;

    wk_wal_writer_stats(c->writer, &log);
    if (log.bytes_written < c->space.measure_at)
        return false;
    const struct wk_space_usage u = wk_space_measure(c);
    return u.unflushed > u.flush_budget || drops != c->space.drops;
}

bool wk_space_takes(struct wk_cluster *c, uint64_t bytes)
{
    const uint64_t most = c->space.incoming_max;

    if (most && bytes > most) /* or it would wait without anyone knowing */
        c->space.drops +=
            atomic_exchange(&c->space.level, WK_SPACE_EXHAUSTED) != WK_SPACE_EXHAUSTED;
    if (c->space.level == WK_SPACE_EXHAUSTED)
        return false;
    /* Until the next measurement, the ballast, snapshots and compactions count on the same free
     * space.  So appends together take only half of what would fit. */
    uint64_t before = c->space.incoming;
    do {
        if (most && before >= STEP_BYTES && before + bytes > most / 2)
            return false;
    } while (!atomic_compare_exchange_weak(&c->space.incoming, &before, before + bytes));
    return true;
}

uint64_t wk_cluster_free_bytes(const struct wk_cluster *c)
{
    return c->space.free_bytes;
}

void wk_space_heard(struct wk_cluster *c, uint16_t node, uint8_t level, uint64_t until_ms)
{
    for (int i = 0; i < level && i < WK_SPACE_EXHAUSTED; i++) {
        c->space.peer_ms[node][i] = until_ms;
        c->space.any_ms[i] = until_ms;
    }
}

bool wk_space_any_peer(const struct wk_cluster *c, enum wk_space_level level, uint64_t now_ms)
{
    return now_ms < c->space.any_ms[level - 1];
}

bool wk_space_member_is(const struct wk_slot *s, uint64_t member, enum wk_space_level level)
{
    const struct wk_space *space = &s->cluster->space;
    const uint16_t node = wk_member_node(member);

    if (member == s->member)
        return space->level >= (int)level;
    return node < WK_NODES_MAX && s->shard->now_ms < space->peer_ms[node][level - 1];
}
