/* The file CLOCK: the time as this node last knew it (wk_clocks_state_put), and u32 CRC-32C.
 *
 * It is written every minute and not synced.  An old one only delays deletion by age, and a node
 * starts without one. */
#include "node/clock.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include "base/folder.h"
#include "base/hash.h"
#include "members/members.h"

static struct wk_clocks_state clock_read(const struct wkim_node *n)
{
    struct wk_clocks_state last = { 0 };
    struct wk_buf b = WK_BUF_INIT;

    if (!n->world && wk_folder_get(n->data_dir, "CLOCK", &b)) {
        struct wk_cursor in = wk_cursor(wk_buf_slice(&b));
        const bool whole = wk_clocks_state_take(&in, &last);
        const uint32_t crc = wk_crc32c(0, b.p, b.n - wk_cursor_left(&in));
        if (!whole || wk_cursor_u32(&in) != crc || in.bad)
            last = (struct wk_clocks_state){ 0 };
    }
    wk_buf_fini(&b);
    return last;
}

/* 0, or errno. */
static int clock_write(const char *data_dir, const struct wk_clocks_state *state)
{
    struct wk_buf b = WK_BUF_INIT;
    char path[PATH_MAX];

    wk_clocks_state_put(&b, state);
    wk_buf_u32(&b, wk_crc32c(0, b.p, b.n));
    snprintf(path, sizeof(path), "%s/CLOCK", data_dir);
    errno = ENOMEM;
    const int fd = b.oom ? -1 : open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    const int error = fd >= 0 && pwrite(fd, b.p, b.n, 0) == (ssize_t)b.n ? 0 : errno;

    if (fd >= 0)
        close(fd);
    wk_buf_fini(&b);
    return error;
}

void wk_node_clock_save(struct wkim_node *n)
{
    struct wk_clocks_state state;

    if (n->world || !wk_clocks_is_settled(n->time.clocks))
        return;
    wk_clocks_state(n->time.clocks, &state);
    const int error = clock_write(n->data_dir, &state);
    if (error && !n->time.failing)
        wk_log(&n->log, WK_LOG_WARN, "node", "time_not_kept", "reason=\"%s/CLOCK: %s\"",
               n->data_dir, strerror(error));
    n->time.failing = error != 0;
}

static void clock_save_job(struct wk_read_job *j)
{
    wk_node_clock_save(WK_CONTAINER(j, struct wkim_node, time.job));
}

static void clock_saved(struct wk_read_job *j)
{
    atomic_store(&WK_CONTAINER(j, struct wkim_node, time.job)->time.saving, false);
}

/* A shard must not wait for the disk. */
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
    const struct wk_clocks_options o = { .system = n->clock,
                                         .log = &n->log,
                                         .delay_ms = &n->set.clock_delay_ms,
                                         .last = clock_read(n),
                                         .save = clock_save_soon,
                                         .user = n };

    if (!n->time.clocks && wk_clocks_new(&n->time.clocks, &o) != WKIM_OK)
        return wk_fail(err, WKIM_ENOMEM, "clocks: out of memory");
    n->clock = wk_clocks_clock(n->time.clocks);
    for (uint32_t i = 0; i < n->n_shards; i++)
        n->shards[i].clock = n->clock;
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
