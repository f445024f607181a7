#include "config/load/load.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ENV_BYTES_MAX 96 /* longest WK_ name with its NUL; longer ones are unknown */

/* cluster.nodeId -> WK_CLUSTER_NODEID */
static void env_name(const char *key, char out[ENV_BYTES_MAX])
{
    size_t n = 3;

    memcpy(out, "WK_", 3);
    for (; *key && n < ENV_BYTES_MAX - 1; key++)
        out[n++] = *key == '.' ? '_' : (char)toupper((unsigned char)*key);
    out[n] = '\0';
}

/* Whether the names differ in underscores and case at most. */
static bool env_alike(const char *a, const char *b)
{
    for (;; a++, b++) {
        a += strspn(a, "_");
        b += strspn(b, "_");
        if (*a == '\0' || *a != toupper((unsigned char)*b))
            return *a == '\0' && *b == '=';
    }
}

/* Most unknown names are another program's (Kubernetes makes WK_SERVICE_HOST), but not one like
 * WK_TOKEN_AUTH_ON: who wrote it believes that it counts. */
static bool env_warn_of_typo(const char *entry, size_t name_n, struct wk_problems *p)
{
    char name[ENV_BYTES_MAX];
    const char *key;

    for (size_t i = 0; wkim_config_key(i, &key, NULL, NULL, NULL, NULL); i++) {
        env_name(key, name);
        if (env_alike(name, entry)) {
            wk_problems_add(p, 0, "config: unknown environment variable %.*s (did you mean %s?)",
                            (int)name_n, entry, name);
            return true;
        }
    }
    return false;
}

/* The configuration key that belongs to NAME=value.  NULL: none. */
static const char *env_key_of(const char *entry, size_t name_n)
{
    static const char *const old[] = {"monitor.on", "monitor.addr", "external.monitorAddr"};
    char name[ENV_BYTES_MAX];
    const char *key;

    for (size_t i = 0; wkim_config_key(i, &key, NULL, NULL, NULL, NULL); i++) {
        env_name(key, name);
        if (strlen(name) == name_n && memcmp(name, entry, name_n) == 0)
            return key;
    }
    for (size_t i = 0; i < sizeof(old) / sizeof(old[0]); i++) {
        env_name(old[i], name);
        if (strlen(name) == name_n && memcmp(name, entry, name_n) == 0)
            return old[i];
    }
    return NULL;
}

static void env_read(wkim_config *cfg, char *const *environment, bool ours, struct wk_problems *p)
{
    char unknown[512] = "";
    size_t used = 0;

    for (; *environment; environment++) {
        const char *entry = *environment;
        size_t n = strcspn(entry, "=");
        char where[ENV_BYTES_MAX + 8];
        const char *key;

        if (strncmp(entry, "WK_", 3) != 0 || entry[n] != '=' || entry[n + 1] == '\0')
            continue;
        key = env_key_of(entry, n);
        if (ours != (key != NULL) || (!key && wk_config_env_v3(cfg, entry, p)))
            continue;
        if (key) {
            (void)snprintf(where, sizeof(where), "env %.*s", (int)n, entry);
            wk_config_put(cfg, key, entry + n + 1, 0, WKIM_SOURCE_ENV, where, p);
        } else if (!env_warn_of_typo(entry, n, p) && used + n + 2 < sizeof(unknown)) {
            (void)snprintf(unknown + used, sizeof(unknown) - used, " %.*s", (int)n, entry);
            used += n + 1;
        }
    }
    if (used)
        wk_problems_add(p, -1, "config: unknown environment variables:%s", unknown);
}

/* Ours come first: WK_COMPAT decides what the others mean. */
void wk_config_env(wkim_config *cfg, char *const *environment, struct wk_problems *p)
{
    env_read(cfg, environment, true, p);
    env_read(cfg, environment, false, p);
}
