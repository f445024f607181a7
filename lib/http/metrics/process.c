/* What the kernel and the C library know about this process. */
#include "http/metrics/metrics.h"
#include "node/node.h"

#include "base/host.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/descriptors.h"

#define CPU_PERIOD_S 2.0

struct wk_process_view {
    double cpu_s, max_fds, open_fds, resident, start_s, virtual_bytes, virtual_max, heap, tasks;
    double none, bytes_in, bytes_out, cpu_percent, cpu_quota, warnings, refused, requests;
    double connections, memory, evicted, late, stalled, reads_waiting, reads_delayed;
};

static double process_seconds(struct timeval tv)
{
    return (double)tv.tv_sec + (double)tv.tv_usec / 1e6;
}

static double process_limit_of(struct rlimit l)
{
    return l.rlim_cur == RLIM_INFINITY ? -1 : (double)l.rlim_cur;
}

/* Fields of /proc/self/stat behind the name: threads is the 20th of all, start time the 22nd, then
 * virtual bytes and resident pages. */
static void process_read_stat(struct wk_process_view *v)
{
    FILE *f = fopen("/proc/self/stat", "re");
    char text[1024] = "";
    size_t n = f ? fread(text, 1, sizeof(text) - 1, f) : 0;

    if (f)
        (void)fclose(f);
    text[n] = 0;
    char *at = strrchr(text, ')'), *rest = NULL, *word;

    for (int i = 3; at && (word = strtok_r(i == 3 ? at + 1 : NULL, " ", &rest)); i++) {
        if (i == 20)
            v->tasks = strtod(word, NULL);
        else if (i == 23)
            v->virtual_bytes = strtod(word, NULL);
        else if (i == 24)
            v->resident = strtod(word, NULL) * (double)sysconf(_SC_PAGESIZE);
    }
}

static double process_cpu_percent(struct wk_http *h, double cpu_s)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    double now = (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;

    pthread_mutex_lock(&h->cpu.lock);
    if (now - h->cpu.at_s >= CPU_PERIOD_S) {
        h->cpu.percent = 100 * (cpu_s - h->cpu.cpu_s) / (now - h->cpu.at_s) /
                         (double)wk_host_limits().cpus;
        h->cpu.at_s = now;
        h->cpu.cpu_s = cpu_s;
    }
    double out = h->cpu.percent;

    pthread_mutex_unlock(&h->cpu.lock);
    return out;
}

static void process_look(struct wk_process_view *v, struct wk_http *h)
{
    wkim_node_stats s = {.size = sizeof(s)};
    struct rusage u;
    struct rlimit l;

    if (getrusage(RUSAGE_SELF, &u) == 0)
        v->cpu_s = process_seconds(u.ru_utime) + process_seconds(u.ru_stime);
    if (getrlimit(RLIMIT_NOFILE, &l) == 0)
        v->max_fds = process_limit_of(l);
    if (getrlimit(RLIMIT_AS, &l) == 0)
        v->virtual_max = process_limit_of(l);
    v->open_fds = (double)wk_descriptors_open();
    process_read_stat(v);
    v->start_s = (double)h->start_ms / 1e3;
    if (h->host.options.heap_bytes)
        v->heap = (double)h->host.options.heap_bytes(h->host.options.user);
    v->cpu_percent = process_cpu_percent(h, v->cpu_s);
    v->cpu_quota = wk_host_limits().quota;
    if (wkim_node_stats_get(h->node, &s) == WKIM_OK) {
        v->bytes_in = (double)s.in_bytes;
        v->bytes_out = (double)s.out_bytes;
    }
    v->bytes_in += (double)atomic_load_explicit(&h->bytes_in, memory_order_relaxed);
    v->bytes_out += (double)atomic_load_explicit(&h->bytes_out, memory_order_relaxed);
    v->warnings = (double)h->host.options.config_warnings;
    v->refused = (double)atomic_load_explicit(&h->refused, memory_order_relaxed);
    v->requests = (double)atomic_load_explicit(&h->under_way, memory_order_relaxed);
    v->connections = (double)atomic_load_explicit(&h->connections, memory_order_relaxed);
    v->evicted = (double)atomic_load_explicit(&h->evicted, memory_order_relaxed);
    v->late = (double)atomic_load_explicit(&h->late, memory_order_relaxed);
    v->stalled = (double)atomic_load_explicit(&h->stalled, memory_order_relaxed);
    v->reads_delayed = (double)atomic_load_explicit(&h->reads_delayed, memory_order_relaxed);
    v->reads_waiting = (double)atomic_load_explicit(&h->reads_waiting, memory_order_relaxed);
    v->memory = (double)atomic_load_explicit(&h->memory, memory_order_relaxed) +
                (double)wk_holdings_bytes(h);
    for (int i = 0; i < h->opt.threads; i++)
        v->memory +=
            (double)atomic_load_explicit(&h->threads[i].waiting_bytes, memory_order_relaxed);
    v->tasks += v->requests;
}

void wk_metric_head(struct wk_jsonbuf *b, const char *name, const char *type, const char *help)
{
    wk_jsonbuf_lit(b, "# HELP ");
    wk_jsonbuf_lit(b, name);
    wk_jsonbuf_char(b, ' ');
    wk_jsonbuf_lit(b, help);
    wk_jsonbuf_lit(b, "\n# TYPE ");
    wk_jsonbuf_lit(b, name);
    wk_jsonbuf_char(b, ' ');
    wk_jsonbuf_lit(b, type);
    wk_jsonbuf_char(b, '\n');
}

void wk_metric_f64(struct wk_jsonbuf *b, double v)
{
    char text[40];

    if (fabs(v) < 9e15 && v == (double)(int64_t)v)
        (void)snprintf(text, sizeof(text), "%lld\n", (long long)v);
    else
        (void)snprintf(text, sizeof(text), "%.15g\n", v);
    wk_jsonbuf_lit(b, text);
}

void wk_metrics_process(struct wk_jsonbuf *b, struct wk_http *h)
{
    struct wk_process_view v = {0};

    process_look(&v, h);
#define WK_PROCESS_METRIC(type, name, field, help) \
    wk_metric_head(b, name, #type, help);          \
    wk_jsonbuf_lit(b, name " ");                   \
    wk_metric_f64(b, v.field);
#include "http/metrics/metrics.def"
#undef WK_PROCESS_METRIC
    wk_metric_head(b, "wkim_build_info", "gauge", "Always 1.");
    wk_jsonbuf_lit(b, "wkim_build_info{version=\"");
    wk_jsonbuf_lit(b, wkim_version());
    wk_jsonbuf_lit(b, "\",commit=\"" WKIM_COMMIT "\"} 1\n");
}
