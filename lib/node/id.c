/* A node that joins a cluster and was given no cluster.nodeId takes one that is free there.  Its
 * folder keeps it, and the node starts again: the id is part of everything that it makes.  Among
 * nodes that are all empty, nobody can offer an id, so it takes the one that it had last. */
#include "node/links.h"
#include "base/clock.h"
#include "control/control.h"
#include "node/discovery.h"
#include "node/peers/last_members.h"

int wk_node_id_read(struct wkim_node *n, struct wkim_error *err)
{
    uint16_t id = 0;
    bool belonged = true;

    if (wkim_config_is_set(n->cfg, "cluster.nodeId"))
        return WKIM_OK;
    int rc = wk_control_kept_id(n->store, &id, err);
    if (rc == WKIM_OK && !id && wk_providers_join(n))
        rc = wk_control_belonged(n->store, &belonged, err);
    if (id)
        n->set.node_id = id;
    n->lacks_id = rc == WKIM_OK && !id && !belonged;
    return rc;
}

void wk_node_id_tell(const struct wk_members *m, uint8_t used[WK_NODE_IDS_BYTES])
{
    memset(used, 0, WK_NODE_IDS_BYTES);
    for (uint32_t i = 0; i < m->n_nodes; i++)
        used[m->nodes[i].id / 8] |= (uint8_t)(1u << m->nodes[i].id % 8);
}

bool wk_node_id_is_told(wkim_slice used, uint64_t id)
{
    return id / 8 < used.n && used.p[id / 8] & 1u << id % 8;
}

/* Any free one, so that nodes which join at once take different ones.  0: there is none. */
static uint16_t id_choose(const uint8_t *used)
{
    uint16_t from;

    if (wk_random_bytes(&from, sizeof(from)) != WKIM_OK)
        return 0;
    for (uint32_t i = 0; i < WK_NODES_MAX; i++) {
        const uint16_t id = (uint16_t)((from + i) % WK_NODES_MAX);
        if (id && !(used[id / 8] & 1u << id % 8))
            return id;
    }
    return 0;
}

bool wk_node_id_take(struct wkim_node *n, wkim_slice used)
{
    struct wkim_error err = { WKIM_EAGAIN, "no id is free" };
    const uint16_t id = used.n == WK_NODE_IDS_BYTES ? id_choose(used.p) : n->last_members->id;

    if (atomic_load(&n->has_new_id))
        return true;
    if (!id && used.n != WK_NODE_IDS_BYTES)
        return false; /* the other node belongs to no cluster yet */
    if (!id || wk_control_keep_id(n->store, id, &err) != WKIM_OK) {
        wk_log(&n->log, WK_LOG_ERROR, "node", "id_not_taken", "code=%s reason=\"%s\"",
               wkim_err_name(err.code), err.text);
        return false;
    }
    wk_log(&n->log, WK_LOG_INFO, "node", "id_taken", "node=%u", id);
    atomic_store(&n->has_new_id, true);
    return true;
}
