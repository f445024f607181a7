#include "http/api/coded.h"

#include "http/answer.h"
#include "http/decode.h"
#include "node/service/charged.h"
#include "node/node.h"

#include <inttypes.h>
#include <stdio.h>
#include <wkim/update.h>

void wk_refuse_by(struct wk_req *r, const struct wk_error_row *rows, int rc, const char *refusal,
                  const char *text)
{
    while (rows->rc != rc && rows->rc != WKIM_OK)
        rows++;
    if (!rows->status)
        wk_answer_code(r, rc, text);
    else if (!rows->code)
        wk_answer_problem(r, rows->status, WK_JSON_TYPE, text, NULL);
    else
        wk_answer_coded(r, rows->status, refusal && rows->rc != WKIM_OK ? refusal : rows->code,
                        text);
}

void wk_coded_refuse(struct wk_req *r, int rc, const char *refusal, const char *text)
{
    static const struct wk_error_row errors[] = {
        { WKIM_EINVAL, 400, "invalid_request" },
        { WKIM_EDENIED, 403, "channel_not_accessible" },
        { WKIM_ENOTFOUND, 404, "message_not_found" },
        { WKIM_ECONFLICT, 409, "version_conflict" },
        { WKIM_EUNSUPPORTED, 422, "message_not_updatable" },
        { WKIM_ETOOBIG, 429, "resource_exhausted" },
        /* This includes an unknown outcome: all these requests are safe to repeat. */
        { WKIM_OK, 503, "unavailable" },
    };

    wk_refuse_by(r, errors, rc, refusal, text);
}

bool wk_coded_require(struct wk_req *r, bool valid, const char *text)
{
    if (!valid)
        wk_coded_refuse(r, WKIM_EINVAL, NULL, text);
    return valid;
}

void wk_coded_refuse_level(struct wk_req *r)
{
    wk_answer_field(r, "X-WK-Upgrade-Needed", "1");
    wk_answer_coded(r, 503, "unavailable", wkim_last_error()->text);
}

static void coded_refuse_over_budget(struct wk_req *r, const wkim_reply *reply, uint64_t retry_s)
{
    char seconds[24];

    if (!retry_s) {
        wk_answer_coded(r, 413, "too_large", wkim_reply_error(reply));
        return;
    }
    (void)snprintf(seconds, sizeof(seconds), "%" PRIu64, retry_s);
    wk_answer_field(r, "Retry-After", seconds);
    wk_answer_coded(r, 429, wkim_reply_refusal(reply), wkim_reply_error(reply));
}

bool wk_coded_failed(struct wk_http_call *c, const wkim_reply *reply)
{
    const int rc = wkim_reply_code(reply);
    uint64_t retry_s;

    if (wk_reply_over_budget(reply, &retry_s))
        coded_refuse_over_budget(c->req, reply, retry_s);
    else if (rc != WKIM_OK)
        wk_coded_refuse(c->req, rc, wkim_reply_refusal(reply), wkim_reply_error(reply));
    return rc != WKIM_OK;
}

/* An argument that is too long is a bad request, which no retry can fix. */
void wk_coded_call(struct wk_req *r, void (*then)(struct wk_http_call *, const wkim_reply *),
                   int rc)
{
    if (rc == WKIM_EUNSUPPORTED)
        wk_coded_refuse_level(r);
    else if (wk_req_try(&r->call, then, rc) != WKIM_OK)
        wk_coded_refuse(r, rc == WKIM_ETOOBIG ? WKIM_EINVAL : rc, NULL, wkim_last_error()->text);
}

void wk_coded_then_ok(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_coded_failed(c, reply))
        wk_answer_ok(c->req);
}
