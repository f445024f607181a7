#include "node/recovery/recovery_advice.h"

#include "base/json_write.h"
#include "control/recovery.h"
#include "node/node.h"
#include "node/recovery/refusals.h"
#include "node/backup/restore.h"
#include "node/peers/second_cluster.h"

static void recovery_advise(struct wk_buf *out, const struct wk_recovery_outlook *o)
{
    const bool lossy = o->verdict == WK_RECOVERY_NEEDS_LOSSY;

    wk_buf_printf(out, "{\"key\":\"recovery_possible\",\"survivor\":%u,\"lossy\":%s,\"nodes\":[",
                  o->survivor, lossy ? "true" : "false");
    wk_node_set_print(out, &o->named, ",");
    wk_buf_printf(out, "],\"text\":\"");
    if (o->begun) {
        wk_buf_printf(out, "a recovery is unfinished: unless its command still runs, ");
    } else {
        wk_buf_printf(out, "if the data of %s ",
                      wk_node_set_count(&o->named) > 1 ? "the nodes" : "node");
        wk_node_set_print(out, &o->named, ", ");
        wk_buf_printf(out, " is lost for good, ");
    }
    if (lossy)
        wk_buf_printf(out, "some slots have no replica left: restore a backup, or ");
    wk_buf_printf(out, "run `wkim-server recover ");
    wk_node_set_print(out, &o->named, " ");
    wk_buf_printf(out, "%s` on node %u\"}", lossy ? " --lossy" : "", o->survivor);
}

/* The outlook is some seconds old, and such a node may have started since. */
static bool recovery_names_refuser(wkim_node *n, const struct wk_recovery_outlook *o)
{
    struct wkim_error why;

    for (uint16_t id = 1; !o->begun && id <= WK_NODE_ID_MAX; id++)
        if (wk_node_set_has(&o->named, id) && wk_node_refuses(n, id, &why))
            return true;
    return false;
}

void wk_node_recovery_wait(wkim_node *n, const char *comma, struct wk_buf *out)
{
    const struct wk_recovery_outlook o = wk_control_outlook(n->control);
    struct wkim_error why;

    if (!wk_node_set_count(&o.named) || wk_node_is_restoring(n) || recovery_names_refuser(n, &o) ||
        wk_second_cluster_lacks_recovery(n, &why))
        return;
    if (wk_outlook_lacks_majority(&o)) {
        wk_buf_printf(out, "%s", comma);
        recovery_advise(out, &o);
    } else if (o.verdict == WK_RECOVERY_BLOCKED) {
        wk_buf_printf(out, "%s{\"key\":\"recovery_blocked\",\"reason\":\"", comma);
        wk_json_escape(out, wk_str(o.refusal.text));
        wk_buf_printf(out, "\",\"text\":\"");
        wk_buf_printf(out, "if the missing nodes are lost for good, a recovery has to wait: ");
        wk_json_escape(out, wk_str(o.refusal.text));
        wk_buf_printf(out, "\"}");
    }
}
