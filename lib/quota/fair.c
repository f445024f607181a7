#include "quota/fair.h"

void wk_fair_init(struct wk_fair *q, uint64_t debt_max_us)
{
    *q = (struct wk_fair){ .round = UINT64_MAX, .debt_max_us = debt_max_us };
    wk_list_init(&q->waiting);
}

void wk_fair_begin(struct wk_fair *q, uint64_t round, uint64_t now_us, uint64_t slice_us)
{
    const uint64_t repaid = q->debt_us < slice_us ? q->debt_us : slice_us;

    if (q->round == round)
        return;
    q->round = round;
    q->until_us = now_us + slice_us - repaid;
    q->debt_us -= repaid;
}

bool wk_fair_has_time(struct wk_fair *q, uint64_t now_us)
{
    if (now_us < q->until_us)
        return true;
    q->debt_us += now_us - q->until_us;
    q->until_us = now_us;
    if (q->debt_us > q->debt_max_us)
        q->debt_us = q->debt_max_us;
    return false;
}

bool wk_fair_admits(struct wk_fair *q, uint64_t now_us)
{
    return wk_list_empty(&q->waiting) && wk_fair_has_time(q, now_us);
}

bool wk_fair_ready(struct wk_fair *q, uint64_t now_us)
{
    return !wk_list_empty(&q->waiting) && wk_fair_has_time(q, now_us);
}
