/* The CPUs and memory that this process may use. */
#ifndef WK_BASE_HOST_H
#define WK_BASE_HOST_H
#include <stdint.h>

struct wk_host {
    uint64_t cpus;   /* at least 1; a fractional quota is rounded up */
    uint64_t memory; /* bytes */
    double quota;    /* the lowest CPU quota of its cgroups, in cores; 0: none */
};

/* The machine's resources, reduced by CPU affinity and by cgroup v1 and v2 limits. */
struct wk_host wk_host_limits(void);
/* Reduces *host to the limits of a process's cgroups and their ancestors.  proc is the process's
 * folder, such as /proc/self.  Files that cannot be read set no limit. */
void wk_host_apply_cgroups(struct wk_host *host, const char *proc);
#endif
