/* Starts and shows the verification of this node's data (cluster/verify.h). */
#include "node/health/health.h"

#include "base/json.h"
#include "node/files/check.h"
#include "node/peers/replication.h"
#include "node/reply.h"

json_t *wk_report_verification(wkim_node *n)
{
    struct wk_verify_status s = wk_verify_status(n->cluster);
    const char *unfinished = s.started_ms ? "running" : "idle";

    if (wk_file_check_losses(n).is_verifying)
        s.finished_ms = 0;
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

int wkim_node_verify(wkim_node *n, int action, wkim_queue *q, uint64_t tag)
{
    struct wk_buf out = WK_BUF_INIT;
    const int rc = wk_api_started(n);

    if (rc != WKIM_OK)
        return rc;
    if (n->world)
        return wk_node_refuse_simulated("files");
    if (action == WKIM_VERIFY_START) {
        wk_file_check_ask(n, WK_FILE_PASS_ALL);
        wk_verify_now(n->cluster);
    } else if (action == WKIM_VERIFY_MERGE) {
        wk_verify_merge(n->cluster);
    } else if (action != WKIM_VERIFY_STATUS) {
        return wk_refuse(WKIM_EINVAL, "action %d is no wkim_verify_action", action);
    }
    json_t *report = wk_report_verification(n);

    wk_json_dump(&out, report, 0);
    json_decref(report);
    return wk_reply_at_once(&out, q, tag);
}
