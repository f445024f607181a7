/* A node that cannot know what happened waits.  Here the operator tells it, once: nothing of that
 * is stored, so it cannot decide again at the next accident. */
#include "node/recovery/proceed.h"

#include <stdio.h>

#include "control/recovery.h"
#include "node/files/owner.h"
#include "node/recovery/refusals.h"
#include "node/reply.h"
#include "node/peers/second_cluster.h"

#define CREATE "create_cluster"
#define REPLACE "replace_data"
#define KEEP "keep_cluster"
#define TAKE "take_attachments"
#define NOTHING "this node waits for nothing that can be given up: see `wkim-server status`"

static void proceed_name_nodes(const struct wk_note *note, char *out, size_t cap)
{
    size_t used = (size_t)snprintf(out, cap, note->n_nodes ? "the nodes" : "the silent nodes");

    for (uint32_t i = 0; i < note->n_nodes && used < cap; i++)
        used += (size_t)snprintf(out + used, cap - used, "%s %u", i ? "," : "", note->nodes[i]);
}

/* A slot of one or two replicas has a single voter. */
static const char *proceed_warn_of_single_voter(const wkim_node *n)
{
    uint32_t nodes = 1;

    for (uint16_t id = 1; id < WK_NODES_MAX; id++)
        nodes += wk_cluster_linked(n->cluster, id);
    return nodes >= 3 ? ""
                      : " Until the cluster has three nodes, a single node acknowledges all "
                        "writes, and they can be lost with its disk.";
}

/* The cluster may need this node's old data only because another member has no link. */
static bool proceed_describe_refusal(wkim_node *n, const struct wk_note *awaited,
                                     struct wk_proceeding *out)
{
    struct wkim_error why;

    for (const uint16_t *id = awaited->nodes; id < awaited->nodes + awaited->n_nodes; id++) {
        if (!wk_node_refuses(n, *id, &why))
            continue;
        (void)snprintf(out->text, sizeof(out->text),
                       "node %u runs, or did a moment ago, so nothing is given up: %s", *id,
                       why.text);
        return true;
    }
    return false;
}

static void proceed_describe_empty(wkim_node *n, const struct wk_control_wait *wait,
                                   struct wk_proceeding *out)
{
    char nodes[120];

    if (wait->kind == WK_CONTROL_WAITS_FOR_NODES &&
        wk_node_is_refused(n, out->text, sizeof(out->text)))
        return;
    if (wait->kind != WK_CONTROL_WAITS_FOR_NODES &&
        proceed_describe_refusal(n, &wait->awaited, out))
        return;
    proceed_name_nodes(&wait->awaited, nodes, sizeof(nodes));
    if (n->lacks_id) {
        (void)snprintf(out->text, sizeof(out->text),
                       "this node has no id: set its cluster.nodeId, restart it, and try again");
    } else if (wait->kind == WK_CONTROL_WAITS_FOR_NODES) {
        out->action = CREATE;
        (void)snprintf(out->text, sizeof(out->text),
                       "This node will create a new, empty cluster, and the empty nodes that reach "
                       "it will join. That gives up all data on %s and on any disk that is not "
                       "mounted: those nodes can join only with an empty data directory.%s",
                       nodes, proceed_warn_of_single_voter(n));
    } else if (wait->kind == WK_CONTROL_WAITS_FOR_OLD_DATA) {
        out->action = REPLACE;
        (void)snprintf(
            out->text, sizeof(out->text),
            "This node will join with no data, and its old data directory will be "
            "refused for good. Messages that only that directory has are lost. Slots "
            "that need it for their majority stay down until you run "
            "`wkim-server recover` on a survivor, or restore a backup. The cluster waits for %s.",
            nodes);
    } else {
        (void)snprintf(
            out->text, sizeof(out->text),
            "the cluster has no majority, so it cannot admit this node: start %s with "
            "their data. If that is lost for good, run `wkim-server recover` on a survivor. "
            "See docs/operations/recovery.md#a-node-is-empty",
            nodes);
    }
}

static void proceed_describe_second(wkim_node *n, struct wk_proceeding *out)
{
    struct wk_note note = { 0 };
    struct wk_members m;
    struct wkim_error why;
    char nodes[120];

    if (wk_second_cluster_lacks_recovery(n, &why)) {
        (void)snprintf(out->text, sizeof(out->text), "%s", why.text);
        return;
    }
    if (wk_control_document(n->control, &m) == WKIM_OK) {
        note = wk_second_cluster_note(n, &m);
        wk_members_fini(&m);
    }
    proceed_name_nodes(&note, nodes, sizeof(nodes));
    out->action = KEEP;
    (void)snprintf(out->text, sizeof(out->text),
                   "This node's cluster will serve again. That gives up the data on %s, which "
                   "belongs to another cluster. Stop that cluster first, so that no user reaches "
                   "it. Its nodes can join only with an empty data directory.%s",
                   nodes, proceed_warn_of_single_voter(n));
}

static void proceed_for_attachments(wkim_node *n, wkim_slice confirmed, struct wk_proceeding *out)
{
    const char *gives_up = wk_file_owner_offer(n);

    if (!gives_up)
        return;
    out->action = TAKE;
    (void)snprintf(out->text, sizeof(out->text), "%s", gives_up);
    if (!wk_slice_eq(confirmed, WK_LIT(TAKE)))
        return;
    wk_log(&n->log, WK_LOG_WARN, "node", "proceeds", "action=%s text=\"%s\"", TAKE, gives_up);
    wk_file_owner_choose(n);
}

void wk_node_proceed(wkim_node *n, wkim_slice confirmed, struct wk_proceeding *out)
{
    *out = (struct wk_proceeding){ .text = NOTHING };
    const bool is_member = !n->control || wk_control_wait(n->control).kind == WK_CONTROL_WAITS_NOT;

    if (is_member && !wk_cluster_is_apart(n->cluster))
        proceed_for_attachments(n, confirmed, out);
    if (out->action)
        return;
    if (!n->control || !n->second_cluster)
        return;
    const struct wk_control_wait wait = wk_control_wait(n->control);

    if (wait.kind != WK_CONTROL_WAITS_NOT)
        proceed_describe_empty(n, &wait, out);
    else if (wk_cluster_is_apart(n->cluster))
        proceed_describe_second(n, out);
    if (!out->action || !wk_slice_eq(confirmed, wk_str(out->action)))
        return;
    wk_log(&n->log, WK_LOG_WARN, "node", "proceeds", "action=%s text=\"%s\"", out->action,
           out->text);
    wk_second_cluster_keep(n, wait.kind == WK_CONTROL_WAITS_NOT);
    if (wait.kind == WK_CONTROL_WAITS_NOT)
        wk_control_discard_awaited(n->control);
    else
        wk_control_proceed(n->control, wait.kind);
}

int wk_node_proceed_call(wkim_node *n, wkim_queue *q, uint64_t tag)
{
    struct wkim_reply *r = wk_reply_new(WKIM_REPLY_CALL, tag);
    struct wk_proceeding offered, taken;

    if (!r)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    wk_node_proceed(n, wk_slice(NULL, 0), &offered);
    const char *action = offered.action ? offered.action : "";

    wk_node_proceed(n, wk_str(action), &taken);
    const bool done = taken.action && strcmp(taken.action, action) == 0;

    wk_reply_result(r, done ? WKIM_OK : WKIM_EDENIED, 0);
    if (!done)
        (void)snprintf(r->text, sizeof(r->text), "%.*s", (int)sizeof(r->text) - 1,
                       taken.action ? NOTHING : taken.text);
    wk_queue_put(q, r);
    return WKIM_OK;
}
