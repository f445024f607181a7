/* The process around a node: its configuration, main loop and listeners.
 *
 * Threads: the main thread owns everything here.  The node and HTTP have their own threads. */
#ifndef WK_SERVER_SERVER_H
#define WK_SERVER_SERVER_H

#include <event2/event.h>
#include <jansson.h>
#include <wkim/wkim.h>

#include "config/load/load.h"
#include "files.h"
#include "http/http.h"
#include "log_file.h"
#include "net/net.h"
#include "options.h"
#include "outbound/out.h"
#include "outbound/source.h"
#include "process.h"

struct server {
    const struct wk_options *options;
    wkim_config *config;
    wkim_config *reloaded; /* the last one that SIGHUP brought, NULL: none */
    struct wk_problems problems; /* warnings of the configuration */
    struct wk_log_file *log;
    struct event_base *base;
    wkim_node *node;
    struct wk_http *http;
    struct wk_out *out; /* NULL: no webhooks */
    struct wk_out_source *out_source; /* NULL: no data source */
    struct event *ready_timer;
    struct event *signals[4];
    uint64_t started_ms; /* monotonic */
    int waited_s;        /* seconds of waiting that were logged */
    int exit_code;
    int again; /* the node asks for a new start (wkim_node_wait_ready) */
    int lock_fd;
};

/* Runs until a signal; the exit code of the process. */
int wk_serve(struct server *s);

/* banner.c: what runs where, and the warnings, to the log. */
void wk_banner_start(struct server *s);
void wk_banner_ready(struct server *s);
void wk_banner_stats(struct server *s);

/* reload.c: opens the log files again and reads the certificates and the configuration.  Keys that
 * can change while the server runs take effect; the log names those that need a restart. */
void wk_reload(struct server *s);

/* status.c: nodes, and what they wait for, as the server with this configuration tells.  The exit
 * code: 0 all is well, 1 something is waited for, 2 no server answers. */
int wk_status_print(const wkim_config *cfg);
/* change.c: leave, stay, remove, discard, lead, move.  The exit code: 0 done, 1 refused, 2 no
 * server answers. */
int wk_change(const wkim_config *cfg, const struct wk_options *o);
/* ask.c: POST with a body, else GET.  0 with *out, owned; 1: refused, -1: no answer; the reason
 * was printed. */
int wk_ask(const wkim_config *cfg, const char *path, const char *body, json_t **out);
/* The same without a time limit. */
int wk_ask_and_wait(const wkim_config *cfg, const char *path, const char *body, json_t **out);
/* backup.c: exit codes.  data_dir NULL: the backup is only checked. */
int wk_backup_command(const wkim_config *cfg, const char *name);
int wk_restore_command(const char *dir, const char *data_dir);
/* What the node waits for, as one line; empty: nothing that it knows. */
void wk_status_waits(wkim_node *n, char *out, size_t cap);

/* signals.c */
int wk_signals_start(struct server *s);
void wk_signals_stop(struct server *s);

#endif
