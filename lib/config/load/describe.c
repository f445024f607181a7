/* The keys of one file, for tools that edit it without reading YAML themselves. */
#include "config/load/load.h"

#include <wkim/service.h>

#include "base/error.h"
#include "base/json.h"
#include "base/mem.h"
#include "config/config.h"

/* The entry has what the file says, whereas wkim_config_get lets other keys override that. */
static json_t *describe_value(const wkim_config *cfg, int i)
{
    const struct wk_config_entry *e = &cfg->entries[i];

    if (!wkim_config_is_set(cfg, wk_config_keys[i].name))
        return json_null();
    if (wk_config_keys[i].kind != WK_CONFIG_LIST)
        return json_string(e->text);
    json_t *items = json_array();

    for (size_t k = 0; k < e->n_items; k++) {
        if (json_array_append_new(items, json_string(e->items[k])) != 0) {
            json_decref(items);
            return nullptr;
        }
    }
    return items;
}

static json_t *describe_key(const wkim_config *cfg, int i, const struct wk_config_place *p)
{
    const bool equal =
        wk_config_keys[i].flags & (WK_CONFIG_EQUAL | WK_CONFIG_EQUAL_DATA | WK_CONFIG_OWN_RULE);
    const char *type;

    (void)wkim_config_key((size_t)i, nullptr, &type, nullptr, nullptr, nullptr);
    return json_pack("{s:o, s:s, s:b, s:[[i,i], [i,i], [i,i]]}", "value", describe_value(cfg, i),
                     "type", type, "equal", equal, "place", (int)p->name.line, (int)p->name.column,
                     (int)p->name_end.line, (int)p->name_end.column, (int)p->value_end.line,
                     (int)p->value_end.column);
}

/* Owned; nullptr: no memory. */
static char *describe_keys(const wkim_config *cfg, const struct wk_config_place *places)
{
    json_t *keys = json_object();
    struct wk_buf text = WK_BUF_INIT;
    bool ok = keys != nullptr;

    for (int i = 0; ok && i < WK_CONFIG_KEYS; i++)
        ok = !places[i].found || json_object_set_new(keys, wk_config_keys[i].name,
                                                     describe_key(cfg, i, &places[i])) == 0;
    if (ok)
        wk_json_dump(&text, keys, 0);
    char *copy = ok && !text.oom ? wk_strdup_n(text.p, text.n) : nullptr;

    wk_buf_fini(&text);
    json_decref(keys);
    return copy;
}

int wkim_config_describe(const char *path, char **out)
{
    if (!path || !out)
        return wk_refuse(WKIM_EINVAL, "config: no file is named, or out is NULL");
    struct wk_problems problems = { .places = wk_calloc(WK_CONFIG_KEYS, sizeof(*problems.places)) };
    wkim_config *cfg = nullptr;

    *out = nullptr;
    if (problems.places && wkim_config_new(&cfg) == WKIM_OK) {
        wk_config_file(cfg, path, 0, &problems);
        wk_config_settle(cfg, &problems);
        if (!problems.errors)
            *out = describe_keys(cfg, problems.places);
    }
    wkim_config_free(cfg);
    wk_free(problems.places);
    if (problems.errors)
        return wk_refuse(WKIM_ECONFIG, "%s", problems.first.text);
    return *out ? WKIM_OK : wk_refuse(WKIM_ENOMEM, "out of memory");
}
