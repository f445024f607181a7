/* Checking a token before the handler runs costs each request a round trip between nodes.  So for
 * the frequent routes, the handler runs first, and its call carries the token
 * (node/service/checks.h).
 *
 * That means parsing a body and starting reads for a token that may fail.  Strangers get neither:
 * only credentials that this node has accepted before take this path, and they pay their user's
 * rate in advance.  Once they fail they are strangers again, and the rate is refunded.
 *
 * Such a run of the handler is an attempt.  Whatever it answers before the token has passed is
 * discarded, and the request starts over with the ordinary check, as after any other surprise. */
#include "http/client/short_path.h"

#include "base/clock.h"
#include "http/answer.h"
#include "http/client/accepted.h"
#include "http/conn.h"
#include "http/route.h"
#include "node/service/charged.h"
#include "node/service/checks.h"

#define BODY_BYTES_MAX 65536 /* a longer one is parsed on another thread */

struct wk_attempt {
    uint64_t digest;
    size_t fields; /* bytes of r->fields before the handler ran */
    void (*start_over)(struct wk_req *r);
};

static bool short_path_is_open(const struct wk_req *r)
{
    const struct wk_client_row *row = wk_client_row_of(r);

    return row->short_path && !r->paid && r->body.n <= BODY_BYTES_MAX &&
           wk_checks_are_available(wk_req_node(r), row->publishes);
}

struct wk_rate_limit wk_client_rate(const struct wk_req *r)
{
    const struct wk_rate_limit all = r->thread->http->client_api->rate;

    return (struct wk_rate_limit){ wk_node_limit_of(wk_req_node(r), r->user, all.limit),
                                   all.period_us };
}

/* The ordinary check enters the credentials again and charges the rate, if they pass. */
static void short_path_abandon(struct wk_req *r)
{
    struct wk_client_api *api = r->thread->http->client_api;
    const struct wk_attempt *attempt = r->attempt;

    wk_accepted_drop(api->accepted, attempt->digest);
    wk_rates_refund(&api->rates, r->user, wk_client_rate(r), 1);
    r->paid = false;
    wk_req_reset(r, attempt->fields);
    attempt->start_over(r);
}

void wk_short_path_on_reply(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;

    if (wk_checks_passed(reply) && !r->answered) {
        r->attempt = NULL;
        if (r->conn)
            wk_conn_trust(r->conn);
        c->then(c, reply);
    } else if (wkim_err_retryable(wkim_reply_code(reply))) {
        wk_req_reset(r, r->attempt->fields);
        wk_answer_coded(r, 503, "unavailable", wkim_reply_error(reply));
    } else {
        short_path_abandon(r);
    }
}

bool wk_short_path_try(struct wk_req *r, wkim_slice token, void (*start_over)(struct wk_req *r))
{
    struct wk_client_api *api = r->thread->http->client_api;
    struct wk_caller caller = {
        .uid = r->user, .token = token, .device_id = r->device_id, .device_flag = r->device_flag
    };

    if (!short_path_is_open(r))
        return false;
    const uint64_t digest = wk_accepted_digest(api->accepted, r->user, r->device_flag, token);
    struct wk_attempt *attempt =
        wk_accepted_has(api->accepted, digest) ? wk_req_alloc(r, sizeof(*attempt)) : NULL;
    if (!attempt || wk_rates_take(&api->rates, r->user, wk_client_rate(r), 1, wk_now_us(),
                                  &(uint64_t){ 0 }) != WKIM_OK)
        return false;
    *attempt = (struct wk_attempt){ digest, r->fields.n, start_over };
    r->attempt = attempt;
    r->paid = true;
    wk_checks_begin(&caller);
    wk_client_restrict(r);
    wk_checks_end();
    if (!r->calls)
        short_path_abandon(r);
    return true;
}
