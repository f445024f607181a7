#include "cluster/space.h"

#include "base/disk.h"
#include "base/level.h"
#include "cluster/internal.h"

#define STEP_BYTES (UINT64_C(64) << 10) /* less of the log is not worth counting */

static uint64_t space_above(uint64_t bytes, uint64_t limit)
{
    return bytes > limit ? bytes - limit : 0;
}

/* The next flush counts as written.  A level ends only a quarter of the reserve above the first. */
static void space_judge(struct wk_cluster *c, struct wk_space_usage *u)
{
    const uint64_t floor = wk_disk_floor(u->reserve), most = c->opt.unflushed_bytes_max;
    const uint64_t late = most * WK_LATE_FLUSH;
    const uint64_t flush = !u->reserve ? 0 : late && late < u->unflushed ? late : u->unflushed;
    const uint64_t needed = floor + floor / 2 + flush;
    const uint64_t refuse = needed > u->reserve ? needed : u->reserve;
    const uint64_t resume = refuse + u->reserve / 4;
    const int level = u->free < floor + flush ? WK_SPACE_EXHAUSTED
                      : u->free < refuse      ? WK_SPACE_SCARCE
                                              : WK_SPACE_ENOUGH;
    const bool worse = level > c->space.level;

    u->surplus = space_above(u->free, resume);
    u->log_budget = space_above(u->free, floor) / 5 + STEP_BYTES;
    /* A compaction needs as much space again as the table of a flush. */
    const uint64_t table = most / 4 > u->total / 64 ? u->total / 64 : UINT64_MAX;
    u->flush_budget = table < u->log_budget ? table : u->log_budget;
    c->space.free_bytes = u->free;
    c->space.incoming_max = u->reserve ? space_above(u->free, floor + flush) / 2 + 1 : 0;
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
    c->space.incoming -= incoming - space_above(incoming * 3 / 4, written);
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

    if (c->space.level == WK_SPACE_EXHAUSTED || (most && c->space.incoming >= most))
        return false;
    c->space.incoming += bytes;
    return true;
}

uint64_t wk_cluster_free_bytes(const struct wk_cluster *c)
{
    return c->space.free_bytes;
}

bool wk_space_is_shared(const struct wk_cluster *c)
{
    return c->opt.level && *c->opt.level >= WK_LEVEL_5;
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
