/* A member that lost its data may have founded a second cluster before the others reached it.  When
 * they do, it takes no more writes.  A mark in the data directory keeps that over a restart. */
#include "node/links.h"

#include "control/control.h"
#include "node/data.h"

#define MARK "SECOND_CLUSTER"

static bool cluster_has(const struct wk_members_node *node)
{
    return node && node->state != WK_MEMBERS_REMOVED && !wk_members_awaits(node);
}

bool wk_node_counts(void *node, uint16_t id)
{
    const struct wkim_node *n = node;
    struct wk_members m;

    if (wk_control_document(n->control, &m) != WKIM_OK)
        return false;
    const bool counts = cluster_has(wk_members_node(&m, id));
    wk_members_fini(&m);
    return counts;
}

/* Two clusters may each list the other's node.  The smaller one gives way. */
static bool cluster_outnumbered(struct wkim_node *n)
{
    uint32_t claims = 0, others = 0;
    struct wk_members m;

    if (wk_control_document(n->control, &m) != WKIM_OK)
        return false; /* the next dial asks again */
    for (uint16_t id = 1; id < WK_NODES_MAX; id++)
        claims += atomic_load(&n->claimed_by[id]);
    for (uint32_t i = 0; i < m.n_nodes; i++)
        others += m.nodes[i].id != n->set.node_id && cluster_has(&m.nodes[i]);
    wk_members_fini(&m);
    return claims > others;
}

/* The shard waits for the disk here, once: the node is about to refuse all writes anyway. */
void wk_node_claimed(void *node, uint16_t by)
{
    struct wkim_node *n = node;
    const uint64_t number = by;
    wkim_error err = { 0 };

    atomic_store(&n->claimed_by[by], true);
    if (!cluster_outnumbered(n) || atomic_exchange(&n->displaced, true))
        return;
    wk_cluster_set_apart(n->cluster, true);
    wk_log(&n->log, WK_LOG_ERROR, "node", "second_cluster",
           "by=%u text=\"this node is a member of another cluster and takes no more writes: see "
           "wkim-server status\"",
           by);
    if (wk_mark_write(n->data_dir, MARK, &number, &err) != WKIM_OK)
        wk_log(&n->log, WK_LOG_ERROR, "node", "second_cluster_not_kept", "reason=\"%s\"", err.text);
}

int wk_node_claims_read(struct wkim_node *n, struct wkim_error *err)
{
    uint64_t by = 0;
    const int marked = wk_mark_read(n->data_dir, MARK, &by, err);

    if (marked <= 0)
        return marked;
    atomic_store(&n->displaced, true);
    wk_cluster_set_apart(n->cluster, true);
    return WKIM_OK;
}
