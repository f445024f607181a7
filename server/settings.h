/* The configuration of the process: command-line flags on top of wkim_config_load. */
#ifndef WK_SERVER_SETTINGS_H
#define WK_SERVER_SETTINGS_H

#include <stdbool.h>
#include <wkim/config.h>

#include "options.h"

/* Problems are collected, because the log opens only after the configuration is read. */
struct wk_settings_problem {
    char *text; /* owned; one line */
    int level;  /* 1 error, 0 warning, -1 note */
};
struct wk_settings_problems {
    struct wk_settings_problem *items; /* owned */
    size_t n;
    int errors, warnings;
    int advice; /* warnings about the key compat: they concern files meant for another release */
};

/* The result is owned even when there are problems.  It is NULL only without memory. */
wkim_config *wk_settings_load(const struct wk_options *o, struct wk_settings_problems *p);
/* The same with the flags alone, and without the checks across keys. */
wkim_config *wk_settings_from_flags(const struct wk_options *o, struct wk_settings_problems *p);
/* A wkim_config_report_fn that adds to a struct wk_settings_problems. */
void wk_settings_report(void *user, int level, const char *text);
/* No errors, and with --strict no warnings either, except advice. */
bool wk_settings_usable(const struct wk_options *o, const struct wk_settings_problems *p);
/* After a failure: if this key is not set, says that the command lacks its configuration file. */
void wk_settings_hint(const wkim_config *cfg, const char *key);
/* Every key with its value on standard output, secrets masked. */
void wk_settings_print(const wkim_config *cfg);
void wk_settings_problems_print(const struct wk_settings_problems *p); /* on standard error */
void wk_settings_problems_fini(struct wk_settings_problems *p);

#endif
