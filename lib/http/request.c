#include "http/request.h"

#include "base/mem.h"
#include "http/answer.h"
#include "http/auth/auth.h"
#include "http/auth/origin.h"
#include "http/client/client.h"
#include "http/conn.h"
#include "http/json_body.h"
#include "http/memory.h"
#include "http/metrics/metrics.h"
#include "http/route.h"
#include "http/text.h"
#include "node/cluster.h"
#include "node/node.h"
#include "node/health/ready.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TEXT_SHORT 2048 /* a longer head has its own memory, which counts for the connection */
#define PAGES_PART 8    /* of limits.maxHttpRequests may be pages that wait */
#define PAGE_PAUSE_US_MAX 50000

static void request_enter(struct wk_req *r)
{
    struct wk_http_thread *t = r->thread;

    r->started = 1;
    r->next = t->reqs;
    if (r->next)
        r->next->prev = r;
    t->reqs = r;
    t->n_reqs++;
    atomic_fetch_add_explicit(&t->http->under_way, 1, memory_order_relaxed);
}

static void request_leave(struct wk_req *r)
{
    struct wk_http_thread *t = r->thread;

    if (r->prev)
        r->prev->next = r->next;
    else
        t->reqs = r->next;
    if (r->next)
        r->next->prev = r->prev;
    t->n_reqs--;
    atomic_fetch_sub_explicit(&t->http->under_way, 1, memory_order_relaxed);
    if (t->stopping && t->n_reqs == 0)
        wk_http_thread_idle(t);
}

void wk_req_reset(struct wk_req *r, size_t fields)
{
    wkim_reply_free(r->group);
    if (r->state && r->state_free)
        r->state_free(r->state);
    wk_status_free(r->cluster);
    r->group = NULL;
    r->state = NULL;
    r->state_free = NULL;
    r->cluster = NULL;
    r->call.then = NULL;
    r->attempt = NULL;
    r->fields.n = fields;
    r->answered = 0;
}

static void request_free(struct wk_req *r)
{
    const bool has_response = r->answered && r->reading.state != WK_READING_ASIDE;

    if (!has_response && (r->actor || r->relayed))
        r->thread->http->middleware->ended(r, 0, NULL);
    if (r->exchange)
        r->thread->http->client_api->exchanges->end(r->exchange);
    if (r->started)
        request_leave(r);
    wk_req_reset(r, 0);
    wk_reading_end(r);
    if (r->timer)
        event_free(r->timer);
    wk_json_body_free(r);
    wk_req_free_memory(r);
    wk_bytes_free(&r->body);
    wk_jsonbuf_fini(&r->fields);
    wk_free(r->text);
    wk_free(r);
}

static bool request_refuse_unserved(struct wk_req *r);

/* A read that was set aside has done nothing, so a proxy may repeat it if this node is leaving. */
static void request_refuse_read(struct wk_req *r)
{
    if (!request_refuse_unserved(r))
        wk_req_answer_busy(r);
}

void wk_req_settle(struct wk_req *r)
{
    if (r->calls)
        return;
    if (r->reading.state == WK_READING_ASIDE) {
        wk_req_reset(r, r->reading.fields);
        if (wk_reading_wait(r))
            return;
        request_refuse_read(r);
    }
    if (!r->answered)
        wk_answer_problem(r, 500, WK_JSON_TYPE, "the request was not handled", NULL);
    request_free(r);
}

static void request_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct wk_req *r = arg;
    (void)fd;
    (void)what;

    r->calls--;
    r->on_timer(r);
    wk_req_settle(r);
}

int wk_req_after(struct wk_req *r, uint64_t pause_us, void (*then)(struct wk_req *r))
{
    const struct timeval pause = { (time_t)(pause_us / 1000000),
                                   (suseconds_t)(pause_us % 1000000) };

    if (!wk_req_has_client(r) || r->thread->stopping)
        return 0;
    if (!r->timer)
        r->timer = evtimer_new(r->thread->base, request_on_timer, r);
    if (!r->timer || evtimer_add(r->timer, &pause) != 0)
        return 0;
    wk_reading_pause(r);
    r->on_timer = then;
    r->calls++;
    return 1;
}

void wk_req_drop(struct wk_req *r)
{
    request_free(r);
}

void wk_req_client_gone(struct wk_req *r)
{
    r->conn = NULL;
    if (!r->started)
        request_free(r);
}

wkim_node *wk_req_node(const struct wk_req *r)
{
    return r->thread->http->node;
}

int64_t wk_req_time_s(const struct wk_req *r)
{
    return (int64_t)(wk_clock_wall_ms(wk_req_node(r)->clock) / 1000);
}

wkim_queue *wk_req_queue(const struct wk_req *r)
{
    return r->reading.state == WK_READING_TRYING ? r->thread->readings.queue : r->thread->queue;
}

const struct wk_http_options *wk_req_options(const struct wk_req *r)
{
    return &r->thread->http->opt;
}

bool wk_req_has_dialect(const struct wk_req *r)
{
    const bool *dialect = wk_req_options(r)->preset;

    return dialect[WK_PRESET_WUKONGIM2] || dialect[WK_PRESET_WUKONGIM3];
}

int wk_req_try(struct wk_http_call *c,
               void (*then)(struct wk_http_call *c, const wkim_reply *reply), int rc)
{
    if (rc != WKIM_OK)
        return rc;
    c->then = then;
    c->req->calls++;
    return WKIM_OK;
}

int wk_req_call(struct wk_http_call *c,
                void (*then)(struct wk_http_call *c, const wkim_reply *reply), int rc)
{
    if (wk_req_try(c, then, rc) == WKIM_OK)
        return WKIM_OK;
    const wkim_error *cause = wkim_last_error();
    const bool is_named = (rc == WKIM_EINVAL || rc == WKIM_EUNSUPPORTED) && cause->code == rc;

    wk_answer_code(c->req, rc, is_named ? cause->text : NULL);
    return rc;
}

/* As in version 2, a path with a '/' too many at its end is redirected to its route: with 301, or
 * with 307 when the method and body must be repeated.  0: there is no such route. */
static int request_redirect_without_slash(struct wk_req *r)
{
    wkim_slice shorter = r->head.path, query = r->head.query;
    char *location;

    if (r->listener->side == WK_SIDE_DEMO || shorter.n < 2 || shorter.p[--shorter.n] != '/' ||
        !wk_route_find(r, shorter))
        return 0;
    location = wk_req_alloc(r, shorter.n + query.n + 2);
    if (!location) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return 1;
    }
    memcpy(location, shorter.p, shorter.n);
    if (query.n) {
        location[shorter.n] = '?';
        memcpy(location + shorter.n + 1, query.p, query.n);
    }
    wk_answer_redirect(r, wk_head_is_get(&r->head) ? 301 : 307, location);
    return 1;
}

struct wk_req *wk_req_new(struct wk_http_conn *c, struct wk_http_listener *l, wkim_slice text,
                          int *status)
{
    struct wk_req *r = wk_calloc(1, sizeof(*r));
    char *copy = NULL;

    *status = 503;
    if (!r)
        return NULL;
    r->thread = l->thread;
    r->listener = l;
    r->call.req = r;
    if (text.n > TEXT_SHORT)
        copy = r->text = wk_malloc(text.n);
    else
        copy = wk_req_alloc(r, text.n);
    r->text_cap = r->text ? text.n : 0;
    if (copy) {
        memcpy(copy, text.p, text.n);
        *status = wk_head_parse(&r->head, (wkim_slice){(const uint8_t *)copy, text.n});
    }
    if (*status) {
        request_free(r);
        return NULL;
    }
    r->conn = c;
    r->began_us = wk_http_clock_us(r->thread);
    return r;
}

/* What anybody may ask for and what may take milliseconds: metrics, charts, console, login, demo.
 * Probes of health take no time, and must not wait behind these. */
static int request_is_page(const struct wk_req *r)
{
    return wk_route_is_open(r->route) && !wk_route_is_health(r->route);
}

static int request_is_page_too_many(const struct wk_req *r)
{
    const struct wk_http_thread *t = r->thread;

    return t->n_pages > t->http->opt.requests_max / PAGES_PART && request_is_page(r);
}

void wk_req_answer_busy(struct wk_req *r)
{
    atomic_fetch_add_explicit(&r->thread->http->refused, 1, memory_order_relaxed);
    if (wk_req_is_client(r) || !wk_req_has_dialect(r))
        wk_answer_coded(r, 503, "unavailable", "too many requests under way, try again");
    else
        wk_answer_text(r, 503, WK_TEXT_TYPE, "too many requests under way, try again\n");
}

bool wk_req_answer_health(struct wk_req *r)
{
    const int status = wk_head_may_check_health(&r->head)
                           ? wk_node_health_status(wk_req_node(r), r->head.path)
                           : 0;

    if (!status)
        return false;
    if (wk_health_check_of(r->head.path) == WK_HEALTH_READY)
        wk_answer_text(r, status, WK_JSON_TYPE,
                       status == 200 ? "{\"ready\":true}" : "{\"ready\":false}");
    else
        wk_answer_text(r, status, WK_JSON_TYPE,
                       status == 200 ? "{\"status\":\"ok\"}" : "{\"status\":\"error\"}");
    return true;
}

/* Proxies choose by status what they repeat on another node, and a 503 may follow work that was
 * done.  So a proxy asks for a status that only a refusal has. */
static bool request_proxy_retries(const struct wk_req *r)
{
    return wk_text_equal(wk_head_field(&r->head, "X-WK-Retry"), "425");
}

bool wk_req_comes_too_late(const struct wk_req *r)
{
    return r->thread->stopping && !request_proxy_retries(r);
}

/* The body has been read, so that no reset can overtake the response.  The connection ends, so that
 * a caller behind a TCP balancer reaches another node next.  True: the request was answered. */
static bool request_refuse_unserved(struct wk_req *r)
{
    const bool retried = request_proxy_retries(r);
    const char *why = r->route->needs_slots ? wk_node_refusal(wk_req_node(r), retried) : NULL;
    char text[120];

    if (retried && r->thread->stopping && !wk_route_is_health(r->route))
        why = "is stopping";
    if (!why)
        return false;
    (void)snprintf(text, sizeof(text), "the node %s; nothing was done", why);
    r->head.keep_alive = 0;
    wk_answer_field(r, "Retry-After", "1");
    wk_answer_problem(r, retried ? 425 : 503, WK_JSON_TYPE, text, NULL);
    return true;
}

/* Where no credentials are needed, every site that is open in a browser on this machine could make
 * calls.  Why this request is refused as one of them, or NULL. */
static const char *request_foreign_page(struct wk_req *r)
{
    const struct wk_http_options *o = wk_req_options(r);
    const bool signs_in = r->listener->side == WK_SIDE_DEMO && o->open_sign_in;

    if (!o->same_origin && !signs_in)
        return NULL;
    if (!wk_origin_host_is_private(&r->head, o->advertise.host))
        return "use an IP address or localhost, or name this host in external.ip";
    if (wk_origin_is_own(&r->head))
        return NULL;
    if (!signs_in)
        return "httpSameOrigin refuses web pages of other origins: they use the client API";
    return r->thread->http->client_api->lists_origin(r) ? NULL
                                                        : "the origin is not in clientApi.origins";
}

/* 1: the request has been answered. */
static int request_answer_by_head(struct wk_req *r)
{
    struct wk_http_thread *t = r->thread;
    int options = wk_text_equal(r->head.method, "OPTIONS") && !wk_route_is_health(r->route);

    if (r->listener->side == WK_SIDE_DEMO && wk_req_answer_health(r))
        return 1;
    if (wk_req_is_client(r)) {
        t->http->client_api->admit(r);
    } else if (request_foreign_page(r)) {
        wk_answer_problem(r, 403, WK_JSON_TYPE, request_foreign_page(r), NULL);
    } else if (t->n_reqs >= t->http->opt.requests_max || wk_req_comes_too_late(r) ||
               request_is_page_too_many(r)) {
        wk_req_answer_busy(r);
    } else if (r->listener->side == WK_SIDE_API && !options && !wk_route_is_open(r->route) &&
               !wk_auth_allows(r)) {
        wk_auth_refuse(r);
    } else if (options) {
        wk_answer_text(r, 204, NULL, "");
    } else if (!r->route) {
        if (!request_redirect_without_slash(r))
            wk_answer_not_found(r);
    } else if (!wk_origin_allows(&r->head)) {
        wk_answer_problem(r, 403, WK_JSON_TYPE,
                          "a page of another origin must send Content-Type: application/json",
                          NULL);
    } else {
        wk_auth_permits(r);
    }
    return r->answered;
}

int wk_req_admit(struct wk_req *r)
{
    r->by_demo_port = r->thread->http->client_api->takes_request(r);
    if (r->by_demo_port)
        r->listener = &r->thread->listeners[WK_SIDE_CLIENT];
    r->route = wk_route_find(r, r->head.path);
    if (r->thread->http->middleware)
        r->thread->http->middleware->arrived(r);
    if (!request_answer_by_head(r))
        return 1;
    request_free(r);
    return 0;
}

int wk_req_reads_body(const struct wk_req *r)
{
    if (r->is_transfer)
        return 0;
    return wk_text_equal(r->head.method, "POST") || wk_text_equal(r->head.method, "PUT") ||
           wk_text_equal(r->head.method, "PATCH");
}

void wk_req_refuse(struct wk_req *r, int status, const char *text)
{
    wk_answer_problem(r, status, WK_JSON_TYPE, text, NULL);
    request_free(r);
}

/* Pages take a third of the time at most: a long body of a back-end needs many rounds. */
void wk_req_next_page(struct wk_http_thread *t)
{
    struct wk_req *r = STAILQ_FIRST(&t->pages);
    const int64_t began_ns = wk_http_now_ns();

    if (!r)
        return;
    STAILQ_REMOVE_HEAD(&t->pages, turn);
    t->n_pages--;
    if (r->conn || r->relayed)
        t->http->handle(r);
    else
        r->answered = 1; /* nobody is there */
    wk_req_settle(r);
    const int64_t us = (wk_http_now_ns() - began_ns) * 2 / 1000;
    const struct timeval pause = {0, us < PAGE_PAUSE_US_MAX ? us : PAGE_PAUSE_US_MAX};
    (void)event_base_update_cache_time(t->base);
    (void)event_add(t->page_event, &pause);
}

static int request_wait_for_turn(struct wk_req *r)
{
    struct wk_http_thread *t = r->thread;

    if (!wk_http_next_round(t->page_event))
        return 0;
    STAILQ_INSERT_TAIL(&t->pages, r, turn);
    t->n_pages++;
    return 1;
}

static void request_run(struct wk_req *r)
{
    wk_http_thread_hold(r->thread);
    if ((r->thread->http->middleware && r->thread->http->middleware->divert(r)) ||
        request_refuse_unserved(r))
        return;
    if (wk_req_is_client(r))
        r->thread->http->client_api->handle(r);
    else
        r->thread->http->handle(r);
}

void wk_req_resume(struct wk_req *r)
{
    if (r->reading.state == WK_READING_PERMITTED)
        request_run(r);
    else if (wk_req_has_client(r) || r->relayed)
        request_refuse_read(r);
    else
        r->answered = 1; /* nobody is there */
    wk_req_settle(r);
}

/* The public pages of strangers have a pool of their own (conn.c), and wait for nothing. */
static bool request_may_wait(const struct wk_req *r)
{
    const bool is_public = wk_route_is_open(r->route) && !(r->conn && wk_conn_is_known(r->conn));

    return !is_public && wk_route_is_read(r);
}

void wk_req_handle(struct wk_req *r)
{
    atomic_fetch_add_explicit(&r->thread->http->bytes_in, r->body.n, memory_order_relaxed);
    r->began_us = wk_http_clock_us(r->thread);
    request_enter(r);
    if (r->is_transfer) {
        r->thread->http->client_api->transfer(r);
        wk_req_settle(r);
        return;
    }
    if (request_is_page_too_many(r)) { /* any number may have been admitted before their bodies */
        wk_req_answer_busy(r);
        wk_req_settle(r);
        return;
    }
    wk_reading_begin(r, request_may_wait(r));
    if (request_is_page(r) && request_wait_for_turn(r))
        return;
    request_run(r);
    wk_req_settle(r);
}

void wk_req_free_body(struct wk_req *r)
{
    wk_bytes_free(&r->body);
    if (r->conn)
        wk_conn_body_freed(r->conn);
}

const char *wk_req_field(struct wk_req *r, const char *name)
{
    wkim_slice v = wk_head_field(&r->head, name);
    char *text = v.n ? wk_req_alloc(r, v.n + 1) : NULL; /* zeroed */

    if (!text)
        return "";
    memcpy(text, v.p, v.n);
    return text;
}

int wk_req_unescape(struct wk_req *r, wkim_slice text, wkim_slice *out)
{
    *out = text;
    if (text.n == 0 || (!memchr(text.p, '%', text.n) && !memchr(text.p, '+', text.n)))
        return 1;
    uint8_t *p = wk_req_alloc(r, text.n);
    wkim_ssize n = p ? wk_text_unescape(text, 1, p) : -1;

    *out = (wkim_slice){p, n < 0 ? 0 : (size_t)n};
    return n >= 0;
}

/* The value of the first pair with this key.  1: there is one.  Pairs with a bad escape are
 * ignored, and so are those with a ';', which used to separate pairs. */
static int request_find_query(struct wk_req *r, const char *key, wkim_slice *value)
{
    wkim_slice rest = r->head.query;

    while (rest.n) {
        wkim_slice pair = rest, name, v = {NULL, 0};

        if (!wk_text_split(rest, '&', &pair, &rest))
            rest.n = 0;
        if (pair.n == 0 || memchr(pair.p, ';', pair.n))
            continue;
        if (!wk_text_split(pair, '=', &name, &v))
            name = pair;
        if (wk_req_unescape(r, name, &name) && wk_text_equal(name, key) &&
            wk_req_unescape(r, v, value))
            return 1;
    }
    return 0;
}

int wk_req_query_has(struct wk_req *r, const char *key)
{
    wkim_slice v;

    return request_find_query(r, key, &v);
}

wkim_slice wk_req_query(struct wk_req *r, const char *key)
{
    wkim_slice v, none = {NULL, 0};

    return request_find_query(r, key, &v) ? v : none;
}

int64_t wk_req_query_i64(struct wk_req *r, const char *key)
{
    return wk_text_query_i64(wk_req_query(r, key));
}

uint64_t wk_req_query_u64(struct wk_req *r, const char *key)
{
    return wk_text_query_u64(wk_req_query(r, key));
}

uint8_t wk_req_query_u8(struct wk_req *r, const char *key)
{
    uint64_t v = wk_req_query_u64(r, key);

    return v > 255 ? 255 : (uint8_t)v;
}

void wk_req_client(const struct wk_req *r, char *out)
{
    const struct wk_trust *proxies = &wk_req_options(r)->advertise.proxies;

    if (r->client)
        (void)snprintf(out, WK_ADDR_TEXT, "%s", r->client);
    else if (!r->conn || !proxies->n || !wk_trust_sockaddr(proxies, wk_conn_peer(r->conn)) ||
             !wk_trust_forwarded(proxies, r->head.fields, out))
        (void)snprintf(out, WK_ADDR_TEXT, "%s", r->conn ? wk_conn_address(r->conn) : "");
}

bool wk_req_is_forwarded(const struct wk_req *r)
{
    static const char *const proxied[] = {"X-Forwarded-For", "X-Forwarded-Host", "X-Real-IP",
                                          "X-Forwarded-Proto", "Forwarded", "Via"};

    for (size_t i = 0; i < sizeof(proxied) / sizeof(proxied[0]); i++) {
        if (wk_head_field(&r->head, proxied[i]).p)
            return true;
    }
    return false;
}

int wk_req_is_local(const struct wk_req *r)
{
    return r->conn && wk_conn_is_local(r->conn) && !wk_req_is_forwarded(r);
}
