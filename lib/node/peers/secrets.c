#include "node/peers/secrets.h"
#include "control/control.h"

#define SECRETS_SLOT 0

int wk_node_secrets_get(struct wkim_node *n, wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;

    return wk_api_send(n, IM_SECRETS_GET, SECRETS_SLOT, &in, WK_REPLY_JSON, NULL, wk_slice(NULL, 0),
                       q, tag);
}

int wk_node_secrets_swap(struct wkim_node *n, wkim_slice expected, wkim_slice value, wkim_queue *q,
                         uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;

    wk_buf_str(&in, expected);
    wk_buf_bytes(&in, value.p, value.n);
    return wk_api_send(n, IM_SECRETS_SWAP, SECRETS_SLOT, &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, tag);
}

int wk_node_secrets_members(const struct wkim_node *n, bool members[WK_NODES_MAX])
{
    struct wk_members m;

    if (wk_control_document(n->control, &m) != WKIM_OK)
        return WKIM_ENOMEM;
    memset(members, 0, WK_NODES_MAX * sizeof(*members));
    for (uint32_t i = 0; i < m.n_nodes; i++)
        members[m.nodes[i].id] =
            m.nodes[i].state != WK_MEMBERS_REMOVED && !wk_members_awaits(&m.nodes[i]);
    wk_members_fini(&m);
    return WKIM_OK;
}
