/* Credentials and rate limits of the client API. */
#include "http/client/client.h"

#include <wkim/device.h>

#include "base/clock.h"
#include "base/limits.h"
#include "base/mem.h"
#include "config/config.h"
#include "http/answer.h"
#include "http/client/accepted.h"
#include "http/client/short_path.h"
#include "http/conn.h"
#include "http/demo_open.h"
#include "http/metrics/metrics.h"
#include "http/route.h"
#include "http/text.h"
#include "http/transfer/transfer.h"
#include "http/validate/validate.h"

#define KEYS_PAUSE_US 100000
#define KEYS_WAIT_US 5000000
#define RATED_USERS 65536 /* with requests in the last few seconds */

static wkim_slice gate_token(const struct wk_req *r)
{
    wkim_slice scheme, token;

    return wk_text_split(wk_head_field(&r->head, "Authorization"), ' ', &scheme, &token) &&
                   wk_head_same(scheme, "bearer")
               ? wk_text_trim(token)
               : WK_LIT("");
}

static void gate_read_device(struct wk_req *r)
{
    const wkim_slice escaped = wk_head_field(&r->head, "X-WK-Device-Id");

    if (!escaped.n)
        return;
    uint8_t *id = wk_req_alloc(r, escaped.n);
    const wkim_ssize n = id ? wk_text_unescape(escaped, 0, id) : 0;

    if (!id)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (n <= 0)
        wk_answer_coded(r, 401, "unauthorized", "X-WK-Device-Id must be percent-encoded");
    else
        r->device_id = wk_slice(id, (size_t)n);
}

static void gate_read_user(struct wk_req *r)
{
    const wkim_slice escaped = wk_head_field(&r->head, "X-WK-Uid"), token = gate_token(r);
    uint8_t *uid = wk_req_alloc(r, escaped.n + 1);
    const wkim_ssize n = uid ? wk_text_unescape(escaped, 0, uid) : 0;
    uint64_t flag;

    if (!uid) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    } else if ((!token.n || token.n > WK_PROTO_STRING_BYTES_MAX) &&
               (n <= 0 || !wk_client_is_visitor(r, wk_slice(uid, (size_t)n)))) {
        wk_answer_coded(r, 401, "unauthorized", "Authorization must be Bearer and a token");
    } else if (n <= 0 || n > WK_UID_BYTES_MAX) {
        wk_answer_coded(r, 401, "unauthorized", "X-WK-Uid must be the uid, percent-encoded");
    } else if (!wk_text_u64(wk_head_field(&r->head, "X-WK-Device-Flag"), &flag) || flag > 255) {
        wk_answer_coded(r, 401, "unauthorized", "X-WK-Device-Flag must be the token's device flag");
    } else {
        r->user = wk_slice(uid, (size_t)n);
        r->device_flag = (uint8_t)flag;
        gate_read_device(r);
    }
}

static bool gate_refuse_busy(struct wk_req *r, enum wk_class cls)
{
    const struct wk_http_thread *t = r->thread;

    if (!wk_req_comes_too_late(r) &&
        (uint64_t)t->n_reqs <=
            wk_quota_share((uint64_t)t->http->opt.requests_max, wk_quotas[cls].request_share))
        return false;
    wk_req_answer_busy(r);
    return true;
}

static void gate_admit_call(struct wk_req *r)
{
    const bool allowed = wk_client_cors(r), preflight = wk_text_equal(r->head.method, "OPTIONS");

    /* A balancer's health check is no route of a user, and has no credentials. */
    if (!wk_head_field(&r->head, "Authorization").p && wk_req_answer_health(r))
        return;
    if (preflight && allowed)
        wk_answer_text(r, 204, NULL, "");
    else if (preflight)
        wk_answer_coded(r, 403, "forbidden", "the origin is not in clientApi.origins");
    else if (!r->route)
        wk_answer_coded(r, 404, "not_found", "the client API has no such route");
    else if (r->exchange && wk_client_row_of(r)->http_only)
        wk_answer_coded(r, 421, "invalid_request", "this route is served only over HTTP");
    else if (!gate_refuse_busy(r, WK_CLASS_USER))
        gate_read_user(r);
}

static void gate_admit(struct wk_req *r)
{
    if (!r->exchange && wk_transfer_is_wanted(r))
        wk_transfer_admit(r);
    else if (r->exchange || !wk_page_is_wanted(r))
        gate_admit_call(r);
    else if (!gate_refuse_busy(r, WK_CLASS_VISITOR))
        wk_page_answer(r);
}

/* Only authenticated requests are charged, so that nobody can use up another user's rate. */
static void gate_pass(struct wk_req *r)
{
    struct wk_client_api *api = r->thread->http->client_api;
    uint64_t wait_us;
    const int rc =
        r->paid ? WKIM_OK
                : wk_rates_take(&api->rates, r->user, wk_client_rate(r), 1, wk_now_us(), &wait_us);

    r->paid = rc == WKIM_OK;
    if (r->conn)
        wk_conn_trust(r->conn);
    if (rc == WKIM_EBUSY)
        wk_answer_coded(r, 429, "rate_limited", "more than clientApi.requestsPerSecond");
    else if (rc != WKIM_OK)
        wk_answer_code(r, rc, NULL);
    else if (!wk_req_reads_body(r))
        wk_validate_and_handle(r);
    else if (!wk_decode_ahead(r, wk_client_restrict))
        wk_client_restrict(r);
}

static void gate_check(struct wk_req *r);

/* The slot's leader is fetching the identity provider's keys.  True: it will be asked again. */
static bool gate_await_keys(struct wk_req *r)
{
    return wk_http_clock_us(r->thread) - r->began_us <= KEYS_WAIT_US &&
           wk_req_after(r, KEYS_PAUSE_US, gate_check);
}

static void gate_remember(const struct wk_req *r, bool passed)
{
    struct wk_accepted *accepted = r->thread->http->client_api->accepted;
    const uint64_t digest = wk_accepted_digest(accepted, r->user, r->device_flag, gate_token(r));

    if (passed)
        wk_accepted_add(accepted, digest);
    else
        wk_accepted_drop(accepted, digest);
}

static void gate_pass_as(struct wk_req *r, const wkim_device *device)
{
    const wkim_slice id = device ? device->device_id : WK_LIT("");
    uint8_t *copy = id.n ? wk_req_alloc(r, id.n) : NULL;

    if (id.n && !copy) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (copy)
        memcpy(copy, id.p, id.n);
    r->device_id = wk_slice(copy, id.n);
    gate_pass(r);
}

static void gate_on_checked(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_EAGAIN && gate_await_keys(c->req))
        return;
    gate_remember(c->req, wkim_reply_code(reply) == WKIM_OK);
    if (wkim_reply_code(reply) == WKIM_OK)
        gate_pass_as(c->req, wkim_reply_device(reply, 0));
    else if (wkim_reply_code(reply) != WKIM_EDENIED)
        wk_answer_coded(c->req, 503, "unavailable", wkim_reply_error(reply));
    else if (wkim_reply_reason(reply) == WKIM_REASON_BAN)
        wk_answer_coded(c->req, 403, "user_banned", "the user is banned");
    else
        wk_answer_coded(c->req, 401, "unauthorized", wkim_reply_error(reply));
}

static void gate_check(struct wk_req *r)
{
    const wkim_device_token caller = { .size = sizeof(caller),
                                       .uid = r->user,
                                       .device_id = r->device_id,
                                       .token = gate_token(r),
                                       .device_flag = r->device_flag };
    const int rc =
        wkim_device_token_check(wk_req_node(r), &caller, wk_req_queue(r), WKIM_TAG(&r->call));

    if (wk_req_try(&r->call, gate_on_checked, rc) != WKIM_OK)
        wk_answer_coded(r, 503, "unavailable", wkim_last_error()->text);
}

static void gate_handle(struct wk_req *r)
{
    const bool visitor = wk_client_is_visitor(r, r->user);

    /* Any number may have been admitted before their bodies. */
    if (gate_refuse_busy(r, visitor ? WK_CLASS_VISITOR : WK_CLASS_USER))
        return;
    if (visitor)
        wk_client_visit(r);
    else if (!wk_short_path_try(r, gate_token(r), gate_check))
        gate_check(r);
}

int wk_client_api_new(struct wk_client_api **out, const wkim_config *cfg)
{
    struct wk_client_api *c = wk_calloc(1, sizeof(*c));
    struct wk_quota quotas[WK_CLASSES];
    const struct wk_quota *user = &quotas[WK_CLASS_USER];
    uint64_t seed;
    int rc = c ? wk_random_bytes(&seed, sizeof(seed)) : WKIM_ENOMEM;

    if (rc == WKIM_OK)
        rc = wk_accepted_new(&c->accepted);
    if (rc == WKIM_OK)
        rc = wk_config_clone(&c->config, cfg);
    if (rc != WKIM_OK) {
        wk_accepted_free(c ? c->accepted : NULL);
        wk_free(c);
        return rc;
    }
    wk_quota_configure(quotas, cfg);
    wk_rates_init(&c->rates, RATED_USERS, seed);
    c->rate = (struct wk_rate_limit){ (uint64_t)user->requests_per_s * user->request_burst_s,
                                      UINT64_C(1000000) * user->request_burst_s };
    wk_rates_init(&c->visitors.each, RATED_USERS, seed);
    wk_rates_init(&c->visitors.all, WK_RATES_WAYS, seed);
    c->visitors.rate =
        (struct wk_rate_limit){ quotas[WK_CLASS_VISITOR].sends_per_s * user->request_burst_s,
                                c->rate.period_us };
    if (wkim_config_int(cfg, "customerService.visitorsOn"))
        c->visitors.suffix = wk_str(wkim_config_get(c->config, "customerService.visitorsSuffix"));
    c->notify_cmd = wkim_config_int(cfg, "clientApi.notifyCmd");
    c->self_service = wkim_config_int(cfg, "clientApi.selfService");
    c->streams = wkim_config_int(cfg, "clientApi.streams");
    c->page = wkim_config_int(cfg, "clientApi.page");
    c->lists_origin = wk_client_lists_origin;
    c->takes_request = wk_demo_takes_request;
    c->takes_websocket = wk_demo_takes_websocket;
    c->admit = gate_admit;
    c->handle = gate_handle;
    c->transfer = wk_transfer_handle;
    c->on_attempt = wk_short_path_on_reply;
    *out = c;
    return WKIM_OK;
}

void wk_client_api_free(struct wk_client_api *c)
{
    if (!c)
        return;
    wk_rates_fini(&c->rates);
    wk_rates_fini(&c->visitors.each);
    wk_rates_fini(&c->visitors.all);
    wk_accepted_free(c->accepted);
    wkim_config_free(c->config);
    wk_free(c);
}
