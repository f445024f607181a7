/* Judges whether a repair is getting anywhere (progress.c).  Pure: no clock, no I/O. */
#ifndef WK_HTTP_HEALTH_PROGRESS_H
#define WK_HTTP_HEALTH_PROGRESS_H
#include <stdbool.h>
#include <stdint.h>

#define WK_REPAIR_STALLED_MS 45000

/* Begin with zeros. */
struct wk_repair_progress {
    uint64_t peak, period_ms;    /* the most damage in the present period, and its start */
    uint64_t damage;             /* the lowest peak of an earlier one; 0: there was none */
    uint64_t first_bytes, bytes; /* wk_repair_sample.bytes when that was reached, and now */
    uint64_t at_ms;              /* of the latest progress */
};

struct wk_repair_sample {
    uint64_t now_ms;       /* monotonic, and not 0 */
    uint64_t damage;       /* tables and replicas that are not well */
    uint64_t bytes;        /* that repairs have read or received since the start */
    uint64_t stored_bytes; /* the size of the node's data */
    bool waits;            /* for something that the verdict names */
};

bool wk_repair_stalls(struct wk_repair_progress *p, const struct wk_repair_sample *now);
#endif
