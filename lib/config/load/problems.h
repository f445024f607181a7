/* Problems of a configuration, each reported as one line. */
#ifndef WK_SERVER_CONFIG_PROBLEMS_H
#define WK_SERVER_CONFIG_PROBLEMS_H

#include <stdbool.h>
#include <wkim/config.h>

/* Where a key stands in its file. */
struct wk_config_place {
    struct {
        size_t line, column;
    } name, name_end, value_end;
    bool found;
};

struct wk_problems {
    struct wk_config_place *places; /* NULL, or one for each key, which reading the file fills */
    wkim_config_report_fn report; /* may be NULL */
    void *user;
    struct wk_refused *refused; /* bad values that wait for wk_config_settle */
    size_t n_refused;
    int errors;
    bool is_misread;  /* a source had an error, so a key that is not set may well be in it */
    wkim_error first; /* of the errors */
};
/* level: 1 error, 0 warning, -1 information */
void wk_problems_add(struct wk_problems *p, int level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Sets one key, or with `add` appends to its list.  A bad value is kept for wk_config_settle. */
void wk_config_put(wkim_config *cfg, const char *key, const char *value, int add, int source,
                   const char *where, struct wk_problems *p);
/* The source names the key and gives no value.  That matters only for a secret. */
void wk_config_put_blank(wkim_config *cfg, const char *key, int source, const char *where,
                         struct wk_problems *p);
/* Keeps a value of the file that has the wrong shape for its key, which must be a known one. */
void wk_config_refuse(const char *key, const char *reason, const char *where,
                      struct wk_problems *p);
/* Keeps an unknown key, or a variable without WK_, for wk_config_settle if it lies in a section
 * whose protection may be off.  Returns whether it does. */
bool wk_config_keep_unknown(const char *name, const wkim_error *why, struct wk_problems *p);
/* Reports and frees the bad values once all sources are read.  Only a value that would have been
 * used is an error. */
void wk_config_settle(const wkim_config *cfg, struct wk_problems *p);

#endif
