/* A member that lost its data may have founded a second cluster before the others reached it.  When
 * they do, it takes no more writes.  A mark in the data directory keeps that over a restart.
 *
 * A restored or imported cluster is a second one on purpose.  It gives way only to members that
 * still have their majority. */
#include "node/links.h"

#include "control/control.h"
#include "im/changes.h"
#include "node/data.h"
#include "node/restore.h"

#define MARK "SECOND_CLUSTER"

struct claim {
    struct wk_read_job job;
    struct wkim_node *node;
    uint64_t by;
    bool majority;
};

static bool cluster_has(const struct wk_members_node *node)
{
    return node && node->state != WK_MEMBERS_REMOVED && !wk_members_awaits(node);
}

bool wk_node_counts(void *node, uint16_t id, bool *majority)
{
    const struct wkim_node *n = node;
    struct wk_members m;

    if (wk_control_document(n->control, &m) != WKIM_OK)
        return false;
    const bool counts = cluster_has(wk_members_node(&m, id));
    const struct wk_members_place *place = &m.control.place;
    const uint32_t voters = wk_members_voters(place->n_wanted);
    uint32_t linked = 0;

    for (const uint16_t *v = place->wanted; v < place->wanted + voters; v++)
        linked += *v == n->set.node_id || wk_cluster_linked(n->cluster, *v);
    *majority = 2 * linked > voters;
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

/* Only a restore or an import gives slots a content epoch. */
static bool cluster_is_restored(const struct wkim_node *n)
{
    uint64_t epoch = 0;

    for (uint32_t slot = 0; !epoch && slot < wk_cluster_slot_count(n->cluster); slot++)
        (void)im_epoch_get(n->store, slot, &epoch);
    return epoch || wk_node_is_restoring(n);
}

static void cluster_weigh_claim(struct wk_read_job *job)
{
    const struct claim *c = WK_CONTAINER(job, struct claim, job);
    struct wkim_node *n = c->node;
    wkim_error err = { 0 };

    if (job->stopping || (!c->majority && cluster_is_restored(n)))
        return;
    atomic_store(&n->claimed_by[c->by], true);
    if (!cluster_outnumbered(n) || atomic_exchange(&n->displaced, true))
        return;
    wk_cluster_set_apart(n->cluster, true);
    wk_log(&n->log, WK_LOG_ERROR, "node", "second_cluster",
           "by=%u text=\"this node is a member of another cluster and takes no more writes: see "
           "wkim-server status\"",
           (unsigned)c->by);
    if (wk_mark_write(n->data_dir, MARK, &c->by, &err) != WKIM_OK)
        wk_log(&n->log, WK_LOG_ERROR, "node", "second_cluster_not_kept", "reason=\"%s\"", err.text);
}

static void cluster_free_claim(struct wk_read_job *job)
{
    wk_free(WK_CONTAINER(job, struct claim, job));
}

/* A shard must not wait for the disk.  If the job is refused, the next dial repeats the claim. */
void wk_node_claimed(void *node, uint16_t by, bool majority)
{
    struct wkim_node *n = node;
    struct claim *c = atomic_load(&n->displaced) ? NULL : wk_malloc(sizeof(*c));

    if (!c)
        return;
    *c = (struct claim){ .job = { .run = cluster_weigh_claim, .done = cluster_free_claim },
                         .node = n,
                         .by = by,
                         .majority = majority };
    if (wk_readers_submit(n->readers, &c->job) != WKIM_OK)
        wk_free(c);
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
