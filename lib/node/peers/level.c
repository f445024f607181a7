#include "node/peers/level.h"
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

    if (n->control)
        return WKIM_OK; /* the cluster's document decides */
    if (n->world) {
        wk_node_level_reached(n, WK_LEVEL_NEWEST);
        return WKIM_OK;
    }
    const bool is_new = wk_slot_count_get(n->store, &slots) == WKIM_ENOTFOUND;
    if (!is_new)
        wk_node_level_reached(n, wk_store_level(n->store));
    const int rc = wk_store_raise_level(n->store, is_new ? WK_LEVEL_NEWEST : WK_LEVEL_FLOOR, err);
    if (rc == WKIM_OK)
        wk_node_level_reached(n, wk_store_level(n->store));
    return rc;
}

void wk_node_level_reached(struct wkim_node *n, uint32_t level)
{
    uint32_t before = atomic_load(&n->level);

    if (level && level < WK_LEVEL_FLOOR)
        atomic_store(&n->was_below_floor, true);
    do {
        if (before >= level)
            return;
    } while (!atomic_compare_exchange_weak(&n->level, &before, level));
    if (before && before < WK_LEVEL_FLOOR)
        wk_log(&n->log, WK_LOG_WARN, "node", "level_raised",
               "from=%u to=%u text=\"the data now needs " WK_LEVEL_FLOOR_RELEASE " or later, and "
               "new features are on: see " WK_LEVEL_FLOOR_MANUAL "\"",
               before, level);
    else if (before)
        wk_log(&n->log, WK_LOG_INFO, "node", "level_raised", "from=%u to=%u", before, level);
}
