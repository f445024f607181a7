#include "settings.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wkim/node.h>

#include "import.h"

void wk_settings_report(void *user, int level, const char *text)
{
    struct wk_settings_problems *p = user;
    struct wk_settings_problem *items = realloc(p->items, (p->n + 1) * sizeof(*items));
    char *copy = items ? strdup(text) : NULL;

    p->errors += level > 0;
    p->warnings += level == 0;
    p->advice += level == 0 && (strstr(text, "config: compat: ") == text ||
                                strstr(text, "config: files.dir: ") == text); /* init sets it */
    if (items)
        p->items = items;
    if (!copy) {
        fprintf(stderr, "%s\n", text);
        return;
    }
    for (char *at = copy; *at; at++) /* a flag may contain line breaks */
        if (iscntrl((unsigned char)*at))
            *at = ' ';
    items[p->n++] = (struct wk_settings_problem){ copy, level };
}

/* Unlike in a file, an unknown key on the command line is an error. */
static void settings_put(wkim_config *cfg, const char *key, const char *value, const char *flag,
                         struct wk_settings_problems *p)
{
    if (value && wkim_config_set(cfg, key, value, WKIM_SOURCE_FLAG, flag) != WKIM_OK)
        wk_settings_report(p, 1, wkim_last_error()->text);
}

static void settings_put_flags(wkim_config *cfg, const struct wk_options *o,
                               struct wk_settings_problems *p)
{
    settings_put(cfg, "mode", o->mode, "flag --mode", p);
    settings_put(cfg, "cluster.seed", o->join, "flag --join", p);
    for (size_t i = 0; i < o->n_sets; i++) {
        const char *eq = strchr(o->sets[i], '=');
        char key[256];

        (void)snprintf(key, sizeof(key), "%.*s", (int)(eq - o->sets[i]), o->sets[i]);
        settings_put(cfg, key, eq + 1, "flag --set", p);
    }
}

/* A half-imported data folder must not be served as if it were complete. */
static void settings_check_import(const wkim_config *cfg, struct wk_settings_problems *p)
{
    const char *data = wkim_config_get(cfg, "dataDir");
    char text[4400];

    (void)snprintf(text, sizeof(text), "%s/" WK_IMPORT_MARK, data);
    if (access(text, F_OK) != 0)
        return;
    (void)snprintf(text, sizeof(text),
                   "config: dataDir: an import into \"%s\" is not finished: give the same "
                   "\"wkim-server import\" again, it goes on where it was",
                   data);
    wk_settings_report(p, 1, text);
}

wkim_config *wk_settings_from_flags(const struct wk_options *o, struct wk_settings_problems *p)
{
    wkim_config *cfg;

    if (wkim_config_new(&cfg) != WKIM_OK) {
        wk_settings_report(p, 1, "config: out of memory");
        return NULL;
    }
    settings_put_flags(cfg, o, p);
    return cfg;
}

/* Whether the configuration names other nodes without --join, which hides cluster.seed. */
static bool settings_name_peers(const struct wk_options *o, uint32_t flags)
{
    static const char *const keys[] = { "cluster.seed", "cluster.discovery.dns",
                                        "cluster.discovery.etcd.endpoints",
                                        "cluster.discovery.kubernetes.service",
                                        "cluster.discovery.zookeeper.servers" };
    struct wk_settings_problems ignored = { 0 };
    struct wk_options next_start = *o;

    next_start.join = NULL;
    wkim_config *cfg = wk_settings_from_flags(&next_start, &ignored);
    if (cfg)
        (void)wkim_config_load(cfg, o->config, flags, NULL, NULL);
    bool names = cfg && wkim_config_list(cfg, "cluster.initNodes", 0, NULL) > 1;
    for (size_t i = 0; cfg && i < sizeof(keys) / sizeof(keys[0]); i++)
        names |= *wkim_config_get(cfg, keys[i]) != 0;
    wk_settings_problems_fini(&ignored);
    wkim_config_free(cfg);
    return names;
}

/* --join lasts for one start.  Without it and its disk, the node would create a cluster. */
static void settings_check_join(const wkim_config *cfg, const struct wk_options *o, uint32_t flags,
                                struct wk_settings_problems *p)
{
    char text[4400];

    (void)snprintf(text, sizeof(text), "%s/state", wkim_config_get(cfg, "dataDir"));
    if (access(text, F_OK) == 0 || !wkim_config_is_set(cfg, "cluster.seed") ||
        settings_name_peers(o, flags))
        return;
    (void)snprintf(text, sizeof(text),
                   "config: --join applies to one start only, so this node would create a second "
                   "cluster after losing its disk. Add this line to its file, and start it without "
                   "--join: cluster.seed: [\"%s\"]",
                   wkim_config_get(cfg, "cluster.seed"));
    wk_settings_report(p, 1, text);
}

wkim_config *wk_settings_load(const struct wk_options *o, struct wk_settings_problems *p)
{
    const bool checks = o->command == WK_COMMAND_CHECK;
    const bool listens = checks || o->command == WK_COMMAND_SERVE || o->command == WK_COMMAND_DEV;
    const uint32_t flags = WKIM_LOAD_ENV | (o->ignore_missing ? WKIM_LOAD_OPTIONAL : 0) |
                           (checks ? WKIM_LOAD_ALL_CERTIFICATES | WKIM_LOAD_FOR_SERVER : 0) |
                           (listens ? 0 : WKIM_LOAD_NO_CERTIFICATES);
    wkim_config *cfg = wk_settings_from_flags(o, p);

    if (!cfg)
        return NULL;
    (void)wkim_config_load(cfg, o->config, flags, wk_settings_report, p);
    if (o->join)
        settings_check_join(cfg, o, flags, p);
    if (listens)
        settings_check_import(cfg, p);
    return cfg;
}

bool wk_settings_usable(const struct wk_options *o, const struct wk_settings_problems *p)
{
    return p->errors == 0 && (p->warnings == p->advice || !o->strict);
}

void wk_settings_hint(const wkim_config *cfg, const char *key)
{
    if (!wkim_config_is_set(cfg, key))
        fprintf(stderr,
                "hint: this command was given no %s: pass the server's configuration "
                "with -c FILE (--config)\n",
                key);
}

void wk_settings_print(const wkim_config *cfg)
{
    const char *key;
    int effect;

    for (size_t i = 0; wkim_config_key(i, &key, NULL, NULL, NULL, &effect); i++) {
        char *value = NULL;

        (void)wkim_config_show(cfg, key, &value);
        printf("%s: %s%s%s\n", key, value ? value : "",
               wkim_config_is_set(cfg, key) ? "" : "  # default", effect ? "" : "  # no effect");
        wkim_text_free(value);
    }
}

void wk_settings_problems_print(const struct wk_settings_problems *p)
{
    static const char *const prefix[] = { "info: ", "warning: ", "" };

    for (size_t i = 0; i < p->n; i++)
        fprintf(stderr, "%s%s\n", prefix[p->items[i].level + 1], p->items[i].text);
}

void wk_settings_problems_fini(struct wk_settings_problems *p)
{
    for (size_t i = 0; i < p->n; i++)
        free(p->items[i].text);
    free(p->items);
    *p = (struct wk_settings_problems){ 0 };
}
