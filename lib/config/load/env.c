#include "config/load/load.h"

#include "base/error.h"
#include "base/mem.h"
#include "base/secret.h"
#include "config/config.h"
#include "config/secrets.h"
#include "config/spelling.h"

#include <ctype.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define ENV_BYTES_MAX 96 /* longest WK_ name with its NUL; longer ones are unknown */
#define TYPO_BYTES_MIN 11 /* shorter names, such as WK_NODE, resemble a key by chance */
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

/* NULL if the variable is unset or empty. */
static const char *env_value(char *const *environment, const char *name, size_t n)
{
    for (; *environment; environment++)
        if (strncmp(*environment, name, n) == 0 && (*environment)[n] == '=' &&
            (*environment)[n + 1])
            return *environment + n + 1;
    return NULL;
}

/* Whether the variable of a secret is there and says nothing. */
static bool env_is_blank_secret(const char *key, const char *value)
{
    return wk_config_holds_secret(wk_config_find(key, NULL)) &&
           !value[strspn(value, WK_CONFIG_BLANKS)];
}

/* The name up to any "=", in upper case and without underscores.  Returns its length. */
static size_t env_letters(const char *name, char out[ENV_BYTES_MAX])
{
    size_t n = 0;

    for (; *name && *name != '=' && n < ENV_BYTES_MAX - 1; name++)
        if (*name != '_')
            out[n++] = (char)toupper((unsigned char)*name);
    out[n] = '\0';
    return n;
}

/* The name of a secret may also have one wrong letter in seven, or end in PATH instead of FILE. */
static bool env_resembles(const char *entry, const char *name, bool secret, bool as_file)
{
    char typed[ENV_BYTES_MAX], meant[ENV_BYTES_MAX + 4];
    const size_t typed_n = env_letters(entry, typed), meant_n = env_letters(name, meant);

    if (as_file)
        memcpy(meant + meant_n, "FILE", sizeof("FILE"));
    if (secret && typed_n > 4 && strcmp(typed + typed_n - 4, "PATH") == 0)
        memcpy(typed + typed_n - 4, "FILE", 4);
    if (secret)
        return wk_config_distance(typed, meant) <= meant_n / 7;
    return strncmp(entry, "WK_", 3) == 0 && strcmp(typed, meant) == 0;
}

static bool env_is_unset(const wkim_config *cfg, int i)
{
    const struct wk_config_entry *e = &cfg->entries[i];

    return e->source == WKIM_SOURCE_DEFAULT || !e->text || !*e->text;
}

/* A back-end that shares the environment may have its own names for the secrets.  A variable of
 * WuKongIM 3 is spelt correctly for that program, and has a warning of its own. */
static bool env_typo_stops(const wkim_config *cfg, const char *entry, int i)
{
    return strncmp(entry, "WK_", 3) == 0 && !wk_config_env_is_v3(entry) &&
           !(wk_config_keys[i].flags & WK_CONFIG_INERT) &&
           (wk_config_keys[i].kind != WK_CONFIG_SECRET || env_is_unset(cfg, i));
}

/* Most unknown names are another program's (Kubernetes makes WK_SERVICE_HOST), but not one like
 * WK_TOKEN_AUTH_ON: who wrote it believes that it counts.  Where the key has a value from any
 * source, a less similar name is taken for the back-end's own copy or an entry point's input. */
static bool env_warn_of_typo(const wkim_config *cfg, const char *entry, size_t name_n,
                             struct wk_problems *p)
{
    char name[ENV_BYTES_MAX];

    for (const struct wk_config_key *k = wk_config_keys; k < wk_config_keys + WK_CONFIG_KEYS; k++) {
        env_name(k->name, name);
        const int i = (int)(k - wk_config_keys);
        const bool unset = env_is_unset(cfg, i);
        const bool secret = unset && k->kind == WK_CONFIG_SECRET;
        const bool as_file = unset && env_resembles(entry, name, secret, true);

        if (as_file || env_resembles(entry, name, secret, false)) {
            wk_problems_add(p, env_typo_stops(cfg, entry, i),
                            "config: unknown environment variable %.*s (did you mean %s%s?)",
                            (int)name_n, entry, name, as_file ? FILE_SUFFIX : "");
            return true;
        }
    }
    return false;
}

/* Judges a WK_ variable as a key of a file is judged.  False: it is another program's. */
static bool env_judge_unknown(const wkim_config *cfg, const char *entry, size_t name_n,
                              struct wk_problems *p)
{
    char typed[ENV_BYTES_MAX], name[ENV_BYTES_MAX];
    wkim_error why;

    (void)snprintf(typed, sizeof(typed), "%.*s", (int)name_n, entry);
    /* Kubernetes makes such names for a service called wk-clients. */
    if (strstr(typed, "_SERVICE_") || strstr(typed, "_PORT"))
        return false;
    const char *key = name_n >= TYPO_BYTES_MIN ? wk_spelling_typo_of(typed + 3) : NULL;

    (void)wk_fail(&why, WKIM_ENOTFOUND, "config: unknown environment variable %s", typed);
    if (!key || !env_typo_stops(cfg, entry, wk_config_find(key, NULL)))
        return wk_config_keep_unknown(typed + 3, &why, p);
    env_name(key, name);
    wk_problems_add(p, 1, "%s (did you mean %s?)", why.text, name);
    return true;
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

/* An empty file would turn a check off unnoticed, so it is an error.  Only the secrets that are
 * needed for a time may be empty, so that a reload can end them. */
static const char *env_content_problem(const char *key, wkim_slice text)
{
    const int i = wk_config_find(key, NULL);
    const bool is_list = wk_config_keys[i].kind == WK_CONFIG_LIST;

    if (!text.n && wk_config_is_temporary(i))
        return NULL;
    return text.n && is_list ? wk_secret_text_problem(text) : wk_secret_line_problem(text);
}

static const char *env_read_problem(int error)
{
    return error == ETIME ? "no program has written to this pipe and closed it in time"
                          : strerror(error);
}

/* Entry points copy the file into the plain variable for programs that read no files.  The variable
 * then supplies the value, provided that the two agree. */
static void env_put_file(wkim_config *cfg, char *const *environment, const char *entry,
                         const char *key, struct wk_problems *p)
{
    const int n = (int)strcspn(entry, "="), plain_n = n - (int)strlen(FILE_SUFFIX);
    const char *plain = env_value(environment, entry, (size_t)plain_n);
    const char *path = entry + n + 1, *problem;
    struct wk_secret_file file = { 0 };
    char where[ENV_BYTES_MAX + 16], *value = NULL;

    (void)snprintf(where, sizeof(where), "env %.*s", n, entry);
    if (plain && env_is_blank_secret(key, plain))
        plain = NULL;
    if (!wk_secret_file_read(&file, path)) {
        wk_problems_add(p, 1, "config: %s: cannot read \"%s\": %s [%s]", key, path,
                        env_read_problem(errno), where);
    } else if (plain && !wk_secret_text_problem(file.text)) {
        if (!wk_slice_eq(wk_secret_trim(wk_str(plain)), file.text))
            wk_problems_add(p, 1, "config: %s: %.*s and %.*s give different values: keep one", key,
                            plain_n, entry, n, entry);
    } else if ((problem = env_content_problem(key, file.text))) {
        wk_problems_add(p, 1, "config: %s: \"%s\" %s [%s]", key, path, problem, where);
    } else if (!(value = wk_strdup_n(file.text.p, file.text.n))) {
        wk_problems_add(p, 1, "config: out of memory");
    } else {
        wk_config_put(cfg, key, value, 0, WKIM_SOURCE_ENV, where, p);
    }
    wk_free(value);
    wk_secret_file_fini(&file);
}

/* The order in which variables are read: WK_COMPAT decides what the later kinds mean. */
enum env_kind { ENV_PLAIN, ENV_FILE, ENV_OTHER, ENV_KINDS };

static enum env_kind env_kind_of(const char *entry, size_t name_n, const char **key)
{
    if ((*key = env_key_of(entry, name_n)))
        return ENV_PLAIN;
    return (*key = env_file_key_of(entry, name_n)) ? ENV_FILE : ENV_OTHER;
}

static void env_read(wkim_config *cfg, char *const *environment, enum env_kind kind,
                     struct wk_problems *p)
{
    char unknown[512] = "";
    size_t used = 0;

    for (char *const *at = environment; *at; at++) {
        const char *entry = *at;
        size_t n = strcspn(entry, "=");
        char where[ENV_BYTES_MAX + 8];
        const char *key;

        if (strncasecmp(entry, "WK", 2) != 0 || entry[n] != '=' ||
            env_kind_of(entry, n, &key) != kind)
            continue;
        (void)snprintf(where, sizeof(where), "env %.*s", (int)n, entry);
        if (key && env_is_blank_secret(key, entry + n + 1)) {
            wk_config_put_blank(cfg, key, WKIM_SOURCE_ENV, where, p);
        } else if (entry[n + 1] == '\0') {
            continue;
        } else if (kind == ENV_FILE) {
            env_put_file(cfg, environment, entry, key, p);
        } else if (kind == ENV_PLAIN) {
            wk_config_put(cfg, key, entry + n + 1, 0, WKIM_SOURCE_ENV, where, p);
        } else if (strncmp(entry, "WK_", 3) != 0) {
            (void)env_warn_of_typo(cfg, entry, n, p);
        } else if (!wk_config_env_v3(cfg, entry, p) &&
                   !env_warn_of_typo(cfg, entry, n, p) && !env_judge_unknown(cfg, entry, n, p) &&
                   used + n + 2 < sizeof(unknown)) {
            (void)snprintf(unknown + used, sizeof(unknown) - used, " %.*s", (int)n, entry);
            used += n + 1;
        }
    }
    if (used)
        wk_problems_add(p, -1, "config: unknown environment variables:%s", unknown);
}

void wk_config_env(wkim_config *cfg, char *const *environment, struct wk_problems *p)
{
    for (enum env_kind kind = ENV_PLAIN; kind < ENV_KINDS; kind++)
        env_read(cfg, environment, kind, p);
}
