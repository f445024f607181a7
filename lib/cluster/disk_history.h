/* What a node remembers of its disk across restarts, in the file DISK. */
#ifndef WK_CLUSTER_DISK_HISTORY_H
#define WK_CLUSTER_DISK_HISTORY_H
#include <stdbool.h>
#include <stdint.h>

#define WK_DISK_DAYS 28U
#define WK_DISK_DAY_S 86400U

struct wk_disk_history {
    uint64_t log_emptied_ms; /* Unix time; the log holds nothing older */
    uint32_t n;
    struct wk_disk_day {
        uint64_t day, used; /* since 1970; the least that was in use on it */
    } days[WK_DISK_DAYS];   /* oldest first */
};

/* A missing or damaged file is an empty history. */
void wk_disk_history_load(struct wk_disk_history *h, const char *dir);
bool wk_disk_history_save(const struct wk_disk_history *h, const char *dir);
/* True: a new day has begun. */
bool wk_disk_history_add(struct wk_disk_history *h, uint64_t wall_ms, uint64_t used);
/* Bytes a day.  0: the use does not grow steadily, or it is too early to tell. */
uint64_t wk_disk_history_growth(const struct wk_disk_history *h);
#endif
