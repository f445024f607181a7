/* Routes that erase a user and scrub deleted data from a node's files. */
#include "http/manager/operator.h"

#include "http/manager/respond.h"
#include "http/route.h"
#include "node/removal/eraser.h"
#include "node/removal/scrub.h"
#include "node/support/support.h"

#include <wkim/file.h>
#include <wkim/user.h>

struct erase_body {
    wkim_slice uid;
};

static const struct wk_field erase_fields[] = { WK_FIELD(struct erase_body, uid, STR) };
WK_BODY(erase, "eraseReq", erase_fields);

static void erase_call(struct wk_req *r, void (*then)(struct wk_http_call *, const wkim_reply *),
                       int rc)
{
    if (rc == WKIM_EUNSUPPORTED)
        wk_respond_error(r, 409, "upgrade_needed", wkim_last_error()->text);
    else if (wk_req_try(&r->call, then, rc) != WKIM_OK)
        wk_answer_code(r, rc, wkim_last_error()->text);
}

static void erase_on_progress(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    const struct erase_body *posted = r->state;
    const int rc = wkim_reply_code(reply);
    const wkim_erasure p = rc == WKIM_OK ? *wkim_reply_erasure(reply) : WKIM_INIT(wkim_erasure);
    const wkim_slice uid = posted ? posted->uid : wk_req_query(r, "uid");
    char prefix[WKIM_FILE_PREFIX_BYTES];

    wkim_file_prefix(uid, prefix);
    if (rc == WKIM_ENOTFOUND)
        wk_respond_error(r, 404, "not_found", wkim_reply_error(reply));
    else if (rc != WKIM_OK)
        wk_answer_code(r, rc, NULL);
    else
        wk_respond(r, posted ? 202 : 200,
                   json_pack("{s:o, s:s, s:s, s:i, s:i, s:I, s:I, s:I, s:I, s:b}", "uid",
                             wk_doc_text(uid), "file_prefix", prefix, "state",
                             p.finished_ms ? "done" : "running", "slots_done", (int)p.slots_done,
                             "slots_total", (int)p.slots_total, "messages", (json_int_t)p.messages,
                             "memberships", (json_int_t)p.memberships, "started_ms",
                             (json_int_t)p.started_ms, "finished_ms", (json_int_t)p.finished_ms,
                             "keeps_reports",
                             wk_support_rules(wk_req_node(r)).erasure_keeps_reports));
}

static void erase_show(struct wk_req *r, wkim_slice uid)
{
    erase_call(r, erase_on_progress,
               wkim_user_erasure(wk_req_node(r), uid, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_operator_erasure(struct wk_req *r)
{
    erase_show(r, wk_req_query(r, "uid"));
}

static void erase_on_started(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct erase_body *b = c->req->state;

    if (!wk_answer_failed(c, reply))
        erase_show(c->req, b->uid);
}

void wk_operator_erase(struct wk_req *r)
{
    struct erase_body *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (wk_decode_object(r, &wk_body_erase, b) == WKIM_OK)
        erase_call(r, erase_on_started,
                   wk_eraser_start(wk_req_node(r), b->uid, NULL, NULL, wk_req_queue(r),
                                   WKIM_TAG(&r->call)));
}

static void erase_show_scrub(struct wk_req *r, int status)
{
    const struct wk_scrub_status s = wk_scrub_status(wk_req_node(r));
    const char *state = s.started_ms ? "running" : "idle";

    if (s.finished_ms)
        state = s.error.code ? "failed" : "done";
    wk_respond(r, status,
               json_pack("{s:s, s:I, s:I, s:s*}", "state", state, "started_ms",
                         (json_int_t)s.started_ms, "finished_ms", (json_int_t)s.finished_ms,
                         "error", s.error.code ? s.error.text : NULL));
}

void wk_operator_scrub_status(struct wk_req *r)
{
    erase_show_scrub(r, 200);
}

void wk_operator_scrub(struct wk_req *r)
{
    const int rc = wkim_node_scrub(wk_req_node(r), NULL, 0);

    if (rc == WKIM_OK)
        erase_show_scrub(r, 202);
    else if (rc == WKIM_EBUSY)
        wk_respond_error(r, 409, "scrub_running", wkim_last_error()->text);
    else
        wk_answer_code(r, rc, NULL);
}
