#include "files.h"

#include <stdio.h>
#include <sys/resource.h>

#include "net/net.h"

#define RESERVED WK_FILES_RESERVED
#define TOO_FEW 256
#define DEFAULT 131072   /* not more than needed: kernel tables grow with the limit */

static int64_t file_raise_limit(int64_t wanted)
{
    struct rlimit r;

    if (getrlimit(RLIMIT_NOFILE, &r) != 0)
        return RESERVED;
    r.rlim_cur = r.rlim_max > (rlim_t)wanted ? (rlim_t)wanted : r.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &r);
    return getrlimit(RLIMIT_NOFILE, &r) == 0 ? (int64_t)r.rlim_cur : RESERVED;
}

void wk_files_share(wkim_config *cfg, struct wk_log_file *log)
{
    int64_t asked = wkim_config_int(cfg, "limits.maxConnections"), limit, reserved, fit;
    char text[24];

    limit = file_raise_limit(asked && asked < INT32_MAX - RESERVED ? asked + RESERVED : DEFAULT);
    fit = wk_net_client_files();
    reserved = limit - fit;
    if (asked > fit)
        wk_log_file_say(
            log, WKIM_LOG_WARN, "too_few_files",
            "text=\"limits.maxConnections: %lld do not fit into %lld open files, raise the "
            "hard limit (ulimit -Hn, LimitNOFILE=) to %lld\"",
            (long long)asked, (long long)limit, (long long)asked + RESERVED);
    else if (limit < TOO_FEW)
        wk_log_file_say(log, WKIM_LOG_WARN, "too_few_files",
                        "text=\"%lld open files leave hardly any to clients, raise the hard limit "
                        "(ulimit -Hn, LimitNOFILE=)\"", (long long)limit);
    wk_log_file_say(log, WKIM_LOG_INFO, "open_files",
                    "limit=%lld reserved=%lld maxConnections=%lld", (long long)limit,
                    (long long)reserved, (long long)(asked && asked < fit ? asked : fit));
    /* With this limit the node keeps strangers from taking all places. */
    (void)snprintf(text, sizeof(text), "%lld", (long long)fit);
    (void)wkim_config_set(cfg, "limits.maxConnections", text, WKIM_SOURCE_DEFAULT, NULL);
}

void wk_files_for_store(void)
{
    (void)file_raise_limit(DEFAULT);
}
