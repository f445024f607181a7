#include "node/level.h"
#include "store/level.h"

uint32_t wkim_node_level(const wkim_node *n)
{
    if (n && n->remote) {
        const int64_t level = WK_REMOTE_QUERY(NULL);
        return level > 0 ? (uint32_t)level : 0;
    }
    return n && n->started ? atomic_load(&n->level) : 0;
}

int wk_node_level_open(struct wkim_node *n, struct wkim_error *err)
{
    uint32_t slots;
    int rc = WKIM_OK;

    if (n->control)
        return WKIM_OK; /* the cluster's document decides */
    if (!n->world && wk_slot_count_get(n->store, &slots) == WKIM_ENOTFOUND)
        rc = wk_store_raise_level(n->store, WK_LEVEL_NEWEST, err);
    wk_node_level_reached(n, n->world ? WK_LEVEL_NEWEST : wk_store_level(n->store));
    return rc;
}

void wk_node_level_reached(struct wkim_node *n, uint32_t level)
{
    uint32_t before = atomic_load(&n->level);

    do {
        if (before >= level)
            return;
    } while (!atomic_compare_exchange_weak(&n->level, &before, level));
    if (before)
        wk_log(&n->log, WK_LOG_INFO, "node", "level_raised", "from=%u to=%u", before, level);
}
