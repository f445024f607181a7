#include "quota/overload.h"

#define MANY_SENDS 8192
#define SOON_MS 1000
#define PERIOD_MS 250 /* An answer that takes longer than this is slow. */
#define PERIODS_BEHIND 2
#define PERIODS_FULL 4
#define HOLD_MS 3000

static bool overload_is_behind(const struct wk_overload_period *p, uint64_t now_ms, uint64_t sends)
{
    const bool catches_up = sends < p->sends_at_first;
    const bool is_done_soon = sends * (now_ms - p->began_ms) <= p->answers * SOON_MS;
    const bool is_mostly_slow = 2 * p->slow_answers > p->answers;
    const bool copes = !p->was_always_full && (catches_up || is_done_soon);

    return sends >= MANY_SENDS && !copes && is_mostly_slow;
}

static void overload_end_period(struct wk_overload *o, uint64_t now_ms, uint64_t sends)
{
    o->periods_behind = overload_is_behind(&o->period, now_ms, sends) ? o->periods_behind + 1 : 0;
    o->periods_full = o->period.was_always_full ? o->periods_full + 1 : 0;
    if (o->periods_behind >= PERIODS_BEHIND || o->periods_full >= PERIODS_FULL)
        o->sheds_until_ms = now_ms + HOLD_MS;
    o->period = (struct wk_overload_period){ .began_ms = now_ms,
                                             .sends_at_first = sends,
                                             .was_always_full = true };
}

void wk_overload_note_answer(struct wk_overload *o, uint64_t now_ms, uint64_t waited_ms,
                             const struct wk_unanswered *u)
{
    if (now_ms >= o->period.began_ms + PERIOD_MS)
        overload_end_period(o, now_ms, u->sends);
    o->period.answers++;
    o->period.slow_answers += waited_ms > PERIOD_MS;
    o->period.was_always_full &= u->senders_wait;
}

bool wk_overload_refuses(struct wk_overload *o, uint64_t now_ms, const struct wk_unanswered *u,
                         bool is_senders_only)
{
    const uint64_t quarters = is_senders_only ? 3 : 2;

    if (now_ms >= o->sheds_until_ms)
        return false;
    if (u->sends < MANY_SENDS / 4 * quarters && u->bytes < u->bytes_max / 4 * quarters)
        return u->receivers_lag; /* That prolongs nothing, or one stuck client would stop all. */
    o->sheds_until_ms = now_ms + HOLD_MS;
    return true;
}
