#include "server.h"

#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "log_line.h"

static atomic_int stop_asked;
static void (*libevent_handler)(int number);

/* libevent reports a signal in the main loop, which does not run while tables are converted. */
static void signal_note_stop(int number)
{
    libevent_handler(number);
    stop_asked = 1;
}

static int signal_watch_stop(int number)
{
    struct sigaction action;

    if (sigaction(number, NULL, &action) != 0)
        return -1;
    if (action.sa_handler == SIG_DFL || action.sa_handler == SIG_IGN)
        return 0; /* this libevent reads signals from a descriptor */
    libevent_handler = action.sa_handler;
    action.sa_handler = signal_note_stop;
    return sigaction(number, &action, NULL);
}

int wk_signals_stop_asked(void *unused)
{
    (void)unused;
    return stop_asked;
}

/* An immediate exit loses nothing that was acknowledged, so the exit code is that of an orderly
 * stop. */
static void signal_leave(int number)
{
    (void)number;
    _exit(0);
}

static void signal_on_stop(evutil_socket_t number, short what, void *user)
{
    struct server *s = user;

    (void)what;
    wk_log_file_say(s->log, WKIM_LOG_INFO, "stopping", "signal=%d", (int)number);
    (void)event_base_loopexit(s->base, NULL);
}

static void signal_on_reload(evutil_socket_t number, short what, void *user)
{
    struct server *s = user;
    struct wk_settings_problems p = {0};
    const int level = wk_log_file_level(s->log);
    char text[1024];

    (void)number;
    (void)what;
    wk_log_file_reopen(s->log);
    wkim_config *fresh = wk_settings_load(s->options, &p);
    const bool usable = wk_settings_usable(s->options, &p);

    for (size_t i = 0; i < p.n; i++)
        if (p.items[i].level > 0 || (p.items[i].level == 0 && s->options->strict && !usable))
            wk_log_file_say(s->log, WKIM_LOG_ERROR, "config_not_reloaded", "text=%s",
                            wk_log_line_quote(p.items[i].text, text, sizeof(text)));
    if (usable) /* first, so that the new level applies to the lines about the changes */
        wk_log_file_set_level(s->log, wk_log_file_level_of(fresh));
    if (wkim_service_reload(s->service, usable ? fresh : NULL) != WKIM_OK)
        wk_log_file_set_level(s->log, level);
    wk_log_file_say(s->log, WKIM_LOG_INFO, "log_files_reopened", "signal=SIGHUP");
    wkim_config_free(fresh);
    wk_settings_problems_fini(&p);
}

static void signal_on_stats(evutil_socket_t number, short what, void *user)
{
    (void)number;
    (void)what;
    wk_report_stats(user);
}

int wk_signals_start(struct server *s)
{
    static const int numbers[4] = {WK_SIGNALS};
    const event_callback_fn calls[4] = { signal_on_stop, signal_on_stop, signal_on_reload,
                                         signal_on_stats };

    for (int i = 0; i < 4; i++) {
        s->signals[i] = evsignal_new(s->base, numbers[i], calls[i], s);
        if (!s->signals[i] || event_add(s->signals[i], NULL) != 0)
            return -1;
    }
    return signal_watch_stop(SIGTERM) == 0 ? signal_watch_stop(SIGINT) : -1;
}

void wk_signals_stop(struct server *s)
{
    for (int i = 0; i < 4; i++)
        if (s->signals[i])
            event_free(s->signals[i]);
    (void)signal(SIGTERM, signal_leave);
    (void)signal(SIGINT, signal_leave);
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGUSR1, SIG_IGN);
}
