/* Clones, which open links hide until the next restart. */
#include "node/health/health.h"

#include "link/link.h"
#include "node/node.h"

#define TWIN_SURE_MS 4000  /* until its old link times out, a restarted node looks like a clone */
#define TWIN_GONE_MS 15000 /* three times the longest pause between dials */

void wk_check_twins(wkim_node *n, const struct wk_status *s, json_t *list)
{
    struct wk_link_status l;

    for (const struct wk_status_node *o = s->nodes; n->links && o < s->nodes + s->n_nodes; o++)
        if (wk_links_status(n->links, o->id, &l) &&
            l.twin_last_ms > l.twin_first_ms + TWIN_SURE_MS &&
            wk_now_ms() < l.twin_last_ms + TWIN_GONE_MS)
            wk_problem_add(list, WK_PROBLEM_NODE_DUPLICATE, o->id, 0,
                           "a second process runs as node %u, and connects from %s", o->id,
                           l.twin_address);
}
