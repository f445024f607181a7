/* The releases that the members run, and whether they allow a higher feature level. */
#include "control/internal.h"

/* The member's latest hello to this process.  Its level is 0 if there was none. */
static struct wk_members_claim release_last_hello(struct wk_control *k, uint16_t id)
{
    pthread_mutex_lock(&k->lock);
    const struct wk_members_claim claim = k->met[id];
    pthread_mutex_unlock(&k->lock);
    return claim;
}

uint32_t wk_control_release(struct wk_control *k, const struct wk_members_node *n)
{
    return release_last_hello(k, n->id).release;
}

/* The document alone is not enough: a member may have been rolled back since it last reported. */
static int release_check_peer(struct wk_control *k, uint16_t id, uint32_t level,
                              struct wkim_error *err)
{
    if (!wk_cluster_linked(k->cluster, id))
        return wk_fail(err, WKIM_EDENIED,
                       "node %u is not reachable, so it may not support feature level %u: start "
                       "it, or remove it from the cluster",
                       id, level);
    const uint32_t supported = release_last_hello(k, id).level;
    if (supported < level)
        return wk_fail(err, WKIM_EDENIED,
                       "node %u supports only feature level %u, not %u: install the new release "
                       "on it first",
                       id, supported, level);
    return WKIM_OK;
}

int wk_control_check_level(struct wk_control *k, const struct wk_members *m, uint32_t level,
                           struct wkim_error *err)
{
    uint16_t unreported = 0;
    int rc = WKIM_OK;

    if (!wk_members_founded(m))
        rc = wk_fail(err, WKIM_ENOLEADER, "the node has not joined its cluster yet");
    for (uint32_t i = 0; rc == WKIM_OK && i < m->n_nodes; i++) {
        const struct wk_members_node *n = &m->nodes[i];
        if (n->state == WK_MEMBERS_REMOVED)
            continue;
        if (n->id != k->opt.self.id)
            rc = release_check_peer(k, n->id, level, err);
        if (n->level < level)
            unreported = n->id;
    }
    if (rc == WKIM_OK && unreported)
        return wk_fail(err, WKIM_EBUSY,
                       "node %u has not yet reported its new release to the cluster: try again",
                       unreported);
    return rc;
}
