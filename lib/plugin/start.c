/* /plugin/start: a plugin describes itself and gets its folder and configuration. */
#include "plugin/internal.h"

#include <errno.h>
#include <stdio.h>

#include "base/folder.h"

/* Returns why the plugin cannot start, or NULL. */
static const char *start_store(struct wk_plugins *h, const Pdk__PluginInfo *info, const char *no,
                               const char *sandbox)
{
    if (!info->no.len)
        return "plugin no is empty";
    if (!plugin_name_is_valid(plugin_slice(info->no)))
        return "plugin no must be a folder name of at most 255 bytes, without / and ..";
    if (!h->records)
        return "plugins/.state/plugins.json is unreadable";
    if (!sandbox || !wk_folder_make(sandbox))
        return "cannot create the plugin's folder in plugins/plugindata";
    json_t *record = plugin_record_new(info, json_object_get(h->records, no));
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
    const char *cause = start_store(h, info, no, sandbox);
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
        answer.node_id = h->node_id;
        answer.success = true;
        answer.sandbox_dir = plugin_bytes(wk_str(sandbox));
        answer.config = plugin_bytes(wk_buf_slice(&config));
        plugin_request_finish(r, &answer.base);
    }
    wk_buf_fini(&config);
    wk_free(sandbox);
}
