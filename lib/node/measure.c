/* Latencies that end when the round's output is written. */
#include "node/node.h"

static struct wk_histogram *measure_histogram(struct wk_node_shard *ns, uint32_t what)
{
    if (what == WK_API_SENT)
        return &ns->count.api_send_time;
    return what < WK_ACK_KINDS ? &ns->count.sendack_time[what] : &ns->count.deliver_time;
}

static void measure_settle(struct wk_node_shard *ns)
{
    struct wk_measures *m = &ns->measures;
    const uint32_t now = (uint32_t)wk_clock_now_us(ns->node->clock);

    for (uint32_t i = 0; i < m->n; i++) {
        uint32_t us = now - m->at[i].from_us;
        wk_histogram_add(measure_histogram(ns, m->at[i].what), WK_BOUNDS_SECONDS, us);
    }
    m->n = 0;
}

static void measure_round_end(struct wk_shard *s, struct wk_deferred *h)
{
    (void)s;
    measure_settle(WK_CONTAINER(h, struct wk_node_shard, measures.hook));
}

void wk_node_measure_init(struct wk_node_shard *ns)
{
    ns->measures.hook.run = measure_round_end;
}

void wk_node_measure(struct wk_node_shard *ns, enum wk_measured what, uint64_t from_us)
{
    struct wk_measures *m = &ns->measures;

    m->at[m->n].from_us = (uint32_t)from_us;
    m->at[m->n].what = what;
    if (++m->n == WK_MEASURES)
        measure_settle(ns); /* a long round filled the array */
    wk_shard_defer(ns->shard, WK_STAGE_END, &m->hook);
}
