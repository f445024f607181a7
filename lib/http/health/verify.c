/* Routes that start and show the verification of this node's data. */
#include "http/health/monitor.h"

#include "http/manager/respond.h"
#include "http/route.h"
#include "node/node.h"
#include "node/replication.h"

json_t *wk_report_verification(wkim_node *n)
{
    const struct wk_verify_status s = wk_verify_status(n->cluster);
    const char *unfinished = s.started_ms ? "running" : "idle";

    return json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:i, s:I, s:i, s:i, s:i, s:i, s:i}", "state",
                     s.finished_ms ? "done" : unfinished, "started_ms", (json_int_t)s.started_ms,
                     "finished_ms", (json_int_t)s.finished_ms, "last_pass_ms",
                     (json_int_t)s.last_pass_ms, "tables_checked", (json_int_t)s.tables_checked,
                     "slots_compared", (json_int_t)s.slots_compared, "slots_left",
                     (int)s.slots_left, "differences", (json_int_t)s.differences, "damaged_tables",
                     (int)s.damaged_tables, "damaged_slots", (int)s.damaged_slots, "disputed_slots",
                     (int)s.disputed_slots, "lossy_slots", (int)s.lossy_slots, "aside_slots",
                     (int)s.aside_slots);
}

void wk_api_cluster_verify_status(struct wk_req *r)
{
    wk_respond(r, 200, wk_report_verification(wk_req_node(r)));
}

void wk_api_cluster_verify_merge(struct wk_req *r)
{
    wk_verify_merge(wk_req_node(r)->cluster);
    wk_api_cluster_verify_status(r);
}

void wk_api_cluster_verify(struct wk_req *r)
{
    wk_verify_now(wk_req_node(r)->cluster);
    wk_api_cluster_verify_status(r);
}
