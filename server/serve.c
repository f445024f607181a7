#include "server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "heap.h"
#include "log_line.h"
#include "process.h"

static void serve_say_error(struct server *s, const wkim_error *err)
{
    char text[600];

    fprintf(stderr, "wkim-server: %s\n", err->text);
    if (err->code == WKIM_ECORRUPT)
        fprintf(stderr, "wkim-server: \"wkim-server check-data\" lists what is damaged, "
                        "\"repair-data\" fixes it; on a member of a cluster, keep the data and "
                        "run \"repair-data --lossy\" (docs/operations/repair.md)\n");
    if (s->log)
        wk_log_file_say(s->log, WKIM_LOG_ERROR, "failed", "code=%s text=%s",
                        wkim_err_name(err->code), wk_log_line_quote(err->text, text, sizeof(text)));
}

static void serve_fail(struct server *s, const wkim_error *err)
{
    serve_say_error(s, err);
    /* EX_CONFIG; EX_TEMPFAIL, for tools that may try again after cluster.startTimeout. */
    s->exit_code = err->code == WKIM_ECONFIG ? 78 : err->code == WKIM_ETIMEOUT ? 75 : 1;
}

static void serve_on_ready_timer(evutil_socket_t fd, short what, void *user)
{
    struct server *s = user;

    (void)fd;
    (void)what;
    const int rc = wkim_service_start(s->service, 100); /* signals are handled in between */

    if (rc == WKIM_EAGAIN)
        return;
    (void)event_del(s->ready_timer);
    if (rc == WKIM_ESTOPPED && wk_signals_stop_asked(s))
        return; /* the event of that signal ends the loop */
    if (rc != WKIM_OK) {
        serve_fail(s, wkim_last_error());
        (void)event_base_loopbreak(s->base);
        return;
    }
    if (s->options->command == WK_COMMAND_DEV)
        wk_dev_ready(s);
    wk_process_notify();
    if (s->options->pingback && wk_process_pingback(s->options->pingback) != 0)
        wk_log_file_say(s->log, WKIM_LOG_WARN, "pingback_failed", "addr=%s", s->options->pingback);
}

static int serve_prepare(void *user, wkim_node *node)
{
    struct server *s = user;

    wkim_node_set_log(node, wk_log_file_level(s->log), wk_log_file_event, s->log);
    return wkim_node_events(node, NULL, 0, 0); /* none are to be kept for a later reader */
}

static uint64_t serve_heap_bytes(void *user)
{
    (void)user;
    return wk_heap_bytes();
}

static int serve_new_service(struct server *s, wkim_error *err)
{
    const wkim_service_options options = {.size = sizeof(options),
                                          .prepare = serve_prepare,
                                          .heap_bytes = serve_heap_bytes,
                                          .user = s,
                                          .config_warnings = (uint64_t)s->problems.warnings,
                                          .cancel = wk_signals_stop_asked};
    const int rc = wkim_service_new(&s->service, s->config, &options);

    *err = *wkim_last_error();
    return rc;
}

static int serve_start(struct server *s, wkim_error *err)
{
    static const struct timeval tick = {0, 1000};

    wk_files_for_clients(s->config);
    int rc = serve_new_service(s, err); /* first, because it makes room on a full disk */
    if (rc == WKIM_OK)
        rc = wk_process_folders(s->config, err);
    if (rc == WKIM_OK)
        rc = wk_process_lock(s->config, &s->lock_fd, err);
    if (rc == WKIM_OK)
        rc = wk_process_pid_write(s->config, err);
    if (rc == WKIM_OK)
        rc = wk_log_file_open(&s->log, s->config, s->options->no_stdout, err);
    if (rc != WKIM_OK)
        return rc;
    wk_report_start(s);
    s->base = event_base_new();
    s->ready_timer = s->base ? event_new(s->base, -1, EV_PERSIST, serve_on_ready_timer, s) : NULL;
    if (!s->ready_timer || event_add(s->ready_timer, &tick) != 0 || wk_signals_start(s) != 0) {
        *err = (wkim_error){.code = WKIM_ENOMEM, .text = "out of memory"};
        return WKIM_ENOMEM;
    }
    return WKIM_OK;
}

static void serve_stop(struct server *s)
{
    wk_signals_stop(s);
    wkim_service_free(s->service);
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

int wk_serve(struct server *s)
{
    wkim_error err = {0};

    s->lock_fd = -1;
    if (serve_start(s, &err) != WKIM_OK) {
        serve_fail(s, &err);
    } else {
        serve_on_ready_timer(-1, 0, s); /* signal handlers need the node */
        if (s->exit_code == 0)
            (void)event_base_dispatch(s->base);
    }
    serve_stop(s);
    return s->exit_code;
}
