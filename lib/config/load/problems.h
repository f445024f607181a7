/* Problems of a configuration, collected so that all of them are printed together. */
#ifndef WK_SERVER_CONFIG_PROBLEMS_H
#define WK_SERVER_CONFIG_PROBLEMS_H

#include <wkim/config.h>

struct wk_problem {
    char *text; /* owned; one line */
    int level;  /* 1 error, 0 warning, -1 information */
};
struct wk_problems {
    struct wk_problem *items; /* owned */
    size_t n;
    int errors, warnings;
};
void wk_problems_add(struct wk_problems *p, int level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void wk_problems_fini(struct wk_problems *p);
void wk_problems_print(const struct wk_problems *p); /* on standard error */

/* Sets one key, or with `add` appends to its list.  A value that the key refuses is a problem. */
void wk_config_put(wkim_config *cfg, const char *key, const char *value, int add, int source,
                   const char *where, struct wk_problems *p);

#endif
