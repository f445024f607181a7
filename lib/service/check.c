/* wkim_config_load.  It lives above the modules of a service so that WKIM_LOAD_FOR_SERVER can run
 * the checks with which they refuse a start.  Those checks use no network and change no file. */
#include "service/service.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/folder.h"
#include "config/changes.h"
#include "config/data_folder.h"
#include "config/doors.h"
#include "config/first_start.h"
#include "config/load/load.h"
#include "fulltext/fulltext.h"
#include "http/auth/accounts.h"
#include "listen/stream.h"
#include "node/peers/seeds.h"
#include "registry/registry.h"
#include "service/token.h"
#include "store/level.h"

#define FLAGS_KNOWN                                                                                \
    (WKIM_LOAD_ENV | WKIM_LOAD_OPTIONAL | WKIM_LOAD_NO_CERTIFICATES | WKIM_LOAD_ALL_CERTIFICATES | \
     WKIM_LOAD_FOR_SERVER)
#define WRITTEN_BY_INIT "# Written by wkim-server init"
#define UPGRADE_NOTES_MS (30 * UINT64_C(86400000))

static void check_modules(const wkim_config *cfg, struct wk_problems *p)
{
    static int (*const checks[])(const wkim_config *) = { wk_seeds_check, wk_streams_check,
                                                          wk_registry_check, wk_fulltext_check };

    for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++)
        if (checks[i](cfg) != WKIM_OK)
            wk_problems_add(p, 1, "config: %s", wkim_last_error()->text);
    for (enum wk_credential kind = 0; kind < WK_CREDENTIALS; kind++)
        if (wk_accounts_file_check(cfg, kind) != WKIM_OK)
            wk_problems_add(p, 1, "config: %s", wkim_last_error()->text);
    if (wk_service_token_check(cfg, cfg) != WKIM_OK)
        wk_problems_add(p, 1, "config: %s", wkim_last_error()->text);
}

/* These keys send events to the callbacks of an embedding program.  The server has none, but such
 * programs check their files with it, so the warning is advice on compat, which --strict-config
 * lets pass.  `address`: a key beside which no program can start, or NULL. */
static void check_callback(const wkim_config *cfg, const char *key, const char *address,
                           struct wk_problems *p)
{
    if (!wkim_config_int(cfg, key) && !wkim_config_list(cfg, key, 0, NULL))
        return;
    if (address && !wk_slice_blank(wk_str(wkim_config_get(cfg, address))))
        wk_problems_add(p, 1, "config: %s: cannot be combined with %s", key, address);
    else
        wk_problems_add(p, 0,
                        "config: compat: %s is for a program that embeds a node; wkim-server "
                        "does not start with it",
                        key);
}

static void check_callbacks(const wkim_config *cfg, struct wk_problems *p)
{
    const bool listed = wkim_config_list(cfg, "webhook.inProcessEvents", 0, NULL) != 0;
    const char *webhook = wk_slice_blank(wk_str(wkim_config_get(cfg, "webhook.grpcAddr")))
                              ? "webhook.httpAddr"
                              : "webhook.grpcAddr";

    check_callback(cfg, "webhook.inProcess", listed ? NULL : webhook, p);
    check_callback(cfg, "webhook.inProcessEvents", NULL, p);
    check_callback(cfg, "push.inProcess", "push.httpAddr", p);
    check_callback(cfg, "datasource.inProcess", "datasource.addr", p);
}

/* The warning is advice on compat, so that a file that needs visitors passes --strict-config. */
static void check_sign_in(const wkim_config *cfg, struct wk_problems *p)
{
    if (wkim_config_int(cfg, "tokenAuthOn") && wkim_config_int(cfg, "customerService.visitorsOn"))
        wk_problems_add(p, 0,
                        "config: compat: visitors sign in without a token: set "
                        "customerService.visitorsOn: false if you have none");
}

/* Whoever means months and writes `90m` loses the data within hours.  Such a file has passed
 * --strict-config, so the warning is advice on compat. */
static void check_minutes(const wkim_config *cfg, struct wk_problems *p)
{
    static const char *const keys[] = { "retention.forgetAfter", "feed.maxAge" };

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        const char *text = wkim_config_get(cfg, keys[i]);
        const int digits = (int)strspn(text, "0123456789.");

        if (wkim_config_int(cfg, keys[i]) && strcmp(text + digits, "m") == 0)
            wk_problems_add(p, 0,
                            "config: compat: %s: %s means %.*s minutes, not months: write days, "
                            "as in 90d, or 0h%s if you mean minutes",
                            keys[i], text, digits, text, text);
    }
}

/* This is no error, because the file may be checked on a machine that does not have the data. */
static void check_join_token(const wkim_config *cfg, struct wk_problems *p)
{
    char state[PATH_MAX];

    (void)snprintf(state, sizeof(state), "%s/state", wkim_config_get(cfg, "dataDir"));
    if (wk_door_cluster_needs_token(cfg) && wk_folder_has(state) == 0)
        wk_problems_add(p, 0,
                        "config: cluster.joinToken: is not set, and dataDir has no data, so this "
                        "node would not start. Give all nodes one random token, or replace a node "
                        "with cluster.joinTokenOptional: true");
}

/* This is no error either, because a restore checks the file while the data is missing. */
static void check_data_folder(const wkim_config *cfg, struct wk_problems *p)
{
    wkim_error why;

    if (wk_data_folder_check(cfg, wkim_config_get(cfg, "dataDir"), &why) != WKIM_OK)
        wk_problems_add(p, 0, "config: this node would not start: %s", why.text);
}

static void check_public_address(const wkim_config *cfg, struct wk_problems *p)
{
    const char *url = wkim_config_get(cfg, "external.watchUrl");

    if (strpbrk(url, "?#@"))
        wk_problems_add(p, 1, "config: external.watchUrl: must be scheme://host[:port][/path]");
    if (!*url && *wkim_config_get(cfg, "external.proxyAddr"))
        wk_problems_add(p, 0,
                        "config: external.proxyAddr: has no effect without external.watchUrl");
}

static void check_note(void *problems, int level, const char *text)
{
    wk_problems_add(problems, level, "%s", text);
}

/* This release's `init` begins its files with a line that no earlier one wrote. */
static bool check_is_from_init(const char *path)
{
    char line[sizeof(WRITTEN_BY_INIT)] = "";
    struct stat st;
    FILE *f = path && stat(path, &st) == 0 && S_ISREG(st.st_mode) ? fopen(path, "re") : NULL;
    const bool is = f && fgets(line, sizeof(line), f) && strcmp(line, WRITTEN_BY_INIT) == 0;

    if (f)
        (void)fclose(f);
    return is;
}

/* The file's age is that of the first start of a release that asks for a generated token. */
static void check_token_upgrade(const wkim_config *cfg, struct wk_problems *p)
{
    char path[PATH_MAX];
    struct stat st;

    if (!wkim_config_int(cfg, "httpOn") || *wkim_config_get(cfg, "managerToken"))
        return;
    if (wk_generated_path(cfg, WK_TOKEN_FILE, path) && stat(path, &st) == 0 &&
        (uint64_t)st.st_mtime * 1000 + UPGRADE_NOTES_MS < wk_wall_ms())
        return;
    if (wkim_config_int(cfg, "httpOpen"))
        wk_problems_add(p, -1,
                        "upgrade: scripts that call /cluster/, /manager/v1/ or /slot/ without a "
                        "token get 401, also on this machine. Have them send the content of "
                        "%.150s in the header token",
                        path);
    else
        wk_problems_add(p, -1,
                        "upgrade: back-ends that call the HTTP API without a token get 401, also "
                        "on this machine. Have them send a random managerToken, or the generated "
                        "one in %.150s, in the header token. Or open the API to everybody with "
                        "httpOpen: true (WK_HTTPOPEN=true)",
                        path);
}

/* Without the data, nothing shows how old the configuration is, so it gets the notes too.  They
 * stay for a while after the upgrade, for an operator who restarts first and asks afterwards. */
static bool check_has_settled(const wkim_config *cfg, enum wk_start_of release)
{
    uint64_t first_ms;

    return wk_first_start_read(wkim_config_get(cfg, "dataDir"), release, &first_ms) &&
           first_ms + UPGRADE_NOTES_MS < wk_wall_ms();
}

static void check_upgrade(const wkim_config *cfg, const char *path, struct wk_problems *p)
{
    check_token_upgrade(cfg, p);
    if (check_is_from_init(path))
        return;
    if (!check_has_settled(cfg, WK_START_0_10))
        wk_changes_report(cfg, check_note, p);
    if (!check_has_settled(cfg, WK_START_0_11)) {
        wk_changes_report_files(cfg, check_note, p);
        wk_changes_report_dialect(cfg, check_note, p);
    }
    wk_changes_report_old_values(cfg, check_note, p);
}

/* The files of `init` have both keys now, and any other ends the note by setting its key. */
static void check_new_keys(const wkim_config *cfg, struct wk_problems *p)
{
    if (!wkim_config_is_set(cfg, "storage.requireDataDir") && wk_data_folder_is_only_copy(cfg))
        wk_problems_add(p, -1,
                        "upgrade: once this node has data, set storage.requireDataDir: true, so "
                        "that it does not start empty when its disk is not mounted. Remove the key "
                        "before you go back to 0.10.0");
    if (!wkim_config_is_set(cfg, "clientApi.onSockets") && *wkim_config_get(cfg, "clientApi.addr"))
        wk_problems_add(p, -1,
                        "upgrade: WebSockets no longer carry requests of the client API, and the "
                        "adapter uses HTTP. If you publish that API, set clientApi.onSockets: "
                        "true. Remove the key before you go back to 0.10.0");
}

static void check_level(const wkim_config *cfg, struct wk_problems *p)
{
    char state[PATH_MAX];

    (void)snprintf(state, sizeof(state), "%s/state", wkim_config_get(cfg, "dataDir"));
    const uint32_t level = wk_format_level(state);

    if (level < WK_LEVEL_FLOOR)
        wk_problems_add(p, -1,
                        "upgrade: the data is at feature level %u. A start raises it to %u, which "
                        "cannot be undone and needs %s or later, so take a backup first (%s)",
                        level, WK_LEVEL_FLOOR, WK_LEVEL_FLOOR_RELEASE, WK_LEVEL_FLOOR_MANUAL);
}

int wkim_config_load(wkim_config *cfg, const char *path, uint32_t flags,
                     wkim_config_report_fn report, void *user)
{
    struct wk_problems problems = { .report = report, .user = user };

    if (!cfg || (flags & ~(uint32_t)FLAGS_KNOWN))
        return wk_refuse(WKIM_EINVAL, "the configuration is NULL, or a flag is unknown");
    wk_config_load(cfg, path, flags, &problems);
    if (flags & WKIM_LOAD_FOR_SERVER) {
        check_modules(cfg, &problems);
        check_callbacks(cfg, &problems);
        check_sign_in(cfg, &problems);
        check_minutes(cfg, &problems);
        check_public_address(cfg, &problems);
    }
    /* These conclude from keys that are not set, which may be in what could not be read. */
    if (flags & WKIM_LOAD_FOR_SERVER && !problems.is_misread) {
        check_join_token(cfg, &problems);
        check_data_folder(cfg, &problems);
        check_level(cfg, &problems);
        check_upgrade(cfg, path, &problems);
        check_new_keys(cfg, &problems);
    }
    return problems.errors ? wk_refuse(WKIM_ECONFIG, "%s", problems.first.text) : WKIM_OK;
}
