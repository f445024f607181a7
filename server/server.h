/* The process around a service: its configuration, log and main loop.
 *
 * Threads: the main thread owns everything here.  The node and HTTP have their own threads. */
#ifndef WK_SERVER_SERVER_H
#define WK_SERVER_SERVER_H

#include <event2/event.h>
#include <jansson.h>
#include <wkim/wkim.h>

#include "files.h"
#include "log_file.h"
#include "options.h"
#include "process.h"
#include "settings.h"

struct server {
    const struct wk_options *options;
    wkim_config *config;
    struct wk_settings_problems problems; /* warnings of the configuration */
    struct wk_log_file *log;
    struct event_base *base;
    wkim_service *service;
    struct event *ready_timer;
    struct event *signals[4];
    int exit_code;
    int lock_fd;
};

/* Runs until a signal; the exit code of the process. */
int wk_serve(struct server *s);

/* report.c: lines for the log. */
void wk_report_start(struct server *s);
void wk_report_stats(struct server *s);

/* status.c: nodes, and what they wait for, as the server with this configuration tells.  The exit
 * code: 0 all is well, 1 something is waited for, 2 no server answers. */
int wk_status_command(const wkim_config *cfg, const struct wk_options *o);
/* change.c: leave, stay, remove, discard, lead, move.  The exit code: 0 done, 1 refused, 2 no
 * server answers. */
int wk_change(const wkim_config *cfg, const struct wk_options *o);
/* upgrade.c: the same exit codes. */
int wk_upgrade(const wkim_config *cfg);
int wk_verify_command(const wkim_config *cfg, int merge); /* verify.c: likewise */
int wk_recover(const wkim_config *cfg, const struct wk_options *o); /* proceed.c */
int wk_proceed(const wkim_config *cfg, int confirmed);     /* proceed.c: likewise */
/* ask.c: POST with a body, else GET.  0 with *out, owned; 1: refused, -1: no answer; the reason
 * was printed. */
int wk_ask(const wkim_config *cfg, const char *path, const char *body, json_t **out);
/* The same without a time limit. */
int wk_ask_and_wait(const wkim_config *cfg, const char *path, const char *body, json_t **out);
/* The same for an answer that need not be JSON. */
struct wk_asked {
    long seconds; /* 0: no limit */
    bool quiet;   /* failures are not printed */
    char *text;   /* the answer; owned, also after a failure */
    size_t n;
    long status;      /* of HTTP; 0: there was no answer */
    bool keeps;       /* further calls use the same connection, until wk_ask_end */
    void *connection; /* NULL at first */
};
void wk_ask_end(struct wk_asked *a);
int wk_ask_bytes(const wkim_config *cfg, const char *path, const char *body, struct wk_asked *a);
int wk_ask_url(const wkim_config *cfg, const char *path, char *out, size_t cap); /* 0 or -1 */
/* The same for the HTTP listener that a key names. */
int wk_ask_url_at(const wkim_config *cfg, const char *key, const char *path, char *out, size_t cap);
/* init.c: the exit code. */
int wk_init_command(const struct wk_options *o);
/* Writes o->config for one node without a managerToken, and prints only errors. */
bool wk_init_file(const struct wk_options *o);
/* dev.c: writes the configuration and names it in o.  0, or the exit code. */
int wk_dev_prepare(struct wk_options *o);
void wk_dev_ready(const struct server *s); /* adds the sample to a new server, and greets */
void wk_dev_greet(const struct server *s);
/* sample.c: false after a failure, which was printed.  It may be repeated. */
bool wk_sample_add(const wkim_config *cfg);
/* backup.c: exit codes.  Without data_dir and node, the backup is only checked.  cfg says where the
 * attachments go, and may be NULL. */
int wk_backup_command(const wkim_config *cfg, const struct wk_options *o);
int wk_auto_backup_command(const wkim_config *cfg, const struct wk_options *o); /* wkim-backup */
int wk_newest_backup_command(const struct wk_options *o);
int wk_restore_command(const wkim_config *cfg, const struct wk_options *o, const char *data_dir,
                       wkim_node *node);
int wk_restore_online(const wkim_config *cfg, const struct wk_options *o);

/* signals.c */
#define WK_SIGNALS SIGTERM, SIGINT, SIGHUP, SIGUSR1 /* those that the main thread handles */
int wk_signals_start(struct server *s);
void wk_signals_stop(struct server *s);
/* Whether SIGTERM or SIGINT has arrived, even if the main loop has not run since.  Any thread. */
int wk_signals_stop_asked(void *unused);

#endif
