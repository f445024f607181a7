/* Who may have a link to this node, and what counts of what it says. */
#include "control/internal.h"
#include "cluster/force.h"
#include "members/repaired.h"

static enum wk_standing meet_standing(const struct wk_members *m, const struct wk_members_claim *c)
{
    const struct wk_members_node *n = wk_members_node(m, c->id);

    if (!n)
        return WK_STANDING_STRANGER;
    if (n->state == WK_MEMBERS_REMOVED)
        return WK_STANDING_REMOVED;
    if (wk_members_awaits(n))
        return WK_STANDING_MEMBER; /* it votes for the controller before it joins */
    return memcmp(n->uuid, c->uuid, sizeof(n->uuid)) ? WK_STANDING_STRANGER : WK_STANDING_MEMBER;
}

/* The document says it, and the copy of this node may be the older one: it is asked again with
 * every new one. */
void wk_control_meet_again(struct wk_control *k)
{
    const struct wk_members *m = wk_control_m(k);

    pthread_mutex_lock(&k->lock);
    for (uint16_t i = 1; k->belongs && i < WK_NODES_MAX; i++)
        if (k->met[i].id)
            wk_cluster_set_standing(k->cluster, i, meet_standing(m, &k->met[i]));
    pthread_mutex_unlock(&k->lock);
    for (uint32_t i = 0; k->belongs && i < m->n_nodes; i++) {
        const struct wk_members_node *n = &m->nodes[i];

        if (!wk_members_is_lost(n))
            continue;
        /* No merge waits for it.  If its old data is back, it hears why at its next dial. */
        wk_cluster_set_standing(k->cluster, n->id, WK_STANDING_REMOVED);
        if (!wk_control_has_new_data(k, n))
            wk_cluster_end_link(k->cluster, n->id);
    }
}

bool wk_control_gave_up(struct wk_control *k, const struct wk_members_claim *c)
{
    pthread_mutex_lock(&k->lock);
    const bool gave_up = k->belongs && wk_members_gave_up(&k->newest->m, c);

    pthread_mutex_unlock(&k->lock);
    return gave_up;
}

uint16_t wk_control_refuser(struct wk_control *k, uint16_t dialled,
                            const struct wk_members_claim *c, struct wkim_error *why)
{
    uint16_t id = dialled ? dialled : c->id;

    pthread_mutex_lock(&k->lock);
    if (k->newest)
        id = wk_members_refuser(&k->newest->m, dialled, c, why);
    pthread_mutex_unlock(&k->lock);
    return id;
}

/* Restored data is older than what the node has told before. */
static void meet_note(struct wk_members_claim *last, const struct wk_members_claim *c)
{
    const uint64_t position = last->log_position;
    const bool same = memcmp(last->uuid, c->uuid, sizeof(c->uuid)) == 0;

    *last = *c;
    if (same && position > c->log_position && c->log_position != WK_MEMBERS_LOG_REPAIRED)
        last->log_position = position;
}

void wk_control_meet_told(struct wk_control *k, const struct wk_members_claim *c)
{
    struct wk_members_claim *met = &k->met[c->id];

    pthread_mutex_lock(&k->lock);
    if (met->id && met->boot == c->boot) {
        const uint32_t release = met->release; /* a pulse does not repeat it */
        meet_note(met, c);
        met->release = release;
    }
    pthread_mutex_unlock(&k->lock);
}

void wk_control_met_before(struct wk_control *k, const struct wk_members_claim *c)
{
    k->met[c->id] = *c;
}

void wk_control_position(struct wk_control *k)
{
    struct wk_wal_stats log = { 0 };

    wk_cluster_log_stats(k->cluster, &log);
    pthread_mutex_lock(&k->lock);
    k->own.log_position = log.position;
    pthread_mutex_unlock(&k->lock);
}

enum wk_members_verdict wk_control_meet(struct wk_control *k, const struct wk_members_claim *c,
                                        bool proved, struct wkim_error *err)
{
    static const struct wk_members none;
    enum wk_members_verdict v;

    WK_ASSERT(c->id > 0 && c->id < WK_NODES_MAX);
    pthread_mutex_lock(&k->lock);
    const struct wk_members *m = k->belongs ? &k->newest->m : &none;
    const struct wk_members_known known = { .answers = k->met[c->id].id != 0 &&
                                                       wk_cluster_linked(k->cluster, c->id),
                                            .last = k->met[c->id] };
    v = wk_members_identify(m, c, &known, err);
    if (proved && v <= WK_MEMBERS_REPLACES) {
        meet_note(&k->met[c->id], c);
        wk_cluster_set_standing(k->cluster, c->id,
                                k->belongs ? meet_standing(m, c) : WK_STANDING_MEMBER);
    }
    pthread_mutex_unlock(&k->lock);
    return v;
}

bool wk_control_has_new_data(struct wk_control *k, const struct wk_members_node *n)
{
    pthread_mutex_lock(&k->lock);
    const struct wk_members_claim *seen = n->id == k->own.id ? &k->own : &k->met[n->id];
    const bool differs =
        seen->id && !wk_members_awaits(n) && memcmp(seen->uuid, n->uuid, sizeof(n->uuid)) != 0;
    pthread_mutex_unlock(&k->lock);
    return differs;
}

void wk_control_self(struct wk_control *k, struct wk_members_claim *out)
{
    pthread_mutex_lock(&k->lock);
    *out = k->own;
    out->generation = (uint32_t)(wk_control_member(k) >> 16);
    pthread_mutex_unlock(&k->lock);
}
