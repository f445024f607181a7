#include "server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "log_line.h"
#include "process.h"

#define STOP_MS 10000 /* for the node to flush and hand over */

static uint64_t serve_now_ms(void)
{
    struct timespec ts;

    (void)clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

/* They open when the node can serve. */
static int serve_bind_listeners(struct server *s)
{
    static const struct {
        const char *key, *scheme;
    } rows[] = {{"addr", ""}, {"tlsAddr", "tls://"}, {"wsAddr", "ws://"}, {"wssAddr", "wss://"}};
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < sizeof(rows) / sizeof(rows[0]); i++) {
        const wkim_listen_options opt = {.size = sizeof(opt), .name = rows[i].key, .deferred = 1};
        const char *value = wkim_config_get(s->config, rows[i].key);
        char address[300];

        (void)snprintf(address, sizeof(address), "%s%s", strstr(value, "://") ? "" : rows[i].scheme,
                       value);
        if (*value)
            rc = wkim_node_listen(s->node, address, &opt, NULL);
    }
    return rc;
}

static void serve_say_error(struct server *s, const wkim_error *err)
{
    char text[600];

    fprintf(stderr, "wkim-server: %s\n", err->text);
    if (err->code == WKIM_ECORRUPT)
        fprintf(stderr, "wkim-server: \"wkim-server check-data\" lists what is damaged, "
                        "\"repair-data\" mends it; a member of a cluster is started with an empty "
                        "dataDir instead (TROUBLE.md)\n");
    if (s->log)
        wk_log_file_say(s->log, WKIM_LOG_ERROR, "failed", "code=%s text=%s",
                        wkim_err_name(err->code), wk_log_line_quote(err->text, text, sizeof(text)));
}

/* Logs what the node waits for: after 1, 5 and 15 seconds, then every minute. */
static void serve_say_waiting(struct server *s)
{
    int waited = (int)((serve_now_ms() - s->started_ms) / 1000);
    int next = s->waited_s < 1 ? 1 : s->waited_s < 5 ? 5 : s->waited_s < 15 ? 15 : s->waited_s + 60;
    uint32_t total = 0, ready;
    char text[300], quoted[600];

    if (waited < next)
        return;
    s->waited_s = next;
    ready = wkim_node_slots_ready(s->node, &total);
    wk_status_waits(s->node, text, sizeof(text));
    wk_log_file_say(s->log, WKIM_LOG_WARN, "not_ready", "seconds=%d slots=%u/%u text=%s", waited,
                    ready, total, wk_log_line_quote(text, quoted, sizeof(quoted)));
}

/* For who starts servers by a tool that has to hear of it: EX_TEMPFAIL, it may work later. */
static int serve_gives_up(struct server *s)
{
    const int64_t most_ms = wkim_config_int(s->config, "cluster.startTimeout");
    wkim_error err = {.code = WKIM_ETIMEOUT};
    char text[200];

    if (most_ms == 0 || serve_now_ms() - s->started_ms < (uint64_t)most_ms)
        return 0;
    wk_status_waits(s->node, text, sizeof(text));
    (void)snprintf(err.text, sizeof(err.text), "cluster.startTimeout: %s", text);
    serve_say_error(s, &err);
    s->exit_code = 75;
    (void)event_base_loopexit(s->base, NULL);
    return 1;
}

/* It has found its cluster and takes over what all nodes must have alike. */
static void serve_again(struct server *s)
{
    wk_log_file_say(s->log, WKIM_LOG_INFO, "starts_again",
                    "text=\"with its id, or the number of slots of its cluster\"");
    s->again = 1;
    (void)event_base_loopexit(s->base, NULL);
}

static void serve_say_foreign(struct server *s)
{
    wkim_error err = {.code = WKIM_EDENIED};

    wk_status_waits(s->node, err.text, sizeof(err.text));
    serve_say_error(s, &err);
    s->exit_code = 1;
    (void)event_base_loopexit(s->base, NULL);
}

static void serve_on_ready_timer(evutil_socket_t fd, short what, void *user)
{
    struct server *s = user;

    (void)fd;
    (void)what;
    const int rc = wkim_node_wait_ready(s->node, 0);

    if (rc != WKIM_OK) {
        if (rc == WKIM_EAGAIN)
            serve_again(s);
        else if (rc == WKIM_EDENIED)
            serve_say_foreign(s);
        else if (!serve_gives_up(s))
            serve_say_waiting(s);
        return;
    }
    (void)event_del(s->ready_timer);
    if (wkim_node_listen_open(s->node) != WKIM_OK) {
        serve_say_error(s, wkim_last_error());
        s->exit_code = 1;
        (void)event_base_loopexit(s->base, NULL);
        return;
    }
    wk_http_serving(s->http);
    wk_banner_ready(s);
    wk_process_notify();
    if (s->options->pingback && wk_process_pingback(s->options->pingback) != 0)
        wk_log_file_say(s->log, WKIM_LOG_WARN, "pingback_failed", "addr=%s", s->options->pingback);
}

static int serve_start_node(struct server *s, wkim_error *err)
{
    static const struct timeval tick = {0, 10000};
    int rc = wkim_node_new(&s->node, s->config);

    if (rc == WKIM_OK)
        rc = serve_bind_listeners(s);
    if (rc != WKIM_OK) {
        *err = *wkim_last_error();
        return rc;
    }
    wkim_node_set_log(s->node, wk_log_file_level(s->log), wk_log_file_event, s->log);
    (void)wkim_node_events(s->node, NULL, 0, 0); /* none are to be kept for a later reader */
    rc = wk_out_start(&s->out, s->node, s->config, s->log, err);
    if (rc == WKIM_OK)
        rc = wk_out_source_start(&s->out_source, s->node, s->config, err);
    if (rc == WKIM_OK && (rc = wkim_node_start(s->node)) != WKIM_OK)
        *err = *wkim_last_error();
    if (rc == WKIM_OK)
        rc = wk_http_start(&s->http, s->node, s->config, err);
    if (rc != WKIM_OK)
        return rc;
    wk_http_set_warnings(s->http, s->problems.warnings);
    wk_http_set_out(s->http, s->out);
    wk_http_set_log(s->http, s->log);
    s->ready_timer = event_new(s->base, -1, EV_PERSIST, serve_on_ready_timer, s);
    if (!s->ready_timer || event_add(s->ready_timer, &tick) != 0 || wk_signals_start(s) != 0) {
        err->code = WKIM_ENOMEM;
        (void)snprintf(err->text, sizeof(err->text), "out of memory");
        return WKIM_ENOMEM;
    }
    return WKIM_OK;
}

static int serve_start(struct server *s, wkim_error *err)
{
    int rc = wk_process_folders(s->config, err);

    if (rc == WKIM_OK)
        rc = wk_process_lock(s->config, &s->lock_fd, err);
    if (rc == WKIM_OK)
        rc = wk_process_pid_write(s->config, err);
    if (rc == WKIM_OK)
        rc = wk_log_file_open(&s->log, s->config, s->options->no_stdout, err);
    if (rc != WKIM_OK)
        return rc;
    wk_files_share(s->config, s->log);
    wk_banner_start(s);
    s->base = event_base_new();
    if (!s->base) {
        err->code = WKIM_ENOMEM;
        (void)snprintf(err->text, sizeof(err->text), "out of memory");
        return WKIM_ENOMEM;
    }
    return serve_start_node(s, err);
}

/* Client connections end last, when none of their requests is under way any more. */
static void serve_stop(struct server *s)
{
    wk_signals_stop(s);
    wkim_node_listen_close(s->node);
    wk_http_stop(s->http);
    if (s->node)
        (void)wkim_node_stop(s->node, STOP_MS);
    wk_out_stop(s->out);
    wk_out_source_stop(s->out_source);
    if (s->node)
        wkim_node_free(s->node);
    if (s->ready_timer)
        event_free(s->ready_timer);
    if (s->base)
        event_base_free(s->base);
    if (s->lock_fd >= 0)
        wk_process_pid_remove(s->config);
    if (s->log)
        wk_log_file_say(s->log, WKIM_LOG_INFO, "stopped", "exit=%d", s->exit_code);
    wk_log_file_close(s->log);
    if (s->lock_fd >= 0)
        (void)close(s->lock_fd);
}

static void serve_once(struct server *s)
{
    wkim_error err = {0};

    if (serve_start(s, &err) != WKIM_OK) {
        serve_say_error(s, &err);
        s->exit_code = err.code == WKIM_ECONFIG ? 78 : 1;
    } else {
        (void)event_base_dispatch(s->base);
    }
    serve_stop(s);
}

int wk_serve(struct server *s)
{
    do {
        *s = (struct server){.options = s->options,
                             .config = s->config,
                             .reloaded = s->reloaded,
                             .problems = s->problems,
                             .lock_fd = -1,
                             .started_ms = serve_now_ms()};
        serve_once(s);
    } while (s->again && s->exit_code == 0);
    return s->exit_code;
}
