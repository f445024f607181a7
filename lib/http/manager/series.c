/* The charts of the console. */
#include "http/manager/operator.h"

#include "base/clock.h"
#include "http/metrics/history.h"
#include "http/manager/respond.h"
#include "http/route.h"

void wk_operator_series(struct wk_req *r)
{
    const struct wk_operator *o = wk_operator_of(r);
    uint64_t range_s = 3600;

    if (!wk_respond_number(r, "range_s", WK_HISTORY_S, &range_s))
        return;
    const int t = wk_history_tier(range_s);
    const uint64_t step = wk_history_steps_s[t], last = wk_wall_ms() / 1000 / step;
    json_t *times = json_array(), *series = json_object();

    for (int k = 0; k < WK_VALUES; k++)
        json_object_set_new(series, wk_values[k].name, json_array());
    for (uint64_t number = last - range_s / step; number <= last; number++) {
        const struct wk_point *p =
            wk_day_point(wk_history_day(r->thread->http->history), t, number * step);

        if (!p)
            continue;
        json_array_append_new(times, json_integer((json_int_t)(number * step) * 1000));
        for (int k = 0; k < WK_VALUES; k++)
            json_array_append_new(json_object_get(series, wk_values[k].name),
                                  json_real(p->values[k]));
    }
    wk_respond(r, 200,
               json_pack("{s:I, s:b, s:o, s:o}", "step_s", (json_int_t)step, "prometheus",
                         *o->prometheus_url, "time_ms", times, "series", series));
}
