/* The charts of the console. */
#include "http/manager/operator.h"

#include "base/clock.h"
#include "http/metrics/copies.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "node/cluster.h"

#define RANGE_S 3600 /* unless the request says */

static json_t *series_of(struct wk_req *r, uint64_t node, uint64_t range_s)
{
    const struct wk_operator *o = wk_operator_of(r);
    const struct wk_day *own = node == o->node_id ? wk_history_day(r->thread->http->history) : NULL;
    const struct wk_day *copy = wk_copies_day(o->copies, node);
    const int t = wk_history_tier(range_s);
    const uint64_t step = wk_history_steps_s[t], last = wk_wall_ms() / 1000 / step;
    json_t *times = json_array(), *series = json_object();

    for (int k = 0; k < WK_VALUES; k++)
        json_object_set_new(series, wk_values[k].name, json_array());
    for (uint64_t number = last - range_s / step; number <= last; number++) {
        const struct wk_point *p = copy ? wk_day_point(copy, t, number * step) : NULL;

        if (!p && own)
            p = wk_day_point(own, t, number * step);
        if (!p)
            continue;
        json_array_append_new(times, json_integer((json_int_t)(number * step) * 1000));
        for (int k = 0; k < WK_VALUES; k++)
            json_array_append_new(json_object_get(series, wk_values[k].name),
                                  json_real(p->values[k]));
    }
    return json_pack("{s:I, s:b, s:o, s:o}", "step_s", (json_int_t)step, "prometheus",
                     *o->prometheus_url, "time_ms", times, "series", series);
}

void wk_operator_series(struct wk_req *r)
{
    uint64_t range_s = RANGE_S;

    if (wk_respond_number(r, "range_s", WK_HISTORY_S, &range_s))
        wk_respond(r, 200, series_of(r, wk_operator_of(r)->node_id, range_s));
}

void wk_operator_series_complete(struct wk_req *r, json_t *nodes, int with_removed)
{
    const struct wk_copies *copies = wk_operator_of(r)->copies;
    uint64_t range_s = RANGE_S;

    if (!wk_respond_number(r, "range_s", WK_HISTORY_S, &range_s))
        return;
    for (uint16_t id = 1; with_removed && id <= WK_NODE_ID_MAX; id++)
        if (wk_copies_day(copies, id) && !wk_status_node(r->cluster, id))
            json_array_append_new(nodes, json_pack("{s:i, s:i}", "node_id", id, "status", 503));
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i);
        const uint64_t id = (uint64_t)wk_doc_int(node, "node_id");

        if (wk_doc_int(node, "status") < 503 || !wk_copies_day(copies, id))
            continue;
        json_t *body = series_of(r, id, range_s);

        json_object_set_new(body, "offline", json_true());
        json_object_update_new(node, json_pack("{s:i, s:o}", "status", 200, "body", body));
    }
}
