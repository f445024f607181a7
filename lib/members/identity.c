/* Node ids are typed by people, data is copied, restored and lost: who may speak under an id? */
#include "members/internal.h"
#include "base/level.h"
#include "members/recovery.h"
#include "members/repaired.h"

static bool identity_same(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, WK_MEMBERS_UUID_BYTES) == 0;
}

/* Its data goes from one start to the next without the one that others have seen in between. */
static bool identity_skips(const struct wk_members_claim *c, uint64_t seen)
{
    uint64_t later = c->boot;

    for (size_t i = 0; i < WK_MEMBERS_EARLIER_BOOTS && c->earlier[i] && later > seen; i++)
        later = c->earlier[i];
    return later < seen;
}

/* Its data is older than what others have heard of it: it may have voted, or kept an entry, that it
 * does not know of any more.  How far its log was is compared over a restart only: what a running
 * node says in its next hello may be older than what its last pulse said. */
static bool identity_rolled_back(const struct wk_members_claim *c,
                                 const struct wk_members_claim *last)
{
    return last->id == c->id && identity_same(last->uuid, c->uuid) &&
           (identity_skips(c, last->boot) ||
            (c->boot > last->boot && c->log_position < last->log_position &&
             c->log_position != WK_MEMBERS_LOG_REPAIRED));
}

/* The id has no member with this data. */
static enum wk_members_verdict identity_unknown(const struct wk_members *m,
                                                const struct wk_members_node *n,
                                                const struct wk_members_claim *c,
                                                struct wkim_error *err)
{
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (!identity_same(m->nodes[i].uuid, c->uuid))
            continue;
        wk_fail(err, WKIM_EDENIED,
                "the data of this node belongs to node %u: set cluster.nodeId to %u, or begin with "
                "empty data",
                m->nodes[i].id, m->nodes[i].id);
        return WK_MEMBERS_RENAMED;
    }
    if (!n || wk_members_awaits(n))
        return WK_MEMBERS_NEW;
    wk_fail(err, WKIM_OK, "node %u has new data: what it held and voted for before counts as lost",
            c->id);
    return WK_MEMBERS_REPLACES;
}

/* Data counts wherever it runs, and under any id.  Data that is known to be outdated serves nobody,
 * and must not keep the others from going on without it. */
uint16_t wk_members_refuser(const struct wk_members *m, uint16_t dialled,
                            const struct wk_members_claim *c, struct wkim_error *why)
{
    const struct wk_members_node *owner = NULL;

    for (const struct wk_members_node *n = m->nodes; n < m->nodes + m->n_nodes; n++)
        if (identity_same(n->uuid, c->uuid))
            owner = n;
    if (owner && owner->id != c->id) {
        wk_fail(why, WKIM_EDENIED,
                "the data of node %u runs with cluster.nodeId %u: set that to %u", owner->id, c->id,
                owner->id);
        return owner->id;
    }
    if (wk_members_gave_up(m, c) || strstr(why->text, WK_MEMBERS_OLD_COPY))
        return 0;
    if (owner)
        return owner->id;
    return c->id == dialled ? dialled : 0;
}

enum wk_members_verdict wk_members_identify(const struct wk_members *m,
                                            const struct wk_members_claim *c,
                                            const struct wk_members_known *known,
                                            struct wkim_error *err)
{
    const struct wk_members_node *n = wk_members_node(m, c->id);
    const struct wk_members_claim *last = &known->last;

    if (!wk_members_uuid_none(c->cluster) && wk_members_founded(m) &&
        !identity_same(c->cluster, m->cluster)) {
        wk_fail(err, WKIM_EDENIED,
                "node %u belongs to another cluster: check the addresses in cluster.initNodes and "
                "cluster.seed; to move it here, begin with empty data",
                c->id);
        return WK_MEMBERS_FOREIGN;
    }
    if (wk_members_gave_up(m, c)) {
        wk_fail(err, WKIM_EDENIED,
                WK_MEMBERS_GIVEN_UP " of node %u: keep it, and let the "
                "node begin with an empty data directory",
                c->id);
        return WK_MEMBERS_ROLLED_BACK;
    }
    if (known->answers && (!identity_same(last->uuid, c->uuid) || last->boot != c->boot)) {
        wk_fail(err, WKIM_EEXIST,
                "duplicate_node_id: another node answers as node %u; give each node its own "
                "cluster.nodeId, and never start a copy of its data",
                c->id);
        return WK_MEMBERS_TWICE;
    }
    if (c->level < WK_LEVEL_FLOOR) {
        wk_fail(err, WKIM_EDENIED,
                "node %u runs a release before " WK_LEVEL_FLOOR_RELEASE ": stop all nodes, or go "
                "through " WK_LEVEL_FLOOR_RELEASE ". Do not run recover. "
                "See " WK_LEVEL_FLOOR_MANUAL,
                c->id);
        return WK_MEMBERS_TOO_OLD;
    }
    if (c->level < m->level) {
        wk_fail(err, WKIM_EDENIED,
                "node %u can write feature level %u, the cluster is at %u: install a newer release "
                "on it",
                c->id, c->level, m->level);
        return WK_MEMBERS_TOO_OLD;
    }
    if (!n || !identity_same(n->uuid, c->uuid))
        return identity_unknown(m, n, c, err);
    if (n->state == WK_MEMBERS_REMOVED) {
        wk_fail(err, WKIM_EDENIED,
                "node %u was removed from the cluster: to join again it has to begin with empty "
                "data",
                c->id);
        return WK_MEMBERS_GONE;
    }
    if (identity_rolled_back(c, last)) {
        wk_fail(err, WKIM_EDENIED,
                "node %u runs on " WK_MEMBERS_OLD_COPY " its data: keep that, and let it "
                "begin with empty data only if the others serve all slots",
                c->id);
        return WK_MEMBERS_ROLLED_BACK;
    }
    return WK_MEMBERS_KNOWN;
}
