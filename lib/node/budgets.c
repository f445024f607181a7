/* A user's own limits, as limits.userBudgets multiplies them. */
#include "node/charged.h"

#include "node/node.h"
#include "quota/factors.h"

uint64_t wk_node_limit_of(const wkim_node *n, wkim_slice uid, uint64_t limit)
{
    return wk_factors_apply(n->factors, uid, limit);
}
