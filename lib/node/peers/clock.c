/* The file CLOCK has two parts, each followed by its u32 CRC-32C.  Release 0.4.0 reads and
 * overwrites only the first, and a restore writes only that.
 *
 *   the time as this node last knew it (wk_clocks_state_put)
 *   u64 ids_ms, u64 boot, u64 uptime_ms, u8 closed, wk_setbacks_put
 *
 * It is written in place, so that it needs no free space.  A node also starts without one. */
#include "node/peers/clock.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "base/folder.h"
#include "base/hash.h"
#include "members/members.h"

struct saved {
    struct wk_clocks_state state;
    uint64_t ids_ms, boot, uptime_ms;
    bool closed; /* no id was made after it */
    struct wk_setbacks setbacks;
};

static bool clock_part_is_whole(struct wk_cursor *in, const uint8_t *start)
{
    const uint32_t crc = wk_crc32c(0, start, (size_t)(in->p - start));

    return wk_cursor_u32(in) == crc && !in->bad;
}

static struct saved clock_decode(wkim_slice bytes)
{
    struct wk_cursor in = wk_cursor(bytes);
    struct saved s = { 0 };

    if (!wk_clocks_state_take(&in, &s.state) || !clock_part_is_whole(&in, bytes.p))
        return (struct saved){ 0 };
    const uint8_t *second = in.p;
    s.ids_ms = wk_cursor_u64(&in);
    s.boot = wk_cursor_u64(&in);
    s.uptime_ms = wk_cursor_u64(&in);
    s.closed = wk_cursor_u8(&in);
    if (!wk_setbacks_take(&in, &s.setbacks) || !clock_part_is_whole(&in, second))
        return (struct saved){ .state = s.state, .ids_ms = s.state.time_us / 1000, .closed = true };
    return s;
}

/* The time after that of every id of the last run.  Within one boot, the monotonic clock limits how
 * long it went on, so that a crash alone does not put ids ahead of the time. */
static uint64_t clock_first_id_ms(const struct saved *s, uint64_t boot)
{
    const uint64_t time_ms = s->state.time_us / 1000, since_ms = wk_now_ms() - s->uptime_ms;
    const bool is_recent = boot && boot == s->boot && since_ms < WK_CLOCKS_UNSAVED_MS;

    if (s->closed)
        return s->ids_ms + 1;
    return (s->ids_ms > time_ms ? s->ids_ms : time_ms) +
           (is_recent ? since_ms : WK_CLOCKS_UNSAVED_MS);
}

static struct saved clock_read(struct wkim_node *n)
{
    struct saved last = { 0 };
    struct wk_buf b = WK_BUF_INIT;

    if (n->world)
        return last;
    if (wk_folder_get("/proc/sys/kernel/random", "boot_id", &b) && b.n)
        n->time.boot = wk_hash64(b.p, b.n, 0);
    wk_buf_clear(&b);
    if (wk_folder_get(n->data_dir, WK_CLOCKS_FILE, &b))
        last = clock_decode(wk_buf_slice(&b));
    wk_buf_fini(&b);
    n->time.ids_ms = clock_first_id_ms(&last, n->time.boot);
    return last;
}

/* 0, or errno. */
static int clock_write(const char *data_dir, const struct saved *s)
{
    struct wk_buf b = WK_BUF_INIT;
    char path[PATH_MAX];

    wk_clocks_file_begin(&b, &s->state);
    const size_t second = b.n;
    wk_buf_u64(&b, s->ids_ms);
    wk_buf_u64(&b, s->boot);
    wk_buf_u64(&b, s->uptime_ms);
    wk_buf_u8(&b, s->closed);
    wk_setbacks_put(&b, &s->setbacks);
    if (!b.oom)
        wk_buf_u32(&b, wk_crc32c(0, b.p + second, b.n - second));
    snprintf(path, sizeof(path), "%s/" WK_CLOCKS_FILE, data_dir);
    errno = ENOMEM;
    const int fd = b.oom ? -1 : open(path, O_WRONLY | O_CREAT | O_DSYNC | O_CLOEXEC, 0640);
    const int error = fd >= 0 && pwrite(fd, b.p, b.n, 0) == (ssize_t)b.n ? 0 : errno;

    if (fd >= 0)
        close(fd);
    wk_buf_fini(&b);
    return error;
}

static void clock_save(void *user, const struct wk_clocks_state *state,
                       const struct wk_setbacks *setbacks, bool closed)
{
    struct wkim_node *n = user;

    if (n->world)
        return;
    const struct saved s = { .state = *state,
                             .ids_ms = n->time.ids_ms,
                             .boot = n->time.boot,
                             .uptime_ms = wk_now_ms(),
                             .closed = closed,
                             .setbacks = *setbacks };
    const int error = s.state.time_us ? clock_write(n->data_dir, &s) : 0;
    if (error && !n->time.failing)
        wk_log(&n->log, WK_LOG_WARN, "node", "time_not_kept", "reason=\"%s/CLOCK: %s\"",
               n->data_dir, strerror(error));
    n->time.failing = error != 0;
}

void wk_node_clock_close(struct wkim_node *n)
{
    wk_clocks_store(n->time.clocks, wk_clocks_is_settled(n->time.clocks));
}

/* A guessed time may be far ahead, and must not take later ids with it. */
int64_t wk_node_clock_id(struct wkim_node *n, struct wk_snowflake *ids, uint64_t wall_ms)
{
    uint64_t least_ms = atomic_load_explicit(&n->time.ids_ms, memory_order_relaxed);
    const int64_t id = wk_snowflake_next(ids, wall_ms > least_ms ? wall_ms : least_ms);

    while (least_ms < ids->last_ms && ids != &n->early_ids &&
           !atomic_compare_exchange_weak(&n->time.ids_ms, &least_ms, ids->last_ms))
        continue;
    return id;
}

static void clock_save_job(struct wk_read_job *j)
{
    wk_clocks_store(WK_CONTAINER(j, struct wkim_node, time.job)->time.clocks, false);
}

static void clock_saved(struct wk_read_job *j)
{
    atomic_store(&WK_CONTAINER(j, struct wkim_node, time.job)->time.saving, false);
}

/* A shard waits for the disk only at a step back. */
static void clock_save_soon(void *user)
{
    struct wkim_node *n = user;

    if (atomic_exchange(&n->time.saving, true))
        return;
    n->time.job = (struct wk_read_job){ .run = clock_save_job, .done = clock_saved };
    if (wk_readers_submit(n->background, &n->time.job) != WKIM_OK)
        atomic_store(&n->time.saving, false);
}

int wk_node_clock_open(struct wkim_node *n, wkim_error *err)
{
    const struct saved last = clock_read(n);
    const struct wk_clocks_options o = { .system = n->clock,
                                         .log = &n->log,
                                         .delay_ms = &n->set.clock_delay_ms,
                                         .cluster_delay_ms = &n->set.cluster_clock_delay_ms,
                                         .last = last.state,
                                         .setbacks = last.setbacks,
                                         .closed = last.closed,
                                         .save = clock_save_soon,
                                         .write = clock_save,
                                         .user = n };

    if (!n->time.clocks && wk_clocks_new(&n->time.clocks, &o) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "clocks: out of memory");
    n->clock = wk_clocks_clock(n->time.clocks);
    for (uint32_t i = 0; i < n->n_shards; i++)
        n->shards[i].clock = n->clock;
    wk_clocks_store(n->time.clocks, false);
    return WKIM_OK;
}

/* Proxies come and go, so nobody waits for their votes. */
void wk_node_clock_members(struct wkim_node *n, const struct wk_members *m)
{
    uint32_t count = 1;

    for (const struct wk_members_node *o = m->nodes; o < m->nodes + m->n_nodes; o++)
        count += o->id != n->set.node_id && o->weight && o->state != WK_MEMBERS_REMOVED;
    wk_clocks_set_members(n->time.clocks, wk_members_founded(m) ? count : 0);
}

void wk_node_clock_metrics(struct wkim_node *n, struct wk_buf *out)
{
    struct wk_clocks_status s;

    if (!n->started)
        return;
    wk_clocks_status(n->time.clocks, &s);
    wk_buf_printf(out,
                  "# HELP wkim_clock_offset_seconds How far the system clock is ahead of the "
                  "cluster's time; negative: behind.\n"
                  "# TYPE wkim_clock_offset_seconds gauge\n"
                  "wkim_clock_offset_seconds %s%llu.%03u\n",
                  s.offset_ms < 0 ? "-" : "", (unsigned long long)llabs(s.offset_ms) / 1000,
                  (unsigned)(llabs(s.offset_ms) % 1000));
}
