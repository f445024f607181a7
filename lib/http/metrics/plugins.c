/* Metrics of the plugin host. */
#include "http/metrics/metrics.h"

#include "plugin/plugin.h"

void wk_metrics_plugins(struct wk_jsonbuf *b, const struct wk_http *h)
{
    static const struct {
        const char *name, *type, *help;
    } rows[WK_PLUGINS_STATS] = {
        [WK_PLUGINS_RUNNING] = { "wkim_plugins_running", "gauge", "Connected plugins." },
        [WK_PLUGINS_RESTARTS] = { "wkim_plugin_restarts_total", "counter",
                                  "Plugin processes that exited or could not start." },
        [WK_PLUGINS_SEND_FAILURES] = { "wkim_plugin_send_failures_total", "counter",
                                       "Send hooks that timed out or failed." },
        [WK_PLUGINS_DROPPED] = { "wkim_plugin_events_dropped_total", "counter",
                                 "PersistAfter and Receive calls dropped from a backlog." },
    };

    for (enum wk_plugins_stat i = 0; i < WK_PLUGINS_STATS; i++) {
        wk_metric_head(b, rows[i].name, rows[i].type, rows[i].help);
        wk_jsonbuf_lit(b, rows[i].name);
        wk_jsonbuf_lit_u64(b, " ", wk_plugins_stat(h->host.plugins, i));
        wk_jsonbuf_char(b, '\n');
    }
}
