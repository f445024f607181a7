/* A fair queue: its connections share one time slice of each round of their thread. Those that find
 * no time left wait in order of arrival. The caller links and unlinks them, and wakes the thread.
 */
#ifndef WK_QUOTA_FAIR_H
#define WK_QUOTA_FAIR_H
#include <stdint.h>
#include "base/list.h"

struct wk_fair {
    struct wk_list waiting;
    uint64_t round, until_us;
    uint64_t debt_us, debt_max_us; /* an overrun shortens the next slices, up to this limit */
};

void wk_fair_init(struct wk_fair *q, uint64_t debt_max_us);
/* Starts a slice, unless `round` has had one. Any number that changes can identify a round. */
void wk_fair_begin(struct wk_fair *q, uint64_t round, uint64_t now_us, uint64_t slice_us);
bool wk_fair_has_time(struct wk_fair *q, uint64_t now_us);
/* Whether a newcomer may be served at once. */
bool wk_fair_admits(struct wk_fair *q, uint64_t now_us);
/* Whether the first that waits may be served. */
bool wk_fair_ready(struct wk_fair *q, uint64_t now_us);
#endif
