#include "http/api/epoch.h"

#include "http/answer.h"
#include "http/route.h"
#include "node/peers/epoch.h"

#include <inttypes.h>
#include <stdio.h>

#define HEADER "X-WK-Content-Epoch"

void wk_epoch_header(struct wk_req *r, uint64_t epoch)
{
    char text[24];

    if (wk_answer_has_field(r, HEADER ":"))
        return;
    (void)snprintf(text, sizeof(text), "%" PRIu64, epoch);
    wk_answer_field(r, HEADER, text);
    if (!r->user.n)
        wk_answer_field(r, "Access-Control-Expose-Headers", HEADER);
}

static void epoch_on_reply(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_http *http = c->req->thread->http;

    if (wkim_reply_code(reply) == WKIM_OK) {
        atomic_store(&http->epoch, wk_reply_epoch(reply));
        atomic_store(&http->epoch_known, true);
    }
    c->req->route->handler(c->req);
}

bool wk_epoch_ready(struct wk_req *r)
{
    struct wk_http *http = r->thread->http;
    const bool asked = r->call.then == epoch_on_reply;

    if (atomic_load(&http->epoch_known)) {
        wk_epoch_header(r, wk_node_epoch_now(http->node, atomic_load(&http->epoch)));
        return true;
    }
    if (asked)
        return true;
    /* Starting from the clock keeps one unreachable slot from delaying every request. */
    const int rc = wk_node_epoch_get(http->node, r->began_us, wk_req_queue(r), WKIM_TAG(&r->call));

    return wk_req_try(&r->call, epoch_on_reply, rc) != WKIM_OK;
}
