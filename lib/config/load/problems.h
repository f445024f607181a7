/* Problems of a configuration, each reported as one line. */
#ifndef WK_SERVER_CONFIG_PROBLEMS_H
#define WK_SERVER_CONFIG_PROBLEMS_H

#include <wkim/config.h>

struct wk_problems {
    wkim_config_report_fn report; /* may be NULL */
    void *user;
    int errors;
    wkim_error first; /* of the errors */
};
/* level: 1 error, 0 warning, -1 information */
void wk_problems_add(struct wk_problems *p, int level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Sets one key, or with `add` appends to its list.  A value that the key refuses is a problem. */
void wk_config_put(wkim_config *cfg, const char *key, const char *value, int add, int source,
                   const char *where, struct wk_problems *p);

#endif
