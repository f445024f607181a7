#include "cluster/stored.h"
#include "cluster/internal.h"

int wk_stored_members(struct wk_store *store, uint32_t slot, struct wk_raft_conf *out)
{
    struct wk_buf row = WK_BUF_INIT;
    int rc = wk_value_get(store, slot, WK_LIT(WK_CONF_ROW), &row);

    if (rc == WKIM_OK && wk_raft_conf_decode(out, wk_buf_slice(&row)) != WKIM_OK)
        rc = WKIM_ECORRUPT;
    wk_buf_fini(&row);
    return rc;
}

bool wk_stored_slot_is_alone(struct wk_store *store, uint32_t slot)
{
    struct wk_raft_conf conf = {};
    const int rc = wk_stored_members(store, slot, &conf);

    return rc == WKIM_ENOTFOUND || (rc == WKIM_OK && conf.n_voters + conf.n_learners == 1);
}
