/* Which filters a message must pass, and whether they are there.
 *
 * A filter is a plugin with a Send hook.  One that has crashed cannot say so, but its record does,
 * also after a restart of the node.  A recorded filter is expected until the operator uninstalls
 * it, removes its file or lists it in plugin.failOpen.  The plugins of plugin.required always are.
 *
 * While an expected filter is not connected, send.c refuses messages, and the verdict says why. */
#include "plugin/internal.h"

#include <stdio.h>

#include "node/send/stages.h"

#define FAILURE_SHOWN_MS 60000 /* unless the filter answers again */

static bool filters_lists(const struct wk_plugins *h, const char *key, const char *no)
{
    const char *item;

    for (size_t i = 0; i < wkim_config_list(h->config, key, i, &item); i++)
        if (strcmp(item, no) == 0)
            return true;
    return false;
}

bool plugin_fails_open(const struct wk_plugins *h, const char *no)
{
    return filters_lists(h, "plugin.failOpen", no);
}

static bool filters_has_send_hook(const json_t *record)
{
    const json_t *methods = json_object_get(record, "methods");

    for (size_t i = 0; i < json_array_size(methods); i++)
        if (plugin_json_is_text(json_array_get(methods, i), "Send"))
            return true;
    return false;
}

static bool filters_is_expected(const struct wk_plugins *h, const char *no, const json_t *record)
{
    const bool is_installed =
        json_is_true(json_object_get(record, PLUGIN_EXTERNAL)) ||
        plugin_file_is_installed(h, json_string_value(json_object_get(record, "name")));

    return is_installed && filters_has_send_hook(record) && !plugin_fails_open(h, no);
}

static bool filters_is_connected(const struct wk_plugins *h, const char *no)
{
    const struct plugin_conn *c = plugin_find(h, wk_str(no));

    return c && c->hooks & PLUGIN_SEND;
}

static struct wk_filter_state filters_state(enum wk_filter_trouble trouble, const char *no)
{
    struct wk_filter_state state = { .trouble = trouble };

    (void)snprintf(state.no, sizeof(state.no), "%s", no);
    return state;
}

static struct wk_filter_state filters_find_absent(const struct wk_plugins *h)
{
    const char *no;

    if (!h->records) /* No plugin can start, and any of them may be a filter. */
        return filters_state(WK_FILTERS_UNKNOWN, "");
    for (size_t i = 0; i < wkim_config_list(h->config, "plugin.required", i, &no); i++)
        if (!filters_is_connected(h, no))
            return filters_state(WK_FILTER_REQUIRED, no);
    for (void *it = json_object_iter(h->records); it; it = json_object_iter_next(h->records, it)) {
        no = json_object_iter_key(it);
        if (filters_is_expected(h, no, json_object_iter_value(it)) && !filters_is_connected(h, no))
            return filters_state(WK_FILTER_ABSENT, no);
    }
    return filters_state(WK_FILTERS_WELL, "");
}

static struct wk_filter_state filters_find_failing(const struct wk_plugins *h)
{
    PLUGIN_EACH (it, &h->running) {
        const struct plugin_conn *c = WK_CONTAINER(it, struct plugin_conn, rank);

        if (c->send_failed_ms && wk_now_ms() - c->send_failed_ms < FAILURE_SHOWN_MS)
            return filters_state(WK_FILTER_FAILING, c->no);
    }
    return filters_state(WK_FILTERS_WELL, "");
}

void plugin_filters_update(struct wk_plugins *h)
{
    const struct wk_filter_state absent = filters_find_absent(h);
    const struct wk_filter_state shown = absent.trouble ? absent : filters_find_failing(h);

    if (absent.trouble) {
        h->absences++;
        h->last_absent = absent;
    }
    h->is_absent = absent.trouble != WK_FILTERS_WELL;
    wk_stage_enable(h->node, WK_SEND_STAGE_PLUGINS, h->is_absent || h->hooks & PLUGIN_SEND);
    pthread_mutex_lock(&h->lock);
    h->shown = shown;
    pthread_mutex_unlock(&h->lock);
}

struct wk_filter_state wk_plugins_filters(struct wk_plugins *h)
{
    struct wk_filter_state state = { WK_FILTERS_WELL, "" };

    if (!h)
        return state;
    pthread_mutex_lock(&h->lock);
    if (h->ready) /* Until then the plugins are starting, and the client ports are closed. */
        state = h->shown;
    pthread_mutex_unlock(&h->lock);
    return state;
}

const char *wk_filter_trouble_text(enum wk_filter_trouble trouble)
{
    static const char *const texts[] = {
        [WK_FILTERS_WELL] = "",
        [WK_FILTERS_UNKNOWN] = "the stored settings of the plugins are unreadable",
        [WK_FILTER_REQUIRED] = "it is in plugin.required, but is not connected with a Send hook",
        [WK_FILTER_ABSENT] = "it is installed as a filter, but is not connected",
        [WK_FILTER_FAILING] = "its Send hook fails, or takes longer than plugin.timeout",
    };

    return texts[trouble];
}
