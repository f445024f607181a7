#include "node/support/support.h"

#include "control/control.h"
#include "im/erasure/erasure.h"
#include "im/recent.h"
#include "im/refusal.h"
#include "im/relation.h"
#include "node/node.h"

void wk_support_refusals(wkim_node *n, wkim_slice uid, uint32_t limit, struct wk_buf *out)
{
    im_refusals_of_sender(n->im, uid, limit, out);
}

int64_t wk_support_hash(wkim_slice client_msg_no)
{
    return (int64_t)im_recent_no(client_msg_no);
}

struct wk_support_rules wk_support_rules(wkim_node *n)
{
    return (struct wk_support_rules){
        .lists_in_data_source = !im_relations_are_stored(n->im),
        .allowlist_only = !n->im->opt.allowlist_off_of_person,
        .erasure_keeps_reports = im_deletion_of(&n->im->opt).retention.abuse_records,
        .sign_ins_are_recorded = n->im->opt.token_auth && n->im->opt.all_users,
    };
}

int wk_support_list_members(void *node, bool *is_member)
{
    const wkim_node *n = node;
    struct wk_members m;

    if (!n->control)
        return WKIM_OK;
    const int rc = wk_control_document(n->control, &m);

    if (rc != WKIM_OK)
        return rc;
    /* A node that is still awaited has never had a client. */
    for (uint32_t i = 0; i < m.n_nodes; i++)
        if (m.nodes[i].state != WK_MEMBERS_REMOVED && !wk_members_awaits(&m.nodes[i]))
            is_member[m.nodes[i].id] = true;
    wk_members_fini(&m);
    return WKIM_OK;
}
