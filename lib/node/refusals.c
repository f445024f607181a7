/* Tells a refusal from silence.
 *
 * A node without links gets no metadata, so to the rest of it all members look silent.  But a
 * member that refuses it runs, and says why.  So an empty node must not create a cluster in its
 * place, and a removed node must not wait for it. */
#include "node/refusals.h"

#include <stdio.h>

#include "control/control.h"
#include "link/link.h"

static bool refusals_describe(char *text, size_t cap, const char *address, const char *why)
{
    (void)snprintf(text, cap,
                   "a member of a cluster runs at %.60s and refuses this node: %.200s. Correct "
                   "that and restart this node. It creates no cluster while that member runs",
                   address, why);
    return true;
}

bool wk_node_is_refused(const wkim_node *n, char *text, size_t cap)
{
    struct wk_link_status link;
    struct wk_link_sought seed;

    for (uint16_t id = 1; n->links && id < WK_NODES_MAX; id++)
        if (wk_links_status(n->links, id, &link) && link.refused)
            return refusals_describe(text, cap, link.address, link.why.text);
    for (uint32_t i = 0; n->links && wk_links_sought(n->links, i, &seed); i++)
        if (seed.refused && !seed.node && *seed.address)
            return refusals_describe(text, cap, seed.address, seed.why.text);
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
        if (wk_links_status(n->links, id, &link) && link.refused && strstr(link.why.text, words))
            return true;
    return false;
}

bool wk_node_has_wrong_id(const wkim_node *n)
{
    return n->control && wk_control_check_id(n->control, NULL) != WKIM_OK;
}
