/* Tells a refusal from silence.
 *
 * A node without links gets no metadata, so to the rest of it all members look silent.  But a
 * member that refuses it runs, and says why.  So an empty node must not create a cluster in its
 * place, no command may give up its data, and a removed node must not wait for it. */
#include "node/recovery/refusals.h"

#include <stdio.h>

#include "control/control.h"
#include "link/link.h"

bool wk_node_refuses(void *node, uint16_t id, struct wkim_error *why)
{
    const wkim_node *n = node;
    struct wk_link_status link;

    if (!n->links || wk_cluster_linked(n->cluster, id) || !wk_links_status(n->links, id, &link))
        return false;
    *why = link.refusal.why;
    return link.refusal.stands;
}

/* Nodes that are all empty lose nothing if one of them creates a cluster. */
static bool refusals_describe(char *text, size_t cap, const struct wk_link_refusal *r)
{
    if (!r->stands || r->is_empty)
        return false;
    (void)snprintf(text, cap,
                   "a member of a cluster runs at %.60s and refuses this node: %.200s. Correct "
                   "that and restart this node. It creates no cluster while that member runs",
                   r->address, r->why.text);
    return true;
}

bool wk_node_is_refused(const wkim_node *n, char *text, size_t cap)
{
    struct wk_link_status link;
    struct wk_link_sought seed;

    for (uint16_t id = 1; n->links && id < WK_NODES_MAX; id++)
        if (wk_links_status(n->links, id, &link) && refusals_describe(text, cap, &link.refusal))
            return true;
    for (uint32_t i = 0; n->links && wk_links_sought(n->links, i, &seed); i++)
        if (!seed.node && *seed.address && refusals_describe(text, cap, &seed.refusal))
            return true;
    return false;
}

/* Every release words it so (members/identity.c). */
bool wk_node_is_told_removed(const wkim_node *n)
{
    struct wk_link_status link;
    char words[64];

    (void)snprintf(words, sizeof(words), "node %u was removed from the cluster",
                   (unsigned)n->set.node_id);
    for (uint16_t id = 1; n->links && id < WK_NODES_MAX; id++)
        if (wk_links_status(n->links, id, &link) && link.refusal.stands &&
            strstr(link.refusal.why.text, words))
            return true;
    return false;
}

bool wk_node_has_wrong_id(const wkim_node *n)
{
    return n->control && wk_control_check_id(n->control, NULL) != WKIM_OK;
}
