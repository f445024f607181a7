#include "config/load/load.h"

#include "base/mem.h"
#include "base/error.h"
#include "base/folder.h"
#include "base/mount.h"
#include "config/config.h"
#include "config/load/tls.h"
#include "jwt/clients.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "net/net.h"

static void load_report(void *user, int level, const char *text)
{
    wk_problems_add(user, level, "%s", text);
}

static bool load_is_used(const wkim_config *cfg, const char *key)
{
    return wk_config_has_effect(cfg, wk_config_find(key, NULL));
}

/* The host of each listener must resolve. */
static void load_check_hosts(const wkim_config *cfg, struct wk_problems *p)
{
    static const char *const keys[] = {"addr",     "tlsAddr",      "wsAddr",   "wssAddr",
                                       "httpAddr", "manager.addr", "demo.addr", "clientApi.addr"};

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        const char *text = wkim_config_get(cfg, keys[i]);
        struct sockaddr_storage sa;
        socklen_t len;

        if (*text && load_is_used(cfg, keys[i]) && wk_net_sockaddr(text, &sa, &len) != 0)
            wk_problems_add(p, 1, "config: %s: the host of \"%s\" cannot be resolved", keys[i],
                            text);
    }
}

/* The nearest existing folder above must be writable, so that the folder can be made. */
static void load_check_folder(const wkim_config *cfg, const char *key, struct wk_problems *p)
{
    char *path = wk_strdup(wkim_config_get(cfg, key));
    const char *at = path;
    struct stat st;

    if (!path)
        return;
    while (stat(at, &st) != 0 && errno == ENOENT) {
        char *slash = strrchr(path, '/');

        if (!slash) {
            at = ".";
            break;
        }
        if (slash == path) {
            at = "/";
            break;
        }
        *slash = '\0';
    }
    if (stat(at, &st) == 0 && !S_ISDIR(st.st_mode))
        wk_problems_add(p, 1, "config: %s: cannot create \"%s\": \"%s\" is not a folder", key,
                        wkim_config_get(cfg, key), at);
    else if (faccessat(AT_FDCWD, at, W_OK | X_OK, 0) != 0)
        wk_problems_add(p, 1, "config: %s: cannot create \"%s\": %s", key,
                        wkim_config_get(cfg, key), strerror(errno));
    wk_free(path);
}

static int load_holds(const char *folder, const char *name)
{
    char path[4096];
    int n = snprintf(path, sizeof(path), "%s/%s", folder, name);

    return n > 0 && (size_t)n < sizeof(path) && wk_folder_has(path) == 1;
}

/* Where the import of `old` should go.  A container keeps only its volumes, so the new folder must
 * be on the mount that holds the old data. */
static void load_propose_root(const char *root, const char *old, char *out, size_t cap)
{
    (void)snprintf(out, cap, "%s/..", root);
    if (wk_mount_is_same(out, old))
        (void)snprintf(out, cap, "%s-wkim", root);
    else
        (void)snprintf(out, cap, "%s/wkim", wk_mount_is_same(root, old) ? root : old);
}

/* Refuses the data of a version 2 server.  Otherwise the node would start empty beside them and
 * look healthy, while its users miss their messages. */
static void load_check_version_2(const wkim_config *cfg, const char *file, struct wk_problems *p)
{
    const char *data = wkim_config_get(cfg, "dataDir");
    char root[4096], set_data[4200] = "";

    if (load_holds(data, "state"))
        return;
    if (!load_holds(data, "db/wukongimdb"))
        data = wkim_config_get(cfg, "rootDir"); /* the old dataDir, named by mistake */
    if (!load_holds(data, "db/wukongimdb"))
        return;
    load_propose_root(wkim_config_get(cfg, "rootDir"), data, root, sizeof(root));
    if (wkim_config_is_set(cfg, "dataDir"))
        (void)snprintf(set_data, sizeof(set_data), " --set dataDir=\"%s/data\"", root);
    wk_problems_add(p, 1,
                    "config: dataDir: \"%s\" holds the data of a WuKongIM version 2 server. "
                    "Stop that server and move in with them, into a new folder: wkim-server "
                    "import%s%s --set rootDir=\"%s\"%s --from-v2 \"%s\"; then set rootDir "
                    "(WK_ROOTDIR) to it%s",
                    data, file ? " --config " : "", file ? file : "", root, set_data, data,
                    *set_data ? ", and remove dataDir" : "");
}

static void load_check_version_3(const wkim_config *cfg, const char *key, struct wk_problems *p)
{
    const char *dir = wkim_config_get(cfg, key);

    if (load_holds(dir, "slotmeta") || load_holds(dir, "slotraft"))
        wk_problems_add(p, !load_holds(wkim_config_get(cfg, "dataDir"), "state"),
                        "config: %s: \"%s\" holds the data of WuKongIM 3, which is not read in "
                        "place. Convert it with wkim-from-v3 data, and import the result into a "
                        "new folder such as \"%s/wkim\" (docs/operations/from-wukongim3.md)",
                        key, dir, dir);
}

static void load_check_jwt_keys(const wkim_config *cfg, struct wk_problems *p)
{
    struct im_verifier *verifier;

    if (wk_jwt_clients_load(&verifier, cfg) != WKIM_OK)
        wk_problems_add(p, 1, "%s", wkim_last_error()->text);
    im_verifier_free(verifier);
}

static void load_read(wkim_config *cfg, const char *path, uint32_t flags, struct wk_problems *p)
{
    if (path && *path)
        wk_config_file(cfg, path, (flags & WKIM_LOAD_OPTIONAL) != 0, p);
    if (flags & WKIM_LOAD_ENV)
        wk_config_env(cfg, environ, p);
}

void wk_config_load(wkim_config *cfg, const char *path, uint32_t flags, struct wk_problems *p)
{
    load_read(cfg, path, flags, p);
    wk_config_settle(cfg, p);
    p->is_misread = p->errors > 0;
    (void)wkim_config_check(cfg, load_report, p);
    load_check_hosts(cfg, p);
    load_check_folder(cfg, "rootDir", p);
    load_check_folder(cfg, "dataDir", p);
    if (flags & WKIM_LOAD_FOR_SERVER && *wkim_config_get(cfg, "logger.dir") == '/')
        load_check_folder(cfg, "logger.dir", p);
    load_check_version_2(cfg, path, p);
    load_check_version_3(cfg, "rootDir", p);
    load_check_version_3(cfg, "dataDir", p);
    if (!(flags & WKIM_LOAD_NO_CERTIFICATES))
        wk_tls_check(cfg, flags & WKIM_LOAD_ALL_CERTIFICATES, p);
    load_check_jwt_keys(cfg, p);
}
