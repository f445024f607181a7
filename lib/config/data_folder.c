#include "config/data_folder.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/error.h"
#include "base/folder.h"

#define MARK "NEW"

/* An error of the disk is no absence.  The start goes on, and reports it with its cause. */
static bool data_folder_lacks(const char *folder, const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/%s", folder, name);
    return wk_folder_has(path) == 0;
}

bool wk_data_folder_is_only_copy(const wkim_config *c)
{
    static const char *const keys[] = { "cluster.seed", "cluster.discovery.dns",
                                        "cluster.discovery.etcd.endpoints",
                                        "cluster.discovery.kubernetes.service",
                                        "cluster.discovery.zookeeper.servers" };

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        if (*wkim_config_get(c, keys[i]))
            return false;
    return wkim_config_list(c, "cluster.initNodes", 0, nullptr) <= 1 &&
           data_folder_lacks(wkim_config_get(c, "rootDir"), WK_LAST_MEMBERS_FILE);
}

int wk_data_folder_check(const wkim_config *c, const char *data_dir, wkim_error *err)
{
    /* An import marks the folder before it creates the store, and nothing serves until it ends. */
    static const char *const signs[] = { "state", MARK, "IMPORT" };
    const bool is_required =
        wkim_config_int(c, "storage.requireDataDir") && wk_data_folder_is_only_copy(c);

    if (!is_required)
        return WKIM_OK;
    for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
        if (!data_folder_lacks(data_dir, signs[i]))
            return WKIM_OK;
    return wk_fail(err, WKIM_ENOTFOUND,
                   "dataDir \"%.100s\" has no data (storage.requireDataDir). Mount its disk, or "
                   "run wkim-server restore, or begin anew: create the empty file " MARK " in it",
                   data_dir);
}

void wk_data_folder_begun(const char *data_dir)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/" MARK, data_dir);
    /* If this fails, the next start tries again. */
    (void)unlink(path);
}
