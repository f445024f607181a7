/* The verdict for /metrics.  A scrape must not wait for other nodes, so the monitor's timer
 * collects their reports in the background for as long as somebody scrapes. */
#include "http/health/monitor.h"

#include "base/clock.h"
#include "http/manager/operator.h"
#include "http/manager/relay.h"
#include "node/node.h"

#define SCRAPED_MS 600000 /* for so long after a scrape, the timer collects reports */

/* Every node asks every other, so the interval grows with their number. */
static uint64_t scrape_gather_ms(const struct wk_status *s)
{
    return 5000 + UINT64_C(500) * s->n_nodes;
}

int wk_monitor_verdict(struct wk_monitor *m)
{
    struct wk_status *s;

    if (wk_node_status(m->http->node, &s) != WKIM_OK)
        return -1;
    pthread_mutex_lock(&m->lock);
    m->scraped_ms = wk_now_ms();
    const bool fresh = m->scraped_ms < m->collected_ms + 3 * scrape_gather_ms(s);
    json_t *answers = fresh ? json_deep_copy(m->answers) : NULL;
    pthread_mutex_unlock(&m->lock);
    const int level = wk_overview_level(m, s, answers);

    json_decref(answers);
    wk_status_free(s);
    return level;
}

/* Some problems, such as join tokens that differ, show only in the reports of all nodes.  Behind a
 * shard that hangs, requests would pile up. */
void wk_monitor_gather(struct wk_monitor *m, const struct wk_status *s)
{
    const wkim_node *n = m->http->node;
    const uint64_t now_ms = wk_now_ms();

    pthread_mutex_lock(&m->lock);
    const bool due = m->scraped_ms && now_ms < m->scraped_ms + SCRAPED_MS &&
                     now_ms >= m->gathered_ms + scrape_gather_ms(s);
    m->gathered_ms = due ? now_ms : m->gathered_ms;
    pthread_mutex_unlock(&m->lock);
    if (due && s->n_nodes > 1 &&
        wk_vitals_wait_ms(n->cluster, WK_RESOURCE_SHARDS, wk_node_now_ms(n)) < WK_VITALS_HUNG_MS)
        (void)wk_relayed_verdict(m->http, WK_LIT(""), NULL);
}
