/* How close each thread role is to saturation.
 *
 * A mean hides the one shard that a busy group keeps running, and CPU time hides a thread that has
 * work but gets no core.  So a role reports its busiest thread, and the time in which that thread
 * waited for a core counts as busy.  Threads start and end at any time, which is why this is a
 * ratio between two samples, and not a counter.  The samples belong to the process, like its
 * threads. */
#include "http/metrics/metrics.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/folder.h"

#define THREADS_MAX 1024
#define ROLES_MAX 64
#define ROLE_BYTES 16
#define PERIOD_US 1000000 /* the kernel counts CPU time in steps of 10 ms */
#define UTIME_FIELD 14    /* of stat; stime follows */

struct thread_sample {
    uint64_t at_us;
    size_t n;
    struct {
        long id;
        uint64_t busy_us;
    } of[THREADS_MAX];
};

struct thread_roles {
    size_t n;
    struct {
        char name[ROLE_BYTES];
        double busy;
    } of[ROLES_MAX];
};

static pthread_mutex_t threads_lock = PTHREAD_MUTEX_INITIALIZER;
static struct thread_sample threads_last, threads_next;
static struct thread_roles threads_roles;

/* The text is empty if the thread has ended, or if the kernel lacks the file. */
static void threads_read_file(long id, const char *name, char *text, size_t cap)
{
    char path[64];

    (void)snprintf(path, sizeof(path), "/proc/self/task/%ld/%s", id, name);
    FILE *f = fopen(path, "re");

    text[f ? fread(text, 1, cap - 1, f) : 0] = 0;
    if (f)
        (void)fclose(f);
}

/* Returns false unless the thread is ours.  The role of wk-shard-3 is "shard". */
static bool threads_read(long id, char role[ROLE_BYTES], uint64_t *busy_us)
{
    char text[512];

    threads_read_file(id, "stat", text, sizeof(text));
    char *name = strstr(text, "(wk-"), *at = strrchr(text, ')');

    if (!name || !at)
        return false;
    name += strlen("(wk-");
    size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz-");

    n -= n && name[n - 1] == '-';
    (void)snprintf(role, ROLE_BYTES, "%.*s", (int)n, name);
    for (int field = 2; at && field < UTIME_FIELD; field++)
        at = strchr(at + 1, ' ');
    if (!at)
        return false;
    uint64_t ticks = strtoull(at, &at, 10);

    ticks += strtoull(at, NULL, 10);
    threads_read_file(id, "schedstat", text, sizeof(text));
    const char *waited_ns = strchr(text, ' ');

    *busy_us = ticks * 1000000 / (uint64_t)sysconf(_SC_CLK_TCK);
    if (waited_ns)
        *busy_us += strtoull(waited_ns, NULL, 10) / 1000;
    return true;
}

/* A thread that the last sample lacks has started since, so all of its time counts. */
static double threads_ratio(long id, uint64_t busy_us, uint64_t now_us)
{
    for (size_t i = 0; i < threads_last.n; i++)
        if (threads_last.of[i].id == id && threads_last.of[i].busy_us <= busy_us)
            busy_us -= threads_last.of[i].busy_us;
    const double ratio = (double)busy_us / (double)(now_us - threads_last.at_us);

    return ratio < 1 ? ratio : 1;
}

static void threads_note(const char role[ROLE_BYTES], double busy)
{
    struct thread_roles *roles = &threads_roles;
    size_t i = 0;

    while (i < roles->n && strcmp(roles->of[i].name, role) != 0)
        i++;
    if (i == ROLES_MAX)
        return;
    if (i == roles->n) {
        memcpy(roles->of[roles->n++].name, role, ROLE_BYTES);
        roles->of[i].busy = 0;
    }
    if (busy > roles->of[i].busy)
        roles->of[i].busy = busy;
}

static void threads_sample(uint64_t now_us)
{
    DIR *tasks = opendir("/proc/self/task");
    struct thread_sample *next = &threads_next;
    int error = 0;

    threads_roles.n = 0;
    if (!tasks)
        return;
    next->n = 0;
    next->at_us = now_us;
    for (const struct dirent *e; next->n < THREADS_MAX && (e = wk_folder_next(tasks, &error));) {
        const long id = strtol(e->d_name, NULL, 10);
        char role[ROLE_BYTES] = "";
        uint64_t busy_us;

        if (id <= 0 || !threads_read(id, role, &busy_us))
            continue;
        next->of[next->n].id = id;
        next->of[next->n++].busy_us = busy_us;
        if (threads_last.at_us)
            threads_note(role, threads_ratio(id, busy_us, now_us));
    }
    (void)closedir(tasks);
    if (error)
        threads_roles.n = 0; /* the busiest thread may be missing */
    else
        threads_last = *next;
}

void wk_metrics_threads(struct wk_jsonbuf *b)
{
    wk_metric_head(b, "wkim_thread_busy_ratio", "gauge",
                   "Share of the time since the last scrape in which a role's busiest thread ran "
                   "or waited for a core.");
    pthread_mutex_lock(&threads_lock);
    const uint64_t now_us = wk_now_us();

    if (now_us - threads_last.at_us >= PERIOD_US)
        threads_sample(now_us);
    for (size_t i = 0; i < threads_roles.n; i++) {
        wk_jsonbuf_lit(b, "wkim_thread_busy_ratio{role=");
        wk_jsonbuf_cstr(b, threads_roles.of[i].name);
        wk_jsonbuf_lit(b, "} ");
        wk_metric_f64(b, (double)(int)(threads_roles.of[i].busy * 1000) / 1000);
    }
    pthread_mutex_unlock(&threads_lock);
}
