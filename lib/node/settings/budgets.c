/* What a node can afford: a user's own limits, as limits.userBudgets multiplies them, and the time
 * of its threads. */
#include "node/service/charged.h"

#include <time.h>
#include "node/node.h"
#include "quota/factors.h"

uint64_t wk_node_limit_of(const wkim_node *n, wkim_slice uid, uint64_t limit)
{
    return wk_factors_apply(n->factors, uid, limit);
}

/* A round is meant to find its rows in memory, and to leave its writes to other threads. It blocks
 * when the disk does not keep up, which the store or a long round shows. */
bool wk_node_round_may_block(const struct wk_shard *s)
{
    const struct wk_node_shard *ns = s->user;

    return wk_loop_is_held_up(ns->loop, wk_now_us()) || wk_store_stalled(ns->node->store);
}

/* The whole process counts, because other threads write to WebSocket and TLS connections. */
bool wk_node_has_cpu_to_spare(const struct wk_shard *s)
{
    struct wk_node_shard *ns = s->user;
    struct timespec used;

    WK_ASSERT_SHARD(s);
    if (wk_cpu_use_is_stale(&ns->cpu, s->now_us) &&
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) == 0)
        wk_cpu_use_sample(&ns->cpu, wk_now_us(),
                          (uint64_t)used.tv_sec * 1000000 + (uint64_t)used.tv_nsec / 1000);
    return !ns->cpu.is_short;
}
