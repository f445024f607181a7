/* GET /cluster/status.  With `wait`, it asks all members for their status until the barrier is
 * passed (node/health/barrier.c). */
#include "http/health/monitor.h"

#include "base/clock.h"
#include "base/mem.h"
#include "http/manager/relay.h"
#include "http/manager/respond.h"
#include "http/route.h"
#include "http/text.h"
#include "node/health/barrier.h"

#define WAIT_MAX_S 300
#define PAUSE_US 50000

struct wait {
    struct wk_barrier barrier;
    uint64_t until_ms;
};

static void wait_answer(struct wk_req *r, bool at_rest, json_t *waits)
{
    json_t *status;
    const int rc = wk_api_status_document(r->thread->http, &status);

    if (rc == WKIM_OK && json_object_set(status, "waits", waits) == 0 &&
        json_object_set_new(status, "at_rest", json_boolean(at_rest)) == 0) {
        wk_respond(r, 200, status);
        return;
    }
    json_decref(status);
    wk_answer_code(r, rc == WKIM_OK ? WKIM_ENOMEM : rc, NULL);
}

/* A cluster at rest passes even without any time, because only a pause counts as waiting. */
static void wait_judge(struct wk_req *r, json_t *answers)
{
    struct wait *w = wk_relay_user(r);

    wk_status_free(r->cluster);
    r->cluster = NULL;
    if (!wk_req_cluster(r))
        return;
    json_t *waits = json_array();
    const enum wk_barrier_state state =
        wk_barrier_step(&w->barrier, wk_req_node(r), r->cluster, answers, waits);
    const bool pauses = state == WK_BARRIER_WAITS;

    if (state == WK_BARRIER_PASSED || (pauses && wk_now_ms() >= w->until_ms))
        wait_answer(r, !pauses, waits);
    else if (!wk_req_after(r, pauses ? PAUSE_US : 0, wk_relay_again))
        wk_answer_code(r, WKIM_ESTOPPED, NULL);
    json_decref(waits);
}

/* The outbox is read after the applied indexes, so it has the rows of all those entries. */
static json_t *wait_report(void *http, int *code)
{
    struct wk_http *h = http;
    json_t *status;

    if (wk_api_status_document(h, &status) == WKIM_OK &&
        json_object_set_new(status, "unfinished", wk_barrier_report(h->node)) == 0)
        return status;
    json_decref(status);
    *code = 503;
    return wk_doc_error("no_report", "it is stopping, or has no memory");
}

static void wait_for_rest(struct wk_req *r)
{
    uint64_t seconds;

    if (wk_req_query_has(r, "on_node")) {
        wk_answer_error(r, "wait asks all nodes, so leave out on_node");
        return;
    }
    if (r->relayed) {
        wk_respond_later(r, WK_WORK_FILES, wait_report, r->thread->http);
        return;
    }
    if (!wk_text_u64(wk_req_query(r, "wait"), &seconds) || seconds > WAIT_MAX_S) {
        wk_answer_error(r, "wait must be a number of seconds from 0 to 300");
        return;
    }
    if (!wk_req_cluster(r))
        return;
    struct wait *w = wk_req_alloc(r, sizeof(*w));
    uint64_t *marks = wk_req_alloc(r, r->cluster->slot_count * sizeof(*marks));

    if (!w || !marks) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    *w = (struct wait){ .barrier.marks = marks, .until_ms = wk_now_ms() + seconds * 1000 };
    wk_relay_poll(r, wait_judge, w);
}

void wk_api_cluster_status(struct wk_req *r)
{
    json_t *status;

    if (wk_req_query_has(r, "wait")) {
        wait_for_rest(r);
        return;
    }
    const int rc = wk_api_status_document(r->thread->http, &status);
    char *text = rc == WKIM_OK ? wk_json_dup(status) : NULL;

    if (text)
        wk_answer_text(r, 200, WK_JSON_TYPE, text);
    else
        wk_answer_code(r, rc == WKIM_OK ? WKIM_ENOMEM : rc, NULL);
    wk_free(text);
    json_decref(status);
}
