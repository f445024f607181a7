#include "config/load/show.h"

#include "base/mem.h"
#include "base/buf.h"
#include "base/error.h"
#include "config/config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static int show_secret(const char *key, const char *type)
{
    static const char *const tails[] = {"token", "secret", "password"};
    size_t n = strlen(key);

    for (size_t i = 0; i < 3; i++) {
        size_t t = strlen(tails[i]);

        if (n >= t && strcasecmp(key + n - t, tails[i]) == 0)
            return 1;
    }
    return strcmp(type, "secret") == 0;
}

/* name:password:permission without the password. */
static void show_put_accounts(struct wk_buf *f, const wkim_config *cfg)
{
    size_t n = wkim_config_list(cfg, "auth.users", 0, NULL);

    for (size_t i = 0; i < n; i++) {
        const char *item, *permission;

        (void)wkim_config_list(cfg, "auth.users", i, &item);
        permission = strchr(strchr(item, ':') + 1, ':');
        wk_buf_printf(f, "%s%.*s:******%s", i ? " " : "", (int)strcspn(item, ":"), item,
                      permission);
    }
}

/* A URL may carry an account in front of its host, and a key in its query. */
static void show_put_value(struct wk_buf *f, const char *value)
{
    const char *sep = strstr(value, "://");
    const char *host = sep ? sep + 3 : value;
    const char *at = sep ? memrchr(host, '@', strcspn(host, "/?#")) : NULL;
    const char *shown = at ? at : host;
    size_t n = sep ? strcspn(shown, "?") : strlen(shown);

    wk_buf_printf(f, "%.*s%s%.*s%s", (int)(host - value), value, at ? "******" : "", (int)n, shown,
                  shown[n] ? "?******" : "");
}

char *wk_config_shown(const wkim_config *cfg, const char *key, const char *type)
{
    const char *value = wkim_config_get(cfg, key);
    struct wk_buf text = {0}, *f = &text;

    if (strcmp(key, "auth.users") == 0)
        show_put_accounts(f, cfg);
    else if (show_secret(key, type))
        wk_buf_printf(f, "%s", value && *value ? "******" : "");
    else
        show_put_value(f, value ? value : "");
    char *copy = text.oom ? NULL : wk_strdup_n(text.p, text.n);

    wk_buf_fini(&text);
    return copy;
}

int wkim_config_show(const wkim_config *c, const char *key, char **out)
{
    const char *type;

    if (!c || !key || !out)
        return wk_refuse(WKIM_EINVAL, "the configuration, the key or out is NULL");
    const int i = wk_config_find(key, NULL);

    if (i < 0 || !wkim_config_key((size_t)i, &key, &type, NULL, NULL, NULL))
        return wk_refuse(WKIM_ENOTFOUND, "config: unknown key %s", key);
    *out = wk_config_shown(c, key, type);
    return *out ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "out of memory");
}
