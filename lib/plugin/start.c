/* /plugin/start: a plugin describes itself and gets its folder and configuration. */
#include "plugin/internal.h"

#include <errno.h>
#include <stdio.h>

#include "base/folder.h"

/* Returns the id of another plugin that is not connected, and whose record names this file. */
static const char *start_find_former(const struct wk_plugins *h, const char *file, const char *no)
{
    for (void *it = json_object_iter(h->records); it; it = json_object_iter_next(h->records, it)) {
        const char *id = json_object_iter_key(it);
        const json_t *name = json_object_get(json_object_iter_value(it), "name");

        if (plugin_json_is_text(name, file) && strcmp(id, no) != 0 && !plugin_find(h, wk_str(id)))
            return id;
    }
    return NULL;
}

/* A file that holds a new plugin no longer installs its former ones.  They keep their settings. */
static bool start_take_over(struct wk_plugins *h, const char *file, const char *no)
{
    const json_t *own = json_object_get(h->records, no);

    /* A record without PLUGIN_EXTERNAL was written by a release that took no file over. */
    if (json_object_get(own, PLUGIN_EXTERNAL) &&
        plugin_json_is_text(json_object_get(own, "name"), file))
        return true;
    for (const char *former; (former = start_find_former(h, file, no));) {
        json_t *record = json_deep_copy(json_object_get(h->records, former));

        if (json_object_set_new(record, "name", json_string("")) != 0) {
            json_decref(record);
            errno = ENOMEM;
            return false;
        }
        if (!plugin_records_put(h, former, record))
            return false;
    }
    return true;
}

/* Returns why the plugin cannot start, or NULL.  `file` is NULL if the server did not start it. */
static const char *start_store(struct wk_plugins *h, const Pdk__PluginInfo *info, const char *no,
                               const char *sandbox, const char *file)
{
    if (!info->no.len)
        return "plugin no is empty";
    if (!plugin_name_is_valid(plugin_slice(info->no)))
        return "plugin no must be a folder name of at most 255 bytes, without / and ..";
    if (!h->records)
        return "plugins/.state/plugins.json is unreadable";
    if (!sandbox || !wk_folder_make(sandbox))
        return "cannot create the plugin's folder in plugins/plugindata";
    if (file && !start_take_over(h, file, no))
        return strerror(errno);
    json_t *record = plugin_record_new(info, json_object_get(h->records, no), !file);
    if (!record)
        return "the plugin's description is not valid UTF-8";
    return plugin_records_put(h, no, record) ? NULL : strerror(errno);
}

void plugin_call_start(struct plugin_request *r)
{
    struct wk_plugins *h = r->host;
    Pdk__PluginInfo *info = r->in;
    Pdk__StartupResp answer = PDK__STARTUP_RESP__INIT;
    struct wk_buf config = WK_BUF_INIT;
    const char *file = plugin_file_of(r->conn);
    char no[WK_PLUGIN_NO_BYTES_MAX + 1];

    (void)snprintf(no, sizeof(no), "%.*s", (int)info->no.len, plugin_slice(info->no).p);
    if (file) /* a wrapper script has another name than the program it runs */
        info->name = plugin_bytes(wk_str(file));
    char *sandbox = wk_format("%s/%s", h->sandbox, no);
    const char *cause = start_store(h, info, no, sandbox, file);
    const json_t *stored = json_object_get(json_object_get(h->records, no), "config");
    if (stored)
        plugin_json_dump(&config, stored);
    if (config.oom)
        cause = "out of memory";
    if (cause) {
        plugin_warn(h, "plugin_refused", no, wk_str(cause));
        plugin_request_fail(r, cause);
    } else {
        plugin_register(r->conn, info);
        plugin_filters_update(h);
        answer.node_id = h->node_id;
        answer.success = true;
        answer.sandbox_dir = plugin_bytes(wk_str(sandbox));
        answer.config = plugin_bytes(wk_buf_slice(&config));
        plugin_request_finish(r, &answer.base);
    }
    wk_buf_fini(&config);
    wk_free(sandbox);
}
