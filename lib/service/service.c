#include "service/service.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/sized.h"
#include "base/thread.h"
#include "config/config.h"
#include "config/data_folder.h"
#include "fulltext/fulltext.h"
#include "http/http.h"
#include "http/manager/logs.h"
#include "http/standby.h"
#include "net/net.h"
#include "node/cluster.h"
#include "node/node.h"
#include "node/health/ready.h"
#include "node/service/start.h"
#include "outbound/before_send.h"
#include "outbound/out.h"
#include "outbound/source.h"
#include "outbound/tls.h"
#include "plugin/plugin.h"
#include "registry/registry.h"
#include "service/jwks.h"

#define STOP_MS 10000 /* for the node to flush and hand over its leadership */
#define POLL_MS 100   /* how often a waiting start checks its deadlines */

_Static_assert(WKIM_SERVICE_RESERVED_FILES == WK_FILES_RESERVED, "the public header names it");

/* Replaces the folder of a page with an absolute copy, which is also stored in *owned. */
static int service_own_folder(const char **option, char **owned, const char *page)
{
    *option = *owned = *option ? wk_folder_absolute(*option) : wk_pages_folder(page);
    return *owned ? WKIM_OK : WKIM_ENOMEM;
}

/* Fills in what follows from the host program. */
static int service_complete_config(wkim_service *s)
{
    char clients[24];

    /* With this limit, unauthenticated connections cannot take all descriptors. */
    (void)snprintf(clients, sizeof(clients), "%d", wk_net_client_files());
    (void)wkim_config_set(s->config, "limits.maxConnections", clients, WKIM_SOURCE_DEFAULT, NULL);
    const int rc = service_own_folder(&s->options.demo_dir, &s->demo_dir, "chatdemo");

    if (rc != WKIM_OK)
        return rc;
    return service_own_folder(&s->options.console_dir, &s->console_dir, "console");
}

int wkim_service_new(wkim_service **out, const wkim_config *cfg,
                     const wkim_service_options *options)
{
    if (!out || !cfg)
        return wk_refuse(WKIM_EINVAL, "out or the configuration is NULL");
    wkim_service *s = wk_calloc(1, sizeof(*s));
    int rc = s ? WKIM_OK : WKIM_ENOMEM;

    (void)wk_error_begin();
    if (s)
        pthread_mutex_init(&s->signin.keyring.lock, NULL);
    if (rc == WKIM_OK && options)
        rc = WK_SIZED_IN(&s->options, options, "wkim_service_options");
    if (rc == WKIM_OK) /* before anything is written where a disk should be mounted */
        rc = wk_data_folder_check(cfg, wkim_config_get(cfg, "dataDir"), wk_error_last());
    if (rc == WKIM_OK)
        rc = wk_config_clone(&s->config, cfg);
    if (rc == WKIM_OK)
        rc = service_complete_config(s);
    if (rc == WKIM_OK)
        wk_node_make_room(wkim_config_get(s->config, "dataDir"));
    else
        wkim_service_free(s);
    *out = rc == WKIM_OK ? s : NULL;
    return (int)wk_error_end(rc);
}

/* They open when the node can serve. */
static int service_bind_listeners(wkim_service *s)
{
    static const struct {
        const char *key, *scheme;
    } rows[] = {
        { "addr", "" }, { "tlsAddr", "tls://" }, { "wsAddr", "ws://" }, { "wssAddr", "wss://" }
    };
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < sizeof(rows) / sizeof(rows[0]); i++) {
        const wkim_listen_options opt = { .size = sizeof(opt), .name = rows[i].key, .deferred = 1 };
        const char *value = wkim_config_get(s->config, rows[i].key);
        char address[300];

        (void)snprintf(address, sizeof(address), "%s%s", strstr(value, "://") ? "" : rows[i].scheme,
                       value);
        if (*value)
            rc = wkim_node_listen(s->node, address, &opt, NULL);
    }
    return rc;
}

static int service_make_folder(const wkim_service *s, const char *key)
{
    const char *path = wkim_config_get(s->config, key);

    if (wk_folder_make(path))
        return WKIM_OK;
    return wk_refuse(WKIM_EIO, "%s: cannot create \"%.150s\": %s", key, path, strerror(errno));
}

static int service_prepare_node(wkim_service *s)
{
    int rc = wkim_node_new(&s->node, s->config);

    if (rc != WKIM_OK)
        return rc;
    s->node->in_service = true;
    s->log = &s->node->log;
    (void)wk_error_begin();
    if (s->options.prepare && (rc = s->options.prepare(s->options.user, s->node)) != WKIM_OK) {
        const wkim_error cause = *wkim_last_error();

        /* WKIM_EAGAIN would tell the caller to keep waiting. */
        return wk_refuse(rc < 0 && rc != WKIM_EAGAIN ? rc : WKIM_EINVAL, "prepare failed: %s",
                         cause.code == rc ? cause.text : wkim_strerror(rc));
    }
    s->log_ring = wk_log_ring_attach(&s->node->log);
    if (!s->log_ring)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    if (service_make_folder(s, "rootDir") != WKIM_OK ||
        service_make_folder(s, "dataDir") != WKIM_OK)
        return WKIM_EIO;
    wk_banner_files(s);
    return WKIM_OK;
}

static int service_load_client_keys(wkim_service *s)
{
    struct im_verifier *verifier;
    const int rc = wk_jwt_clients_load(&verifier, s->config);

    return rc == WKIM_OK ? wk_jwks_install(s, verifier, s->config) : rc;
}

/* A conversion of tables takes long, so probes are answered from its beginning. */
static bool service_conversion_goes_on(void *user)
{
    wkim_service *s = user;

    wk_standby_open_now(s->standby);
    return !s->options.cancel || !s->options.cancel(s->options.user);
}

/* The steps of a start that grow with the data.  The HTTP ports are on standby meanwhile. */
static int service_open_data(wkim_service *s)
{
    const struct wk_start_watch watch = { service_conversion_goes_on, s };

    s->standby = wk_standby_start(s->config);
    int rc = wk_node_start_watched(s->node, &watch);
    if (rc == WKIM_OK)
        rc = wk_out_letters_open(s->webhooks, wk_error_last());
    if (rc == WKIM_OK)
        rc = wk_registry_start(s->registries);
    if (rc == WKIM_OK)
        rc = wk_fulltext_new(&s->fulltext, s->node, s->config, s->log);
    wk_standby_stop(s->standby);
    s->standby = NULL;
    return rc;
}

static int service_open(wkim_service *s)
{
    wkim_error *err = wk_error_last();

    s->started_ms = wk_now_ms();
    s->reported_s = 0;
    wk_node_set_phase(s->node, WK_NODE_PREPARING);
    int rc = service_bind_listeners(s);
    if (rc == WKIM_OK)
        rc = wk_service_token_load(s, s->config);
    if (rc == WKIM_OK)
        rc = wk_out_tls_new(&s->tls, s->config, s->log);
    if (rc == WKIM_OK)
        rc = service_load_client_keys(s);
    if (rc == WKIM_OK)
        rc = wk_out_start(&s->webhooks, s->node, s->config, s->log, s->tls, err);
    if (rc == WKIM_OK)
        rc = wk_before_send_start(&s->before_send, s->node, s->config, s->log, s->tls, err);
    if (rc == WKIM_OK)
        rc = wk_out_source_start(&s->source, s->node, s->config, s->tls, err);
    if (rc == WKIM_OK)
        rc = wk_registry_new(&s->registries, s->node, s->config, s->log, s->tls);
    if (rc == WKIM_OK)
        rc = wk_plugins_new(&s->plugins, s->node, s->config, s->tls);
    if (rc == WKIM_OK)
        rc = service_open_data(s);
    wk_scrub_set_last_step(s->node, wk_fulltext_scrub, s->fulltext);
    const struct wk_http_host host = {
        s->log,     s->webhooks, s->options, &s->signin.keyring, s->log_ring,
        s->plugins, s->fulltext, s->tls,     s->token.own.text
    };
    if (rc == WKIM_OK)
        rc = wk_http_start(&s->http, s->node, s->config, &host, err);
    if (rc == WKIM_OK && s->reloaded)
        rc = wk_reload_apply(s, s->reloaded);
    return rc;
}

static void service_close_ports(wkim_service *s)
{
    if (s->serving)
        wk_node_set_phase(s->node, WK_NODE_CLOSING);
    wkim_node_listen_close(s->node);
    wk_signin_stop(s);
    wk_http_stop(s->http);
    s->http = NULL;
}

/* Client connections end last, when none of their requests is under way any more. */
static int service_close(wkim_service *s, int timeout_ms)
{
    if (!s->node)
        return WKIM_OK;
    service_close_ports(s);
    wk_scrub_stop(s->node);
    wk_fulltext_free(s->fulltext);
    s->fulltext = NULL;
    wk_registry_stop(s->registries);
    wk_out_letters_close(s->webhooks);
    wk_plugins_close(s->plugins);
    const int rc = wkim_node_stop(s->node, timeout_ms);
    wk_jwks_stop(s);
    wk_plugins_free(s->plugins);
    wk_out_stop(s->webhooks);
    wk_before_send_stop(s->before_send);
    wk_out_source_stop(s->source);
    s->plugins = NULL;
    s->webhooks = NULL;
    s->before_send = NULL;
    s->source = NULL;
    return rc;
}

static void service_free_node(wkim_service *s)
{
    if (s->node && s->options.release)
        s->options.release(s->options.user, s->node);
    wkim_node_free(s->node);
    wk_registry_free(s->registries);
    s->registries = NULL;
    wk_out_tls_free(s->tls);
    s->tls = NULL;
    wk_log_ring_free(s->log_ring);
    s->log_ring = NULL;
    s->node = NULL;
    s->log = NULL;
}

static int service_refuse_with_waits(wkim_service *s, int code, const char *prefix)
{
    char text[sizeof(s->ended.text)];

    wk_node_describe_waits(s->node, text, sizeof(text) - strlen(prefix));
    return wk_refuse(code, "%s%s", prefix, *text ? text : "the slots are starting");
}

/* Logs what the node waits for: after 1, 5 and 15 seconds, then every minute.  A healthy
 * cluster takes a few seconds, so the first line is no warning. */
static void service_log_waiting(wkim_service *s)
{
    const uint64_t waited = (wk_now_ms() - s->started_ms) / 1000, last = s->reported_s;
    const uint64_t next = last < 1 ? 1 : last < 5 ? 5 : last < 15 ? 15 : last + 60;
    char text[500], quoted[700];
    uint32_t total = 0;

    if (waited < next)
        return;
    s->reported_s = next;
    const uint32_t ready = wkim_node_slots_ready(s->node, &total);
    wk_node_describe_waits(s->node, text, sizeof(text));
    wk_service_logf(s->log, waited < 5 ? WKIM_LOG_INFO : WKIM_LOG_WARN, "not_ready",
                    "seconds=%llu slots=%u/%u text=%s", (unsigned long long)waited, ready, total,
                    wk_log_quote(quoted, sizeof(quoted), text, strlen(text)));
}

/* The node has joined a cluster that gave it an id or has another number of slots. */
static int service_restart(wkim_service *s)
{
    wk_service_logf(s->log, WKIM_LOG_INFO, "starts_again",
                    "text=\"with its id, or the number of slots of its cluster\"");
    (void)service_close(s, STOP_MS);
    service_free_node(s);
    const int rc = service_prepare_node(s);
    return rc == WKIM_OK ? service_open(s) : rc;
}

/* One step towards serving.  An error is final. */
static int service_advance(wkim_service *s, int wait_ms)
{
    const uint64_t limit_ms = (uint64_t)wkim_config_int(s->config, "cluster.startTimeout");
    int rc = wkim_node_wait_ready(s->node, wait_ms);

    if (rc == WKIM_EAGAIN)
        return service_restart(s);
    if (rc == WKIM_EDENIED)
        return service_refuse_with_waits(s, rc, "");
    if (rc == WKIM_ETIMEOUT && wk_node_reaches_enough(s->node))
        rc = WKIM_OK;
    if (rc == WKIM_ETIMEOUT) {
        if (limit_ms && wk_now_ms() - s->started_ms >= limit_ms)
            return service_refuse_with_waits(s, rc, "cluster.startTimeout: ");
        service_log_waiting(s);
        return WKIM_OK;
    }
    if (rc == WKIM_OK)
        rc = wk_plugins_start(s->plugins, wait_ms);
    if (rc == WKIM_EAGAIN)
        return WKIM_OK;
    if (rc == WKIM_OK)
        rc = wk_signin_start(s);
    if (rc == WKIM_OK)
        rc = wk_service_token_settle(s);
    if (rc == WKIM_OK)
        rc = wk_fulltext_start(s->fulltext);
    if (rc == WKIM_OK)
        rc = wkim_node_listen_open(s->node);
    if (rc != WKIM_OK)
        return rc;
    s->serving = true;
    wk_ports_release(s);
    wk_node_set_phase(s->node, WK_NODE_OPEN);
    wk_banner_ready(s);
    return WKIM_OK;
}

static int service_begin(wkim_service *s)
{
    wk_signin_prepare(s);
    const int rc = wk_ports_choose(s);

    return rc == WKIM_OK ? service_prepare_node(s) : rc;
}

int wkim_service_start(wkim_service *s, int timeout_ms)
{
    const uint64_t deadline = timeout_ms < 0 ? UINT64_MAX : wk_now_ms() + (uint64_t)timeout_ms;

    if (!s)
        return wk_refuse(WKIM_EINVAL, "the service is NULL");
    if (s->ended.code != WKIM_OK)
        return wk_refuse(s->ended.code, "%s", s->ended.text);
    int rc = s->node ? WKIM_OK : service_begin(s);
    if (rc == WKIM_OK && !s->http && !s->serving) {
        /* The lock comes first, because the process that holds it also holds the ports. */
        if ((rc = wkim_node_wait_lock(s->node, timeout_ms)) == WKIM_EAGAIN)
            return rc;
        if (rc == WKIM_OK)
            rc = service_open(s);
    }
    while (rc == WKIM_OK && !s->serving) {
        const uint64_t now = wk_now_ms(), left = deadline > now ? deadline - now : 0;

        rc = service_advance(s, left < POLL_MS ? (int)left : POLL_MS);
        if (rc == WKIM_OK && !s->serving && left == 0)
            return service_refuse_with_waits(s, WKIM_EAGAIN, "not ready yet: ");
    }
    if (rc == WKIM_OK)
        return WKIM_OK;
    rc = wk_threads_explain(rc);
    (void)wk_fail(&s->ended, rc, "%s", wkim_last_error()->text);
    (void)service_close(s, STOP_MS);
    return wk_refuse(rc, "%s", s->ended.text);
}

wkim_node *wkim_service_node(const wkim_service *s)
{
    return s ? s->node : NULL;
}

/* A forked child has none of the threads, and must not wake those of its parent. */
static bool service_is_inherited(const wkim_service *s)
{
    return s->node && s->node->owner && s->node->owner != getpid();
}

int wkim_service_search(wkim_service *s, int scope, const char *request, char **out)
{
    if (!s || !request || !out)
        return wk_refuse(WKIM_EINVAL, "the service, the request or out is NULL");
    *out = NULL;
    if (!s->serving || s->ended.code != WKIM_OK || service_is_inherited(s))
        return wk_refuse(WKIM_ESTOPPED, "the service is not running");
    return wk_fulltext_search(s->fulltext, scope, wk_str(request), (struct wk_fulltext_limits){ 0 },
                              out);
}

wkim_ssize wkim_service_prepare_stop(wkim_service *s, int timeout_ms)
{
    if (!s || !s->serving || s->ended.code != WKIM_OK || service_is_inherited(s))
        return 0;
    service_close_ports(s);
    return wkim_node_prepare_stop(s->node, timeout_ms);
}

int wkim_service_stop(wkim_service *s, int timeout_ms)
{
    if (!s)
        return wk_refuse(WKIM_EINVAL, "the service is NULL");
    if (s->ended.code != WKIM_OK || service_is_inherited(s))
        return WKIM_OK;
    (void)wk_fail(&s->ended, WKIM_ESTOPPED, "the service was stopped: free it and make a new one");
    return service_close(s, timeout_ms);
}

void wkim_service_free(wkim_service *s)
{
    if (!s || service_is_inherited(s))
        return;
    (void)wkim_service_stop(s, STOP_MS);
    service_free_node(s);
    wk_ports_release(s);
    wk_free(s->ports);
    wkim_config_free(s->given);
    wkim_config_free(s->reloaded);
    wkim_config_free(s->config);
    wk_buf_fini(&s->signin.keyring.sign_outs);
    pthread_mutex_destroy(&s->signin.keyring.lock);
    wk_free(s->demo_dir);
    wk_free(s->console_dir);
    wk_free(s);
}
