/* Problems with clocks. */
#include "http/health/monitor.h"

#include <stdlib.h>

#include "http/text.h"
#include "node/peers/clock.h"

static void clock_add_offset(json_t *list, long long id, int64_t offset_ms, const char *rest)
{
    const long long seconds = (llabs(offset_ms) + 500) / 1000;
    char span[32];

    wk_text_uptime((uint64_t)seconds, span);
    wk_problem_add(list, WK_PROBLEM_CLOCK_OFFSET, id, offset_ms < 0 ? -seconds : seconds,
                   "the clock of node %lld is %s %s%s", id, span,
                   offset_ms < 0 ? "behind" : "ahead", rest);
}

void wk_check_clock(wkim_node *n, const struct wk_status *s, json_t *list)
{
    struct wk_clocks_status c;
    char span[32], left[32];

    wk_clocks_status(n->time.clocks, &c);
    if (c.wrong)
        clock_add_offset(list, s->node, c.offset_ms,
                         s->n_nodes > 1 ? "; it uses the cluster's time"
                                        : "; it keeps its earlier time for up to an hour");
    if (c.rival) {
        const long long seconds = (long long)(c.rival_ms + 500) / 1000;

        wk_text_uptime((uint64_t)seconds, span);
        wk_problem_add(list, WK_PROBLEM_CLOCK_UNDECIDED, s->node, seconds,
                       "the clocks of nodes %u and %u are %s apart and no majority decides, so "
                       "nothing is deleted by age",
                       s->node, c.rival, span);
    }
    if (c.lag_ms) {
        const long long seconds = (long long)(c.lag_ms + 500) / 1000;

        wk_text_uptime((uint64_t)seconds, span);
        wk_text_uptime(c.left_ms / 1000, left);
        wk_problem_add(list, c.stepped ? WK_PROBLEM_CLOCK_STEPPED : WK_PROBLEM_CLOCK_GAP, s->node,
                       seconds, "the clock of node %u %s %s%s; deletion by age is delayed for %s",
                       s->node, c.stepped ? "jumped ahead by" : "advanced by", span,
                       c.stepped ? "" : " while it was stopped", left);
    }
}
