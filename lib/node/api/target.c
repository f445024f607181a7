#include "node/api/target.h"

int wk_api_target(struct wk_api_target *t, struct wkim_node *n, uint8_t type, wkim_slice channel_id,
                  wkim_slice login_uid)
{
    int rc = wk_api_ready(n, channel_id);

    *t = (struct wk_api_target){ .node = n };
    if (rc == WKIM_OK)
        rc = wk_api_check_given("login_uid", login_uid.p, login_uid.n);
    if (rc != WKIM_OK)
        return rc;
    wk_channel_id_put(&t->id, type, channel_id, login_uid, false);
    t->key = (struct wk_channel_key){ type, wk_buf_slice(&t->id) };
    rc = wk_api_channel_slot(n, type, &t->id, &t->slot);
    if (rc != WKIM_OK)
        wk_buf_fini(&t->id);
    return rc;
}

int wk_api_target_send(struct wk_api_target *t, uint16_t op, uint8_t layout,
                       void (*fill)(struct wk_api_call *a, struct wkim_reply *r), wkim_queue *q,
                       uint64_t tag)
{
    wk_buf_fini(&t->id);
    return wk_api_send(t->node, t->enforced ? IM_READ_AS : op, t->slot, &t->request, layout, fill,
                       wk_slice(NULL, 0), q, tag);
}
