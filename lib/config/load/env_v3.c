/* Applies the environment variables of WuKongIM 3, as v3_keys.def maps them. */
#include "config/load/load.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "config/compat.h"
#include "config/config.h"

struct variable {
    wkim_config *cfg;
    struct wk_problems *problems;
    const char *key;
    char where[104];
};

/* Frees `text`.  A list grows by one item; another variable's value stays. */
static void v3_put(const struct variable *v, const char *key, char *text)
{
    const int i = wk_config_find(key, NULL);
    const struct wk_config_entry *e = &v->cfg->entries[i];
    const bool list = wk_config_keys[i].kind == WK_CONFIG_LIST;

    if (!text)
        wk_problems_add(v->problems, 1, "config: out of memory");
    else if (e->source == WKIM_SOURCE_ENV && e->where && (!list || strcmp(e->where, v->where) != 0))
        wk_problems_add(v->problems, 0, "config: %s: already set by %s, so a value is ignored [%s]",
                        key, e->where, v->where);
    else
        wk_config_put(v->cfg, key, text, list, WKIM_SOURCE_ENV, v->where, v->problems);
    wk_free(text);
}

static bool v3_text(const struct variable *v, json_t *item)
{
    if (json_is_string(item))
        v3_put(v, v->key, wk_strdup(json_string_value(item)));
    return json_is_string(item);
}

static bool v3_node(const struct variable *v, json_t *item)
{
    const char *addr;
    json_int_t id;

    if (json_unpack(item, "{sI ss}", "id", &id, "addr", &addr) != 0)
        return false;
    v3_put(v, v->key, wk_format("%lld@%s", (long long)id, addr));
    return true;
}

static bool v3_listener(const struct variable *v, json_t *item)
{
    const char *network, *addr;

    if (json_unpack(item, "{ss ss}", "network", &network, "address", &addr) != 0)
        return false;
    const bool tcp = strcmp(network, "tcp") == 0;
    v3_put(v, tcp ? "addr" : "wsAddr", wk_format("%s://%s", tcp ? "tcp" : "ws", addr));

    const json_t *proxies = json_object_get(item, "proxy_protocol_trusted_cidrs");
    struct variable trusted = *v;
    trusted.key = "proxyProtocol.trusted";
    for (size_t i = 0; i < json_array_size(proxies); i++) {
        if (!v3_text(&trusted, json_array_get(proxies, i)))
            return false;
    }
    return tcp || strcmp(network, "websocket") == 0;
}

/* Its resources are not ours, so only full access can be translated. */
static bool v3_account(const struct variable *v, json_t *item)
{
    const char *name, *password, *resource = "", *action = "";

    if (json_unpack(item, "{ss ss}", "username", &name, "password", &password) != 0)
        return false;
    (void)json_unpack(item, "{s[{ss s[s]}]}", "permissions", "resource", &resource, "actions",
                      &action);
    if (!strcmp(resource, "*") && !strcmp(action, "*") && !strchr(name, ':') &&
        !strchr(password, ':'))
        v3_put(v, v->key, wk_format("%s:%s:*", name, password));
    else
        wk_problems_add(v->problems, 0,
                        "config: auth.users: \"%s\" is left out, because it has "
                        "limited permissions or a colon [%s]",
                        name, v->where);
    return true;
}

static const struct row {
    const char *name, *key, *prefix, *unit;
    bool (*item)(const struct variable *v, json_t *item); /* of a JSON array; false: malformed */
    bool inverted;
} rows[] = {
#define FORM_PLAIN .item = NULL
#define FORM_TCP_URL .prefix = "tcp://"
#define FORM_MEGABYTES .unit = "MB"
#define FORM_DAYS .unit = "d"
#define FORM_INVERTED .inverted = true
#define FORM_LIST .item = v3_text
#define FORM_NODES .item = v3_node
#define FORM_LISTENERS .item = v3_listener
#define FORM_ACCOUNTS .item = v3_account
#define WK_V3_KEY(toml, variable, ours, form) { variable, .key = (ours), FORM_##form },
#include "config/load/v3_keys.def"
};

static void v3_apply_list(const struct variable *v, const struct row *row, const char *value)
{
    json_t *list = json_loads(value, 0, NULL);
    bool valid = json_is_array(list);

    if (row->item != v3_listener) /* even an empty list replaces the file's */
        v3_put(v, row->key, wk_strdup(""));
    for (size_t i = 0; valid && i < json_array_size(list); i++)
        valid = row->item(v, json_array_get(list, i));
    json_decref(list);
    if (!valid)
        wk_problems_add(v->problems, 1,
                        "config: %s: must be a JSON array in WuKongIM 3's form [%s]", row->key,
                        v->where);
    /* A listener cannot be switched off, but it can be kept from the network. */
    if (row->item == v3_listener && !wkim_config_is_set(v->cfg, "addr"))
        v3_put(v, "addr", wk_strdup("tcp://127.0.0.1:5100"));
    if (row->item == v3_listener && !wkim_config_is_set(v->cfg, "wsAddr"))
        v3_put(v, "wsAddr", wk_strdup("ws://127.0.0.1:5200"));
}

static void v3_apply(const struct variable *v, const struct row *row, const char *value)
{
    char why[200];
    int64_t on;

    if (row->inverted && wk_config_value_parse(&wk_config_keys[wk_config_find(row->key, NULL)],
                                               value, &on, why, sizeof(why)) == WKIM_OK)
        value = on ? "false" : "true";
    v3_put(v, row->key,
           wk_format("%s%s%s", row->prefix ? row->prefix : "", value, row->unit ? row->unit : ""));
}

bool wk_config_env_is_v3(const char *entry)
{
    const char *name = entry + strlen("WK_");
    const size_t n = strcspn(name, "=");

    for (const struct row *row = rows; row < rows + sizeof(rows) / sizeof(rows[0]); row++)
        if (strlen(row->name) == n && strncmp(name, row->name, n) == 0)
            return true;
    return false;
}

bool wk_config_env_v3(wkim_config *cfg, const char *entry, struct wk_problems *p)
{
    const int n = (int)strcspn(entry, "=");
    const bool obeyed = wk_compat(cfg, WK_COMPAT_V3_VARIABLES);
    struct variable v = { .cfg = cfg, .problems = p };

    (void)snprintf(v.where, sizeof(v.where), "env %.*s", n, entry);
    for (const struct row *row = rows; row < rows + sizeof(rows) / sizeof(rows[0]); row++) {
        if (strcmp(v.where + strlen("env WK_"), row->name) != 0)
            continue;
        v.key = row->key;
        /* Advice on compat passes --strict-config, which a missing token check must not. */
        const bool open = !strcmp(row->key, "tokenAuthOn") && !wkim_config_int(cfg, row->key);
        if (obeyed)
            (row->item ? v3_apply_list : v3_apply)(&v, row, entry + n + 1);
        else
            wk_problems_add(p, 0,
                            "config: %s: %.*s is a variable of WuKongIM 3 and is ignored: set "
                            "compat: [wukongim3], or %s",
                            open ? row->key : "compat", n, entry, row->key);
        return obeyed;
    }
    /* Kubernetes makes such names for a service called wk. */
    if (!obeyed || strstr(v.where, "_SERVICE_") || strstr(v.where, "_PORT"))
        return false;
    wk_problems_add(p, 0, "config: %.*s has no effect, also with compat: [wukongim3]", n, entry);
    return true;
}
