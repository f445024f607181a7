#include "http/manager/operator.h"

#include "base/folder.h"
#include "base/mem.h"
#include "http/health/monitor.h"
#include "http/manager/audit.h"
#include "http/manager/relay.h"
#include "http/metrics/copies.h"

static void operator_on_end(struct wk_req *r, int status, const struct wk_jsonbuf *body)
{
    if (r->actor && body)
        wk_audit_end(r, status);
    if (r->relayed)
        wk_relayed_answer(r, status, body);
}

static const struct wk_http_middleware middleware = { wk_audit_begin, wk_relay_by_query,
                                                      operator_on_end };

int wk_operator_start(struct wk_http *h, const wkim_config *cfg)
{
    struct wk_operator *o = h->ops = wk_calloc(1, sizeof(*o));
    wkim_node_stats stats = { .size = sizeof(stats) };

    if (!o)
        return WKIM_ENOMEM;
    pthread_mutex_init(&o->settings_lock, NULL);
    (void)wkim_node_stats_get(h->node, &stats);
    o->node_id = stats.node_id;
    for (int side = 0; side < WK_HTTP_SIDES; side++)
        o->listeners[side] =
            (struct wk_http_listener){ .thread = h->threads, .side = (enum wk_http_side)side };
    o->data_dir = wk_folder_absolute(wkim_config_get(cfg, "dataDir"));
    o->prometheus_url = wk_strdup(wkim_config_get(cfg, "trace.prometheusApiUrl"));
    o->settings = json_object();
    o->monitor = wk_monitor_new(h, cfg, wk_monitor_gather);
    o->copies = wk_copies_new(h, (uint16_t)o->node_id, wkim_config_get(cfg, "rootDir"));
    if (!o->data_dir || !o->prometheus_url || !o->settings || !o->monitor || !o->copies)
        return WKIM_ENOMEM;
    h->middleware = &middleware;
    wk_node_relay_serve(h->node, WK_RELAY_HTTP, wk_relayed_arrive, h);
    wk_node_relay_serve(h->node, WK_RELAY_VERDICT, wk_relayed_verdict, h);
    return wk_operator_settings_update(h, cfg, NULL);
}

void wk_operator_stop(struct wk_http *h)
{
    if (h->ops)
        h->ops->stopping = true;
}

void wk_operator_free(struct wk_http *h)
{
    struct wk_operator *o = h->ops;

    if (!o)
        return;
    wk_node_relay_serve(h->node, WK_RELAY_HTTP, NULL, NULL);
    wk_node_relay_serve(h->node, WK_RELAY_VERDICT, NULL, NULL);
    wk_copies_free(o->copies);
    wk_monitor_free(o->monitor);
    wkim_queue_free(o->backup.queue);
    json_decref(o->settings);
    pthread_mutex_destroy(&o->settings_lock);
    wk_free(o->data_dir);
    wk_free(o->prometheus_url);
    wk_free(o);
    h->ops = NULL;
}
