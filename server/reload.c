#include "server.h"

#include <string.h>

#include "log_line.h"

/* Keys that take effect at once, beside those of the node. */
static const char *const live[] = {"logger.level", "auth.users", "jwt.secret", "jwt.expire",
                                   "jwt.issuer"};

static int reload_is_live(const char *key)
{
    for (size_t i = 0; i < sizeof(live) / sizeof(live[0]); i++)
        if (strcmp(key, live[i]) == 0)
            return 1;
    return wkim_config_is_live(key);
}

/* Compares values, not texts: "60s" equals "1m". */
static int reload_differs(const wkim_config *a, const wkim_config *b, const char *key,
                          const char *type)
{
    static const char *const numbers[] = {"bool", "int", "size", "duration", "level"};

    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        if (strcmp(type, numbers[i]) == 0)
            return wkim_config_int(a, key) != wkim_config_int(b, key);
    return strcmp(wkim_config_get(a, key), wkim_config_get(b, key)) != 0;
}

static void reload_say_problems(struct server *s, const struct wk_problems *p)
{
    char text[1024];

    for (size_t i = 0; i < p->n; i++) {
        int bad = p->items[i].level > 0 || (p->items[i].level == 0 && s->options->strict);

        if (bad)
            wk_log_file_say(s->log, WKIM_LOG_ERROR, "config_not_reloaded", "text=%s",
                            wk_log_line_quote(p->items[i].text, text, sizeof(text)));
    }
}

/* How many of the keys that have changed take effect at once.  say: the log names all of them,
 * which is true once they do. */
static int reload_changes(struct server *s, const wkim_config *fresh, int say)
{
    const wkim_config *before = s->reloaded ? s->reloaded : s->config;
    const char *key, *type;
    int changed = 0, effect;

    for (size_t i = 0; wkim_config_key(i, &key, &type, NULL, NULL, &effect); i++) {
        const wkim_config *old = reload_is_live(key) ? before : s->config;

        /* Skips keys that nobody set: their values follow from other keys or were found at the
         * start. */
        if (!effect || (!wkim_config_is_set(old, key) && !wkim_config_is_set(fresh, key)) ||
            !reload_differs(old, fresh, key, type))
            continue;
        changed += reload_is_live(key);
        if (!say)
            continue;
        wk_log_file_say(s->log, reload_is_live(key) ? WKIM_LOG_INFO : WKIM_LOG_WARN,
                        reload_is_live(key) ? "config_changed" : "config_change_needs_restart",
                        "key=%s", key);
    }
    return changed;
}

static int reload_node(struct server *s, const wkim_config *fresh)
{
    const char *key;
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && wkim_config_key(i, &key, NULL, NULL, NULL, NULL); i++)
        if (wkim_config_is_live(key))
            rc = wkim_node_configure(s->node, key, wkim_config_get(fresh, key));
    return rc;
}

/* A file that is half written, or lacks the line by mistake, must not open the API to everybody. */
static int reload_drops_token(struct server *s, const wkim_config *fresh)
{
    if (*wkim_config_get(fresh, "managerToken") ||
        !*wkim_config_get(s->reloaded ? s->reloaded : s->config, "managerToken"))
        return 0;
    wk_log_file_say(s->log, WKIM_LOG_ERROR, "config_not_reloaded",
                    "text=\"managerToken is gone: set it again, or restart to run without one\"");
    return 1;
}

static void reload_config(struct server *s)
{
    struct wk_problems problems = {NULL, 0, 0, 0};
    wkim_config *fresh = NULL;

    wk_config_load(&fresh, s->options, &problems);
    if (!fresh || problems.errors || (problems.warnings && s->options->strict) ||
        reload_drops_token(s, fresh)) {
        reload_say_problems(s, &problems);
        wkim_config_free(fresh);
        wk_problems_fini(&problems);
        return;
    }
    wk_problems_fini(&problems);
    wk_log_file_set_level(s->log, fresh);
    wkim_node_set_log_level(s->node, wk_log_file_level(s->log));
    int rc = WKIM_OK;
    if (reload_changes(s, fresh, 0) && (rc = reload_node(s, fresh)) == WKIM_OK)
        rc = wk_http_reload(s->http, fresh);
    if (rc != WKIM_OK) {
        wk_log_file_say(s->log, WKIM_LOG_ERROR, "config_not_reloaded", "text=\"%s\"",
                        rc == WKIM_EIO ? "jwt.secret or admin.password in rootDir cannot be read"
                                       : "out of memory");
        wkim_config_free(fresh);
        return;
    }
    (void)reload_changes(s, fresh, 1);
    wkim_config_free(s->reloaded);
    s->reloaded = fresh;
}

void wk_reload(struct server *s)
{
    wk_log_file_reopen(s->log);
    if (wkim_node_listen_reload(s->node) != WKIM_OK) {
        const char *text = wkim_last_error()->text;

        wk_log_file_say(s->log, WKIM_LOG_ERROR, "certificate_not_reloaded", "key=%.*s",
                        (int)strcspn(text, ":"), text);
    }
    wk_log_file_say(s->log, WKIM_LOG_INFO, "log_files_reopened", "signal=SIGHUP");
    reload_config(s);
}
