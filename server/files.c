#include "files.h"

#include <sys/resource.h>
#include <wkim/service.h>

#define RESERVED WKIM_SERVICE_RESERVED_FILES
#define DEFAULT 131072   /* not more than needed: kernel tables grow with the limit */

static void file_raise_limit(int64_t wanted)
{
    struct rlimit r;

    if (getrlimit(RLIMIT_NOFILE, &r) != 0)
        return;
    if (r.rlim_cur >= (rlim_t)wanted) /* the operator's limit is never lowered */
        return;
    r.rlim_cur = r.rlim_max > (rlim_t)wanted ? (rlim_t)wanted : r.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &r);
}

void wk_files_for_clients(const wkim_config *cfg)
{
    int64_t asked = wkim_config_int(cfg, "limits.maxConnections");

    file_raise_limit(asked && asked < INT32_MAX - RESERVED ? asked + RESERVED : DEFAULT);
}

void wk_files_for_store(void)
{
    file_raise_limit(DEFAULT);
}
