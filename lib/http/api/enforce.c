#include "http/api/enforce.h"

#include "http/answer.h"
#include "http/text.h"
#include "node/level.h"

bool wk_enforce_ready(struct wk_req *r, bool enforce, wkim_slice uid)
{
    if (enforce && wk_text_blank(uid))
        wk_answer_coded(r, 400, "invalid_request", "enforce needs the reader: login_uid or uid");
    else if (enforce && wk_api_require_level(wk_req_node(r), WK_LEVEL_3, "enforce") != WKIM_OK)
        wk_answer_coded(r, 503, "unavailable", wkim_last_error()->text);
    else
        return true;
    return false;
}

bool wk_enforce_query(struct wk_req *r, bool *enforce)
{
    const wkim_slice text = wk_req_query(r, "enforce");

    *enforce = wk_text_equal(text, "true") || wk_text_equal(text, "1");
    if (*enforce || !text.n || wk_text_equal(text, "false") || wk_text_equal(text, "0"))
        return wk_enforce_ready(r, *enforce, wk_req_query(r, "login_uid"));
    wk_answer_coded(r, 400, "invalid_request", "enforce must be true or false");
    return false;
}

bool wk_enforce_refused(struct wk_http_call *c, const wkim_reply *reply)
{
    const char *refusal = wkim_reply_refusal(reply);

    if (refusal)
        wk_answer_coded(c->req, 403, refusal, refusal);
    return refusal != NULL;
}
