/* Judges whether a repair is getting anywhere, so that the verdict promises none that is not.
 *
 * A repair makes progress if less is damaged than before, or if it reads or receives data.  One
 * that has handled all data many times over is only repeating itself. */
#include "http/health/progress.h"

#define PERIOD_MS 10000
#define ROUNDS 16 /* tables are compressed, and a repair reads its rows more than once */

bool wk_repair_stalls(struct wk_repair_progress *p, const struct wk_repair_sample *now)
{
    p->peak = now->damage > p->peak ? now->damage : p->peak;
    bool restarts = now->waits || (!p->peak && !p->damage);

    /* A replica that keeps failing looks sound between its tries, so whole periods are compared. */
    if (now->now_ms >= p->period_ms + PERIOD_MS) {
        restarts |= p->peak < p->damage;
        if (restarts || !p->damage)
            p->damage = p->peak;
        p->peak = now->damage;
        p->period_ms = now->now_ms;
    }
    if (restarts || !p->at_ms) {
        p->first_bytes = p->bytes = now->bytes;
        p->at_ms = now->now_ms;
        return false;
    }
    if (now->bytes != p->bytes && now->bytes - p->first_bytes <= ROUNDS * now->stored_bytes)
        p->at_ms = now->now_ms;
    p->bytes = now->bytes;
    return now->now_ms >= p->at_ms + WK_REPAIR_STALLED_MS;
}
