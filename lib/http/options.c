#include "http/server.h"

#include "base/cores.h"
#include "base/mem.h"
#include "config/load/show.h"
#include "http/jsonbuf.h"
#include "http/text.h"
#include "quota/quota.h"
#include "quota/shares.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

static const char *options_text_of(const wkim_config *cfg, const char *key)
{
    const char *v = wkim_config_get(cfg, key);

    return v ? v : "";
}

/* The value of a number, or `otherwise` when it is not set or the library does not know the key. */
static int64_t options_number_of(const wkim_config *cfg, const char *key, int64_t otherwise)
{
    int64_t v = wkim_config_get(cfg, key) ? wkim_config_int(cfg, key) : 0;

    return v > 0 ? v : otherwise;
}

static int options_is_on(const wkim_config *cfg, const char *key)
{
    return options_number_of(cfg, key, 0) != 0;
}

static void options_read_texts(struct wk_http_options *o, const wkim_config *cfg)
{
    o->api_addr = wk_strdup(wkim_config_int(cfg, "httpOn") ? options_text_of(cfg, "httpAddr") : "");
    o->manager_addr = wk_strdup(o->manager_on ? options_text_of(cfg, "manager.addr") : "");
    o->demo_addr =
        wk_strdup(options_is_on(cfg, "demo.on") ? options_text_of(cfg, "demo.addr") : "");
    o->manager_uid = wk_strdup(options_text_of(cfg, "managerUID"));
    o->mode = wk_strdup(options_text_of(cfg, "mode"));
    o->backup_dir = wk_strdup(options_text_of(cfg, "backup.dir"));
}

/* [{"key","type","value","set","effect"}, ...], with a NUL behind it; NULL without memory. */
static char *options_config_json(const wkim_config *cfg)
{
    const char *key, *type;
    struct wk_jsonbuf b;
    int effect;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"keys\":[");
    for (size_t i = 0; wkim_config_key(i, &key, &type, NULL, NULL, &effect); i++) {
        char *value = wk_config_shown(cfg, key, type);

        b.failed |= !value;
        wk_jsonbuf_lit(&b, i ? ",{\"key\":" : "{\"key\":");
        wk_jsonbuf_cstr(&b, key);
        wk_jsonbuf_lit(&b, ",\"type\":");
        wk_jsonbuf_cstr(&b, type);
        wk_jsonbuf_lit(&b, ",\"value\":");
        wk_jsonbuf_cstr(&b, value ? value : "");
        wk_jsonbuf_lit(&b, wkim_config_is_set(cfg, key) ? ",\"set\":1" : ",\"set\":0");
        wk_jsonbuf_lit(&b, effect ? ",\"effect\":1}" : ",\"effect\":0}");
        wk_free(value);
    }
    wk_jsonbuf_lit(&b, "]}");
    wk_jsonbuf_raw(&b, "", 1);
    if (!b.failed)
        return b.p;
    wk_jsonbuf_fini(&b);
    return NULL;
}

/* The threads divide the limits, and more cores must not leave each of them too little.  Without
 * limits.maxHttpMemory, their requests together may take the node's share for HTTP. */
static void options_read_threads(struct wk_http_options *o, const wkim_config *cfg)
{
    const bool fixed_memory = wkim_config_is_set(cfg, "limits.maxHttpMemory");
    const int64_t default_memory = 160 << 20, least_connections = 1000;
    const uint64_t share = wk_shares_of(wk_host_limits()).bytes[WK_FOR_HTTP_READS];
    const int64_t memory = fixed_memory ? o->memory_max : (int64_t)share;
    int64_t threads = wk_thread_counts(wk_host_limits()).http;

    while (threads > 1 &&
           (o->conns_max / threads < least_connections || memory / threads < default_memory))
        threads--;
    threads = options_number_of(cfg, "limits.httpThreads", threads);
    o->threads = threads > WK_HTTP_THREADS_MAX ? WK_HTTP_THREADS_MAX : (int)threads;
    if (!fixed_memory)
        o->memory_max = (int64_t)wk_quota_clamp((uint64_t)(o->memory_max * o->threads), share);
}

/* Half of the memory is for connections that wait for their client, in equal parts for the threads;
 * the other half is for requests under way.  The largest body must fit, and parsing it takes up to
 * six times its size.  A small node cannot keep that much free, so by default it takes such bodies
 * one at a time.  Reads need no minimum, because an idle node gives any response. */
static void options_read_memory(struct wk_http_options *o, const wkim_config *cfg)
{
    const struct wk_shares shares = wk_shares_of(wk_host_limits());
    const int64_t least = o->body_max * (o->threads > 4 ? 4 * o->threads : 16);
    const bool is_chosen = wkim_config_is_set(cfg, "limits.maxHttpMemory") ||
                           wkim_config_is_set(cfg, "limits.maxHttpBody") || o->threads > 1;

    o->reads_max = o->memory_max;
    o->alone_max = o->memory_max < least ? least : o->memory_max;
    o->memory_max = o->alone_max;
    o->bodies_max = o->alone_max / 2;
    if (is_chosen)
        return;
    o->memory_max =
        (int64_t)wk_quota_clamp((uint64_t)o->memory_max, 2 * shares.bytes[WK_FOR_HTTP_PARSED]);
    o->bodies_max =
        (int64_t)wk_quota_clamp((uint64_t)o->bodies_max, shares.bytes[WK_FOR_HTTP_BODIES]);
}

static void options_read_bounds(struct wk_http_options *o, const wkim_config *cfg)
{
    struct rlimit files;

    if (getrlimit(RLIMIT_NOFILE, &files) != 0)
        files.rlim_cur = 1024;
    if (files.rlim_cur / 4 < (rlim_t)o->conns_max)
        o->conns_max = (int64_t)(files.rlim_cur / 4);
    /* The highest descriptors are left to storage. */
    o->files_below = files.rlim_cur - (files.rlim_cur / 8 < 512 ? files.rlim_cur / 8 : 512);
    o->request_s =
        (uint32_t)((options_number_of(cfg, "limits.httpRequestTimeout", 10000) + 999) / 1000);
}

int wk_http_options_read(struct wk_http_options *o, const wkim_config *cfg, wkim_error *err)
{
    struct wk_quota quotas[WK_CLASSES];
    const struct wk_quota *q = &quotas[WK_CLASS_BACKEND];

    wk_quota_configure(quotas, cfg);
    *o = (struct wk_http_options){.body_max = q->payload_bytes,
                                  .requests_max = (int64_t)q->requests,
                                  .memory_max = (int64_t)q->memory_bytes,
                                  .conns_max = (int64_t)q->connections};
    o->manager_on = options_is_on(cfg, "manager.on");
    options_read_texts(o, cfg);
    options_read_threads(o, cfg);
    options_read_memory(o, cfg);
    options_read_bounds(o, cfg);
    for (enum wk_compat i = 0; i < WK_COMPAT_SWITCHES; i++)
        o->compat[i] = wk_compat(cfg, i);
    for (enum wk_preset i = 0; i < WK_PRESETS; i++)
        o->preset[i] = wk_preset(cfg, i);
    o->send_async = options_is_on(cfg, "api.sendAsync");
    o->metrics_on_api = options_is_on(cfg, "api.metrics");
    o->tag_expire_ms = wkim_config_int(cfg, "tag.expire");
    o->shows_mentions = wkim_config_int(cfg, "clientApi.selfService") != 0;
    o->edit_window_ms = wkim_config_int(cfg, "message.editWindow");
    o->revoke_window_ms = wkim_config_int(cfg, "message.revokeWindow");
    o->batch_on = options_is_on(cfg, "api.batch");
    o->debug_on = options_is_on(cfg, "api.debug");
    o->cmd_sync_off = options_is_on(cfg, "disableCMDMessageSync");
    o->cmd_legacy_id = options_is_on(cfg, "cmd.legacyChannelId");
    o->trace_on = options_is_on(cfg, "logger.traceOn");
    o->loki_on = *options_text_of(cfg, "logger.loki.url") != 0;
    o->prometheus_on = *options_text_of(cfg, "trace.prometheusApiUrl") != 0;
    o->stress_on = options_is_on(cfg, "stress");
    o->robot_on = options_is_on(cfg, "demo.robot");
    o->is_open = options_is_on(cfg, "httpOpen");
    o->same_origin = options_is_on(cfg, "httpSameOrigin");
    o->open_sign_in =
        options_is_on(cfg, "demo.openSignIn") && *options_text_of(cfg, "clientApi.addr");
    if (o->debug_on)
        o->config_json = options_config_json(cfg);
    int rc = wk_advertise_read(&o->advertise, cfg);

    if (rc == WKIM_OK && (!o->debug_on || o->config_json) && o->api_addr && o->manager_addr &&
        o->demo_addr && o->manager_uid && o->mode && o->backup_dir)
        return WKIM_OK;
    wk_http_options_fini(o);
    err->code = WKIM_ENOMEM;
    snprintf(err->text, sizeof(err->text), "out of memory for the HTTP options");
    return WKIM_ENOMEM;
}

void wk_http_options_fini(struct wk_http_options *o)
{
    wk_advertise_fini(&o->advertise);
    wk_free(o->config_json);
    wk_free(o->api_addr);
    wk_free(o->manager_addr);
    wk_free(o->demo_addr);
    wk_free(o->token);
    wk_free(o->manager_uid);
    wk_free(o->mode);
    wk_free(o->backup_dir);
    *o = (struct wk_http_options){0};
}
