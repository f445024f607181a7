/* WKIM_CLUSTER_UPGRADE: raises the feature level of a cluster or of a single node. */
#include "node/peers/level.h"
#include <stdio.h>
#include "control/control.h"
#include "node/reply.h"
#include "store/level.h"

static int upgrade_alone(struct wkim_node *n, struct wkim_error *err)
{
    pthread_mutex_lock(&n->api_lock);
    const int rc = wk_store_raise_level(n->store, WK_LEVEL_NEWEST, err);
    pthread_mutex_unlock(&n->api_lock);
    if (rc == WKIM_OK)
        wk_node_level_reached(n, WK_LEVEL_NEWEST);
    return rc;
}

/* The caller may use new features at once, even if the new document arrives after the reply. */
static void upgrade_fill_reply(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        wk_node_level_reached(a->node, WK_LEVEL_NEWEST);
    else if (a->call.out.n)
        snprintf(r->text, sizeof(r->text), "%.*s", (int)a->call.out.n, (const char *)a->call.out.p);
}

static int upgrade_propose(struct wkim_node *n, wkim_queue *q, uint64_t tag)
{
    const struct wk_members_command c = { .op = WK_MEMBERS_LEVEL, .level = WK_LEVEL_NEWEST };
    struct wk_buf in = WK_BUF_INIT;

    wk_members_command(&in, &c);
    return wk_api_send(n, WK_CONTROL_CHANGE, WK_SLOT_CONTROL, &in, WK_REPLY_NONE,
                       upgrade_fill_reply, wk_slice(NULL, 0), q, tag);
}

int wk_node_upgrade(struct wkim_node *n, wkim_queue *q, uint64_t tag)
{
    const bool needed = wkim_node_level(n) < WK_LEVEL_NEWEST;
    struct wkim_error err = { 0 };
    int rc = WKIM_OK;

    if (needed && n->control) {
        struct wk_members m;
        if (wk_control_document(n->control, &m) != WKIM_OK)
            return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
        rc = wk_control_check_level(n->control, &m, WK_LEVEL_NEWEST, &err);
        wk_members_fini(&m);
        if (rc == WKIM_OK)
            return upgrade_propose(n, q, tag);
    }
    struct wkim_reply *r = wk_reply_new(WKIM_REPLY_CALL, tag);
    if (!r)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    if (needed && !n->control)
        rc = upgrade_alone(n, &err);
    wk_reply_result(r, rc, 0);
    snprintf(r->text, sizeof(r->text), "%.*s", (int)sizeof(r->text) - 1, err.text);
    wk_queue_put(q, r);
    return WKIM_OK;
}
