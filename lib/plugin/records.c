/* The description and configuration of each plugin, in one JSON file per node.  A record is the
 * object that GET /plugins shows, plus PLUGIN_EXTERNAL and `secrets`: every field that was ever
 * declared secret. */
#include "plugin/internal.h"

#include <errno.h>
#include <sys/stat.h>
#include <time.h>

#include "base/error.h"
#include "base/folder.h"

#define FILE_NAME "plugins.json"
#define MASK "******"
#define CONFIG_BYTES_MAX ((size_t)4 << 20)

void plugin_json_dump(struct wk_buf *out, const json_t *value)
{
    wk_json_dump(out, value, JSON_SORT_KEYS);
}

void plugin_records_load(struct wk_plugins *h)
{
    struct wk_buf text = WK_BUF_INIT;

    if (wk_folder_get(h->state_folder, FILE_NAME, &text))
        h->records = json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, NULL);
    else if (errno == ENOENT || errno == ENOTDIR)
        h->records = json_object();
    wk_buf_fini(&text);
    if (json_is_object(h->records))
        return;
    json_decref(h->records);
    h->records = NULL;
    plugin_log(h, WKIM_LOG_ERROR, "plugin_state_unreadable", "",
               WK_LIT("repair or remove plugins/.state/" FILE_NAME " and restart"));
}

static void records_stamp(json_t *record)
{
    const time_t now = time(NULL);
    struct tm tm;
    char text[32];

    (void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &tm));
    (void)json_object_set_new(record, "updated_at", json_string(text));
    if (!json_object_get(record, "created_at"))
        (void)json_object_set_new(record, "created_at", json_string(text));
}

bool plugin_records_put(struct wk_plugins *h, const char *no, json_t *record)
{
    struct wk_buf text = WK_BUF_INIT;

    if (json_equal(record, json_object_get(h->records, no))) {
        json_decref(record);
        return true;
    }
    json_t *all = json_copy(h->records);
    if (record)
        records_stamp(record);
    bool ok = (record ? json_object_set_new(all, no, record) : json_object_del(all, no)) == 0 &&
              json_object_size(all) + !record >= json_object_size(h->records);
    plugin_json_dump(&text, all);
    errno = ENOMEM;
    ok = ok && !text.oom && wk_folder_make(h->state_folder) && chmod(h->state_folder, 0700) == 0 &&
         wk_folder_put(h->state_folder, FILE_NAME, wk_buf_slice(&text));
    const int cause = errno;
    wk_buf_fini(&text);
    json_decref(ok ? h->records : all);
    if (ok)
        h->records = all;
    errno = cause;
    return ok;
}

static json_t *records_string(ProtobufCBinaryData text)
{
    if (text.len && memchr(text.data, 0, text.len))
        return NULL;
    return json_stringn((const char *)plugin_slice(text).p, text.len);
}

json_t *plugin_record_new(const Pdk__PluginInfo *info, const json_t *old, bool is_external)
{
    json_t *methods = json_array(), *fields = json_array(), *secrets = json_object();
    int failed = 0, is_ai = 0;

    if (json_object_get(old, "secrets"))
        failed |= json_object_update(secrets, json_object_get(old, "secrets"));
    for (size_t i = 0; i < info->n_methods; i++) {
        failed |= json_array_append_new(methods, records_string(info->methods[i]));
        is_ai |= wk_slice_eq(plugin_slice(info->methods[i]), WK_LIT("Receive"));
    }
    for (size_t i = 0; info->config_template && i < info->config_template->n_fields; i++) {
        const Pdk__Field *f = info->config_template->fields[i];

        failed |= json_array_append_new(
            fields, json_pack("{s:o,s:o,s:o}", "name", records_string(f->name), "type",
                              records_string(f->type), "label", records_string(f->label)));
        if (wk_slice_eq(plugin_slice(f->type), WK_LIT("secret")))
            failed |= json_object_setn_new(secrets, (const char *)plugin_slice(f->name).p,
                                           f->name.len, json_true());
    }
    json_t *record = old ? json_deep_copy(old) : json_object();
    failed |= json_object_update_new(
        record,
        json_pack("{s:o,s:o,s:o,s:i,s:i,s:o,s:{s:o},s:o}", "no", records_string(info->no), "name",
                  records_string(info->name), "version", records_string(info->version), "priority",
                  info->priority, "is_ai", is_ai, "methods", methods, "config_template", "fields",
                  fields, "secrets", secrets));
    failed |= json_object_set_new(record, PLUGIN_EXTERNAL, json_boolean(is_external));
    if (failed)
        json_decref(record);
    return failed ? NULL : record;
}

bool plugin_json_is_text(const json_t *value, const char *text)
{
    return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

static int records_check_types(const json_t *record, const json_t *config, wkim_error *err)
{
    const json_t *fields = json_object_get(json_object_get(record, "config_template"), "fields");

    for (size_t i = 0; i < json_array_size(fields); i++) {
        const json_t *field = json_array_get(fields, i), *type = json_object_get(field, "type");
        const char *name = json_string_value(json_object_get(field, "name"));
        const json_t *value = json_object_get(config, name);

        if (!value || json_is_null(value))
            continue;
        if (plugin_json_is_text(type, "number") && !json_is_number(value))
            return wk_fail(err, WKIM_EINVAL, "config.%s must be a number", name);
        if (plugin_json_is_text(type, "bool") && !json_is_boolean(value))
            return wk_fail(err, WKIM_EINVAL, "config.%s must be true or false", name);
        if ((plugin_json_is_text(type, "string") || plugin_json_is_text(type, "secret")) &&
            !json_is_string(value))
            return wk_fail(err, WKIM_EINVAL, "config.%s must be a string", name);
    }
    return WKIM_OK;
}

/* A masked secret stands for the stored value. */
static bool records_unmask(const json_t *record, json_t *config)
{
    json_t *secrets = json_object_get(record, "secrets");

    for (void *it = json_object_iter(secrets); it; it = json_object_iter_next(secrets, it)) {
        const char *name = json_object_iter_key(it);
        json_t *stored = json_object_get(json_object_get(record, "config"), name);

        if (plugin_json_is_text(json_object_get(config, name), MASK) &&
            (stored ? json_object_set(config, name, stored) : json_object_del(config, name)) != 0)
            return false;
    }
    return true;
}

json_t *plugin_record_configure(json_t *record, wkim_slice text, wkim_error *err)
{
    json_t *config = text.n <= CONFIG_BYTES_MAX
                         ? json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, NULL)
                         : NULL;
    json_t *changed = json_deep_copy(record);
    int rc;

    if (!json_is_object(config))
        rc = wk_fail(err, WKIM_EINVAL, "config must be an object of at most 4 MiB");
    else if (!records_unmask(record, config) || json_object_set(changed, "config", config) != 0)
        rc = wk_fail(err, WKIM_ENOMEM, "out of memory");
    else
        rc = records_check_types(record, config, err);
    json_decref(config);
    if (rc != WKIM_OK)
        json_decref(changed);
    return rc == WKIM_OK ? changed : NULL;
}

json_t *plugin_record_masked(const json_t *record)
{
    json_t *shown = json_deep_copy(record), *config = json_object_get(shown, "config");

    for (void *it = json_object_iter(config); it; it = json_object_iter_next(config, it)) {
        if (json_object_get(json_object_get(record, "secrets"), json_object_iter_key(it)) &&
            json_object_iter_set_new(config, it, json_string(MASK)) != 0) {
            json_decref(shown);
            return NULL;
        }
    }
    (void)json_object_del(shown, "secrets");
    (void)json_object_del(shown, PLUGIN_EXTERNAL);
    return shown;
}
