/* GET /message/trace: why did a message not arrive? */
#include "http/api/trace.h"

#include "http/answer.h"
#include "http/api/channel_body.h"
#include "http/api/enforce.h"
#include "http/route.h"

#include <wkim/message.h>

#include <stdio.h>
#include <time.h>

static void trace_answer_unknown(struct wk_req *r, const char *why, int64_t since_ms)
{
    const time_t since_s = (time_t)(since_ms / 1000);
    char text[640], when[32] = "";
    struct tm tm;

    if (gmtime_r(&since_s, &tm))
        (void)strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%SZ", &tm);
    (void)snprintf(text, sizeof(text),
                   "%s: deliveries and refusals are remembered since %s, stored messages are found "
                   "with their channel_id and channel_type",
                   why, when);
    wk_answer_problem(r, 404, WK_JSON_TYPE, text, NULL);
}

bool wk_trace_failed(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_trace *trace = wkim_reply_trace(reply);

    if (wkim_reply_code(reply) != WKIM_ENOTFOUND)
        return wk_enforce_refused(c, reply) || wk_answer_failed(c, reply);
    trace_answer_unknown(c->req, wkim_reply_error(reply),
                         trace ? (int64_t)trace->since_unix_ms : 0);
    return true;
}

static void trace_on(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;
    const wkim_trace *trace = wkim_reply_trace(reply);

    if (wk_trace_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    if (trace)
        wk_jsonbuf_raw(&b, (const char *)trace->json.p, trace->json.n);
    wk_answer_json(c->req, &b);
}

void wk_trace_ask(struct wk_req *r, void (*then)(struct wk_http_call *c, const wkim_reply *reply))
{
    struct wk_message_named m;
    bool enforce;

    wk_message_query(r, &m);
    if (!wk_enforce_query(r, WK_ENFORCE_OURS, &enforce))
        return;
    m.find.enforce = enforce ? 1 : WKIM_ENFORCE_OFF;
    wk_req_call(&r->call, then,
                wkim_message_trace(wk_req_node(r), &m.find, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_message_trace(struct wk_req *r)
{
    wk_trace_ask(r, trace_on);
}
