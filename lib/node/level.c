#include "node/level.h"

uint32_t wkim_node_level(const wkim_node *n)
{
    if (!n || !n->started)
        return 0;
    return n->control ? atomic_load(&n->level) : WK_LEVEL_NEWEST;
}

int wk_api_require_level(const struct wkim_node *n, uint32_t level, const char *feature)
{
    if (level <= WK_LEVEL_1)
        return WKIM_OK;
    const int rc = wk_api_started(n);
    const uint32_t current = wkim_node_level(n);

    if (rc != WKIM_OK || current >= level)
        return rc;
    if (current == 0)
        return wk_refuse(WKIM_ENOLEADER, "the node has not joined its cluster yet");
    return wk_refuse(WKIM_EUNSUPPORTED,
                     "%s needs feature level %u, but the cluster is at level %u: install this "
                     "release on every node, then run `wkim-server upgrade`",
                     feature, level, current);
}
