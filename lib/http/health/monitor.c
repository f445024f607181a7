#include "http/health/monitor.h"

#include <sys/resource.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "base/mem.h"
#include "http/metrics/history.h"
#include "http/manager/operator.h"
#include "node/node.h"

#define TICK_S 2

json_t *wk_monitor_report(struct wk_monitor *m, const struct wk_status *s, uint64_t age_ms)
{
    struct wk_http *h = m->http;
    const char *unready = wk_node_unready(h->node);
    json_t *named = json_object(), *problems = json_array();
    const json_int_t days_left =
        (json_int_t)(wk_cluster_disk_seconds_left(h->node->cluster) / 86400);
    json_int_t free_percent = 100;
    struct rlimit files = { 0 };
    double values[WK_VALUES];
    struct statvfs disk;

    wk_history_now(h->history, age_ms, values);
    for (int k = 0; k < WK_VALUES; k++)
        json_object_set_new(named, wk_values[k].name, json_real(values[k]));
    if (statvfs(h->ops->data_dir, &disk) == 0 && disk.f_blocks)
        free_percent = (json_int_t)(disk.f_bavail * 100 / disk.f_blocks);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    json_t *report =
        json_pack("{s:b, s:s*, s:I, s:I, s:I, s:o}", "ready", !unready, "reason", unready,
                  "uptime_ms", (json_int_t)(wk_wall_ms() - h->start_ms), "disk_free_percent",
                  free_percent, "max_files", (json_int_t)files.rlim_cur, "values", named);

    pthread_mutex_lock(&m->lock);
    wk_check_node(m, s, report, problems);
    wk_problem_track(problems, &m->own, wk_clock_wall_ms(m->http->node->clock));
    pthread_mutex_unlock(&m->lock);
    json_object_set_new(report, "problems", problems);
    json_object_set_new(report, "verification", wk_report_verification(h->node));
    json_object_set_new(report, "disk_days_left", json_integer(days_left));
    return report;
}

json_t *wk_monitor_cluster(struct wk_monitor *m, const struct wk_status *s)
{
    json_t *problems = json_array();

    wk_check_cluster(m->http->node, s, problems);
    pthread_mutex_lock(&m->lock);
    wk_problem_track(problems, &m->shared, wk_clock_wall_ms(m->http->node->clock));
    pthread_mutex_unlock(&m->lock);
    return problems;
}

static void monitor_tick(evutil_socket_t fd, short what, void *arg)
{
    struct wk_monitor *m = arg;
    struct wk_status *s;

    (void)fd;
    (void)what;
    if (wk_node_status(m->http->node, &s) != WKIM_OK)
        return;
    json_decref(wk_monitor_report(m, s, WK_MONITOR_SAMPLE_AGE_MS));
    json_decref(wk_monitor_cluster(m, s));
    m->gather(m, s);
    wk_status_free(s);
}

void wk_monitor_reloaded(struct wk_monitor *m, bool listeners, bool outgoing)
{
    pthread_mutex_lock(&m->lock);
    wk_certificates_read(&m->certificates, listeners, outgoing);
    pthread_mutex_unlock(&m->lock);
}

struct wk_monitor *wk_monitor_new(struct wk_http *h, const wkim_config *cfg,
                                  wk_monitor_task *gather)
{
    static const struct timeval every = { TICK_S, 0 };
    struct wk_monitor *m = wk_calloc(1, sizeof(*m));

    if (!m)
        return NULL;
    m->http = h;
    m->gather = gather;
    pthread_mutex_init(&m->lock, NULL);
    m->timer = event_new(h->threads[0].base, -1, EV_PERSIST, monitor_tick, m);
    if (m->timer && event_add(m->timer, &every) == 0 &&
        wk_certificates_init(&m->certificates, cfg, h->node->links) &&
        wk_public_address_start(&m->public_address, cfg, h->host.tls))
        return m;
    wk_monitor_free(m);
    return NULL;
}

void wk_monitor_free(struct wk_monitor *m)
{
    if (!m)
        return;
    if (m->timer)
        event_free(m->timer);
    wk_public_address_stop(m->public_address);
    json_decref(m->own);
    json_decref(m->shared);
    json_decref(m->collected);
    json_decref(m->answers);
    wk_certificates_fini(&m->certificates);
    pthread_mutex_destroy(&m->lock);
    wk_free(m);
}
