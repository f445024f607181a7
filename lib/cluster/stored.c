#include "cluster/stored.h"
#include "cluster/internal.h"

bool wk_stored_slot_is_alone(struct wk_store *store, uint32_t slot)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_raft_conf conf = {};
    int rc = wk_value_get(store, slot, WK_LIT(WK_CONF_ROW), &row);

    if (rc == WKIM_OK)
        rc = wk_raft_conf_decode(&conf, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND || (rc == WKIM_OK && conf.n_voters + conf.n_learners == 1);
}
