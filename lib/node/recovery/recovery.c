/* The public call behind `wkim-server recover`.  Any thread. */
#include "node/node.h"

#include <stdio.h>

#include "control/recovery.h"
#include "im/changes.h"
#include "node/peers/epoch.h"
#include "node/reply.h"
#include "node/backup/restore.h"
#include "node/peers/second_cluster.h"

#define FLAGS ((unsigned)(WKIM_RECOVER_DRY_RUN | WKIM_RECOVER_LOSSY))

struct asked {
    wkim_node *node;
    wkim_queue *queue;
    wkim_reply *reply;
};

static void recovery_done(void *user, const struct wkim_error *result, wkim_slice plan)
{
    struct asked *a = user;
    struct wk_buf json = WK_BUF_INIT;

    wk_buf_bytes(&json, plan.p, plan.n);
    wk_reply_result(a->reply, json.oom ? WKIM_ENOMEM : result->code, 0);
    if (a->reply->code == WKIM_OK)
        wk_reply_fill(a->reply, &json, WK_REPLY_JSON);
    else
        (void)snprintf(a->reply->text, sizeof(a->reply->text), "%s", result->text);
    wk_buf_fini(&json);
    wk_queue_put(a->queue, a->reply);
    wk_queue_unref(a->queue);
    wk_api_leave(a->node);
    wk_free(a);
}

/* Content epochs are times, but one that a wrong clock has made must not be repeated. */
static uint64_t recovery_epoch(const wkim_node *n)
{
    const uint64_t now_ms = wk_clock_wall_ms(n->clock);
    uint64_t latest = wk_node_epoch_now(n, 0), epoch = 0;

    for (uint32_t slot = 0; slot < wk_cluster_slot_count(n->cluster); slot++)
        if (im_epoch_get(n->store, slot, &epoch) == WKIM_OK && epoch > latest)
            latest = epoch;
    return now_ms > latest ? now_ms : latest + 1;
}

static int recovery_check(wkim_node *n, const uint32_t *nodes, size_t count, uint32_t flags,
                          struct wk_node_set *named)
{
    struct wkim_error why;

    if (!nodes || !count)
        return wk_refuse(WKIM_EINVAL, "name the nodes whose data is lost for good");
    if (flags & ~FLAGS)
        return wk_refuse(WKIM_EINVAL, "flags %u are no wkim_recover_flags", flags);
    for (size_t i = 0; i < count; i++) {
        if (!nodes[i] || nodes[i] > WK_NODE_ID_MAX)
            return wk_refuse(WKIM_EINVAL, "the cluster has no node %u", nodes[i]);
        wk_node_set_add(named, (uint16_t)nodes[i]);
    }
    if (n->world)
        return wk_node_refuse_simulated("controller");
    if (!n->control)
        return wk_refuse(WKIM_EUNSUPPORTED, "the node is alone, without a cluster");
    if (wk_second_cluster_lacks_recovery(n, &why))
        return wk_refuse(why.code, "%s", why.text);
    if (wk_node_is_restoring(n))
        return wk_refuse(WKIM_EDENIED,
                         "a restore was under way, so the survivors have only part of "
                         "the data: empty all nodes, and restore the backup again");
    return WKIM_OK;
}

int wkim_node_recover(wkim_node *n, const uint32_t *nodes, size_t count, uint32_t flags,
                      wkim_queue *q, uint64_t tag)
{
    struct wk_recovery_request request = { .lossy = flags & WKIM_RECOVER_LOSSY,
                                           .dry_run = flags & WKIM_RECOVER_DRY_RUN,
                                           .done = recovery_done };
    int rc = wk_api_started(n);

    if (rc == WKIM_OK)
        rc = q ? recovery_check(n, nodes, count, flags, &request.named)
               : wk_refuse(WKIM_EINVAL, "q is NULL");
    if (rc == WKIM_OK)
        rc = wk_api_enter(n);
    if (rc != WKIM_OK)
        return rc;
    struct asked *a = wk_malloc(sizeof(*a));
    wkim_reply *reply = a ? wk_reply_new(WKIM_REPLY_CALL, tag) : NULL;

    request.epoch = recovery_epoch(n);
    request.user = a;
    if (reply) {
        *a = (struct asked){ .node = n, .queue = wk_queue_ref(q), .reply = reply };
        if (wk_control_recover(n->control, &request) == WKIM_OK)
            return WKIM_OK;
        wk_queue_unref(q);
    }
    wkim_reply_free(reply);
    wk_free(a);
    wk_api_leave(n);
    return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
}
