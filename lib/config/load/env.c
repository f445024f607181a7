#include "config/load/load.h"

#include "base/mem.h"
#include "base/secret.h"
#include "config/config.h"

#include <ctype.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ENV_BYTES_MAX 96 /* longest WK_ name with its NUL; longer ones are unknown */
#define FILE_SUFFIX "_FILE"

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

/* The key of NAME_FILE=path, whose value is the content of that file.  NULL: none. */
static const char *env_file_key_of(const char *entry, size_t name_n)
{
    const size_t n = strlen(FILE_SUFFIX);

    return name_n > n && memcmp(entry + name_n - n, FILE_SUFFIX, n) == 0
               ? env_key_of(entry, name_n - n)
               : NULL;
}

static bool env_is_set(char *const *environment, const char *name, size_t n)
{
    for (; *environment; environment++)
        if (strncmp(*environment, name, n) == 0 && (*environment)[n] == '=' &&
            (*environment)[n + 1])
            return true;
    return false;
}

/* An empty file would turn a check off unnoticed, so it is an error.  Only the secrets that are
 * needed for a time may be empty, so that a reload can end them. */
static const char *env_content_problem(const char *key, wkim_slice text)
{
    const bool is_list = wk_config_keys[wk_config_find(key, NULL)].kind == WK_CONFIG_LIST;

    if (!text.n && (strstr(key, "previous") || strstr(key, "sessionToken")))
        return NULL;
    if (text.n && is_list && wk_slice_is_utf8(text) && !memchr(text.p, 0, text.n))
        return NULL;
    return wk_secret_line_problem(text);
}

static void env_put_file(wkim_config *cfg, char *const *environment, const char *entry,
                         const char *key, struct wk_problems *p)
{
    const int n = (int)strcspn(entry, "="), plain_n = n - (int)strlen(FILE_SUFFIX);
    const char *path = entry + n + 1, *problem;
    struct wk_secret_file file = { 0 };
    char where[ENV_BYTES_MAX + 16], *value = NULL;

    (void)snprintf(where, sizeof(where), "env %.*s", n, entry);
    if (env_is_set(environment, entry, (size_t)plain_n))
        wk_problems_add(p, 1, "config: %s: both %.*s and %.*s are set: keep one", key, plain_n,
                        entry, n, entry);
    else if (!wk_secret_file_read(&file, path))
        wk_problems_add(p, 1, "config: %s: cannot read \"%s\": %s [%s]", key, path, strerror(errno),
                        where);
    else if ((problem = env_content_problem(key, file.text)))
        wk_problems_add(p, 1, "config: %s: \"%s\" %s [%s]", key, path, problem, where);
    else if (!(value = wk_strdup_n(file.text.p, file.text.n)))
        wk_problems_add(p, 1, "config: out of memory");
    else
        wk_config_put(cfg, key, value, 0, WKIM_SOURCE_ENV, where, p);
    wk_free(value);
    wk_secret_file_fini(&file);
}

static void env_read(wkim_config *cfg, char *const *environment, bool ours, struct wk_problems *p)
{
    char unknown[512] = "";
    size_t used = 0;

    for (char *const *at = environment; *at; at++) {
        const char *entry = *at;
        size_t n = strcspn(entry, "=");
        char where[ENV_BYTES_MAX + 8];
        const char *key;

        if (strncmp(entry, "WK_", 3) != 0 || entry[n] != '=' || entry[n + 1] == '\0')
            continue;
        key = env_key_of(entry, n);
        const char *file_key = key ? NULL : env_file_key_of(entry, n);

        if (ours != (key || file_key) || (!ours && wk_config_env_v3(cfg, entry, p)))
            continue;
        if (file_key) {
            env_put_file(cfg, environment, entry, file_key, p);
        } else if (key) {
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
