/* The conversion of an earlier release's large tables, as a step of opening a store.
 *
 * While a column family is half converted, only the conversion can read it.  The FORMAT file is
 * marked for that time, so that earlier releases and the offline tools refuse the folder.
 * rocks_convert.cc converts one family. */
#ifndef WK_STORE_CONVERT_H
#define WK_STORE_CONVERT_H
#include <stdbool.h>

/* How a conversion talks to whoever opens the store.  The calls come from another thread. */
struct wk_conversion_host {
    void (*progress)(void *user, int percent);
    /* The tables are too large and stay as they are.  `reason` is a sentence without quotes. */
    void (*refused)(void *user, const char *reason);
    /* Asked before each new table.  If true, the open fails with WKIM_ESTOPPED. */
    bool (*cancelled)(void *user);
    void *user;
};
#endif
