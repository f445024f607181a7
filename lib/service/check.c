/* wkim_config_load.  It lives above the modules of a service so that WKIM_LOAD_FOR_SERVICE can run
 * the checks with which they refuse a start.  Those checks use no network and change no file. */
#include "base/error.h"
#include "config/load/load.h"
#include "fulltext/fulltext.h"
#include "listen/stream.h"
#include "node/seeds.h"
#include "plugin/plugin.h"
#include "registry/registry.h"

#define FLAGS_KNOWN                                                                                \
    (WKIM_LOAD_ENV | WKIM_LOAD_OPTIONAL | WKIM_LOAD_NO_CERTIFICATES | WKIM_LOAD_ALL_CERTIFICATES | \
     WKIM_LOAD_FOR_SERVICE)

static void check_modules(const wkim_config *cfg, struct wk_problems *p)
{
    static int (*const checks[])(const wkim_config *) = {
        wk_seeds_check, wk_streams_check, wk_registry_check, wk_plugins_check, wk_fulltext_check
    };

    for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++)
        if (checks[i](cfg) != WKIM_OK)
            wk_problems_add(p, 1, "config: %s", wkim_last_error()->text);
}

int wkim_config_load(wkim_config *cfg, const char *path, uint32_t flags,
                     wkim_config_report_fn report, void *user)
{
    struct wk_problems problems = { .report = report, .user = user };

    if (!cfg || (flags & ~(uint32_t)FLAGS_KNOWN))
        return wk_refuse(WKIM_EINVAL, "the configuration is NULL, or a flag is unknown");
    wk_config_load(cfg, path, flags, &problems);
    if (flags & WKIM_LOAD_FOR_SERVICE)
        check_modules(cfg, &problems);
    return problems.errors ? wk_refuse(WKIM_ECONFIG, "%s", problems.first.text) : WKIM_OK;
}
