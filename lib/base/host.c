#include "base/host.h"
#include <limits.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LINE_BYTES 2048
#define FIELD "%2047s"
#define CPU_SETS 8 /* of 1024 CPUs each: the kernel refuses a mask shorter than its own */

static FILE *host_open(const char *folder, const char *name)
{
    char path[PATH_MAX];
    const int n = snprintf(path, sizeof(path), "%s/%s", folder, name);

    return n > 0 && (size_t)n < sizeof(path) ? fopen(path, "re") : NULL;
}

/* The number in the given column of a one-line file.  0 for "max", -1 or a missing file. */
static uint64_t host_number(const char *folder, const char *name, int column)
{
    FILE *f = host_open(folder, name);
    char line[64];
    long long value = 0;

    if (!f)
        return 0;
    char *at = fgets(line, sizeof(line), f);
    for (int i = 0; at && i <= column; i++)
        value = strtoll(at, &at, 10);
    (void)fclose(f);
    return value > 0 ? (uint64_t)value : 0;
}

static void host_lower(uint64_t *value, uint64_t limit)
{
    if (limit && limit < *value)
        *value = limit;
}

static void host_apply_quota(struct wk_host *host, uint64_t quota, uint64_t period)
{
    if (!quota || !period)
        return;
    const double cores = (double)quota / (double)period;

    host_lower(&host->cpus, (quota + period - 1) / period);
    if (host->quota == 0 || cores < host->quota)
        host->quota = cores;
}

static void host_apply_group(struct wk_host *host, const char *folder)
{
    host_lower(&host->memory, host_number(folder, "memory.max", 0));
    host_lower(&host->memory, host_number(folder, "memory.high", 0));
    host_lower(&host->memory, host_number(folder, "memory.limit_in_bytes", 0));
    host_apply_quota(host, host_number(folder, "cpu.max", 0), host_number(folder, "cpu.max", 1));
    host_apply_quota(host, host_number(folder, "cpu.cfs_quota_us", 0),
                     host_number(folder, "cpu.cfs_period_us", 0));
}

/* Whether a comma-separated list has the word.  The empty list has the empty word. */
static bool host_lists(const char *list, const char *word)
{
    for (;; list++) {
        const size_t n = strcspn(list, ",");

        if (n == strlen(word) && strncmp(list, word, n) == 0)
            return true;
        list += n;
        if (!*list)
            return false;
    }
}

/* A mount shows the cgroup `root` and its descendants.  In a container that is often the
 * container's own cgroup, while `group` is still the path on the host. */
static void host_apply_mount(struct wk_host *host, const char *mount, const char *root,
                             const char *group)
{
    char folder[2 * LINE_BYTES];
    const size_t n = strcmp(root, "/") == 0 ? 0 : strlen(root);
    const bool below = strncmp(group, root, n) == 0 && group[n] == '/';

    if (snprintf(folder, sizeof(folder), "%s%s", mount, below ? group + n : "") < 0)
        return;
    for (;;) {
        host_apply_group(host, folder);
        char *slash = strrchr(folder + strlen(mount), '/');
        if (!slash)
            return;
        *slash = '\0';
    }
}

/* controller is "" for cgroup v2. */
static void host_apply_hierarchy(struct wk_host *host, const char *proc, const char *controller,
                                 const char *group)
{
    char line[LINE_BYTES], root[LINE_BYTES], mount[LINE_BYTES], options[LINE_BYTES];
    FILE *f = host_open(proc, "mountinfo");

    if (!f)
        return;
    while (fgets(line, sizeof(line), f)) {
        const char *type = strstr(line, *controller ? " - cgroup " : " - cgroup2 ");

        if (type && sscanf(line, "%*s %*s %*s " FIELD " " FIELD, root, mount) == 2 &&
            sscanf(type, " - %*s %*s " FIELD, options) == 1 &&
            (!*controller || host_lists(options, controller)))
            host_apply_mount(host, mount, root, group);
    }
    (void)fclose(f);
}

void wk_host_apply_cgroups(struct wk_host *host, const char *proc)
{
    static const char *const wanted[] = { "", "cpu", "memory" };
    FILE *f = host_open(proc, "cgroup");
    char line[LINE_BYTES];

    if (!f)
        return;
    while (fgets(line, sizeof(line), f)) { /* id:controllers:path */
        char *rest = line;

        (void)strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        const char *group = strsep(&rest, "\n");
        for (size_t i = 0; group && i < sizeof(wanted) / sizeof(*wanted); i++) {
            if (host_lists(controllers, wanted[i]))
                host_apply_hierarchy(host, proc, wanted[i], group);
        }
    }
    (void)fclose(f);
}

struct wk_host wk_host_limits(void)
{
    const long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    const long pages = sysconf(_SC_PHYS_PAGES), page = sysconf(_SC_PAGESIZE);
    struct wk_host host = { .cpus = cpus > 0 ? (uint64_t)cpus : 1, .memory = 1U << 30 };
    cpu_set_t allowed[CPU_SETS];

    if (pages > 0 && page > 0)
        host.memory = (uint64_t)pages * (uint64_t)page;
    if (sched_getaffinity(0, sizeof(allowed), allowed) == 0)
        host_lower(&host.cpus, (uint64_t)CPU_COUNT_S(sizeof(allowed), allowed));
    wk_host_apply_cgroups(&host, "/proc/self");
    return host;
}
