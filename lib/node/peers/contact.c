/* The first seconds of a member, in which missing peers and leaders prove nothing. */
#include "node/peers/contact.h"

#include "control/control.h"
#include "link/link.h"
#include "node/node.h"

#define CONTACT_MS 15000 /* dials and an election take far less */

bool wk_node_has_just_started(const wkim_node *n)
{
    return n->links && wk_node_now_ms(n) < n->started_ms + CONTACT_MS;
}

bool wk_node_has_served(void *node)
{
    const wkim_node *n = node;

    return atomic_load(&n->ready_ms) != 0;
}

/* The founding of a cluster renews all links, so a lost link says something only after it. */
static bool contact_has_lost(const wkim_node *n, uint16_t id)
{
    const uint64_t ready_ms = atomic_load(&n->ready_ms);
    const uint64_t lost_ms = wk_cluster_link_lost_ms(n->cluster, id);

    return ready_ms && lost_ms &&
           lost_ms + (wk_node_now_ms(n) - ready_ms) >= wk_clock_wall_ms(n->clock);
}

bool wk_node_is_untried(const wkim_node *n, uint16_t id)
{
    struct wk_link_status l;

    return wk_node_has_just_started(n) && id != n->set.node_id &&
           !wk_cluster_linked(n->cluster, id) && !contact_has_lost(n, id) &&
           (!wk_links_status(n->links, id, &l) || l.up || l.why.code == WKIM_OK);
}

bool wk_node_awaits_election(void *node, const struct wk_members_place *place)
{
    const wkim_node *n = node;
    const uint32_t voters = wk_members_voters(place->n_wanted);
    uint32_t possible = 0;

    /* An empty node under a voter's id has no vote. */
    if (n->control && wk_control_wait(n->control).kind != WK_CONTROL_WAITS_NOT)
        return false;
    for (const uint16_t *id = place->wanted; id < place->wanted + voters; id++)
        possible += *id == n->set.node_id || wk_cluster_member_link(n->cluster, *id) ||
                    wk_node_is_untried(n, *id);
    return wk_node_has_just_started(n) && 2 * possible > voters;
}
