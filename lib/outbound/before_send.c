#include "outbound/before_send.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/list.h"
#include "base/mem.h"
#include "node/node.h"
#include "node/send/stages.h"
#include "outbound/before_send_body.h"
#include "outbound/curl_loop.h"
#include "outbound/http.h"

#define RESPONSE_BYTES 65536 /* or twice the request, so that a long payload can be rewritten */
#define GRACE_MS 50          /* the node's timer decides a timeout; libcurl's only cleans up */
/* A TLS handshake costs many checks. A burst therefore opens connections gradually and shares the
 * first ones, and a late response keeps its connection. Otherwise timeouts would cause more. */
#define TLS_FIRST_CONNECTIONS 4
#define TLS_GRACE_MS 2000
#define LOG_INTERVAL_MS 10000

struct wk_before_send {
    wkim_queue *offers;
    struct wk_curl_loop loop;
    const struct wk_log *log;
    char *url;
    struct im_secret *secret;    /* the node's, or the next one */
    struct im_secret own_secret; /* webhook.before_send.secret */
    bool signs_time;
    long timeout_ms;                 /* of libcurl */
    long active, window, window_max; /* requests under way, and how many may be */
    wkim_reply *waiting; /* the first offer beyond the window; others stay in their queue */
    bool allow_on_error;
    struct wk_list idle; /* struct check, which keep their costly libcurl handle */
    uint64_t next_log_ms;
};

/* One request. */
struct check {
    struct wk_curl curl;
    wkim_reply *offer; /* NULL: it has expired */
    struct wk_buf request;
};

/* Takes the offer. */
static void before_send_fail(struct wk_before_send *hook, wkim_reply *offer, const char *problem)
{
    const uint64_t now = wk_now_ms();
    char quoted[2 * CURL_ERROR_SIZE];

    if (now >= hook->next_log_ms) {
        hook->next_log_ms = now + LOG_INTERVAL_MS;
        wk_service_logf(hook->log, WK_LOG_WARN, "before_send_failed", "action=%s error=%s",
                        hook->allow_on_error ? "allow" : "deny",
                        wk_log_quote(quoted, sizeof(quoted), problem, strlen(problem)));
    }
    wk_stage_fail(offer, hook->allow_on_error);
}

static void before_send_free_check(struct check *c)
{
    wk_curl_fini(&c->curl);
    wk_free(c);
}

// NOLINTNEXTLINE(readability-non-const-parameter): libcurl defines the type
static int before_send_connected(void *user, char *peer, char *local, int peer_port, int local_port)
{
    const struct wk_curl *curl = user;
    struct wk_before_send *hook = WK_CONTAINER(curl->loop, struct wk_before_send, loop);
    long opened = 0;

    (void)peer, (void)local, (void)peer_port, (void)local_port;
    (void)curl_easy_getinfo(curl->easy, CURLINFO_NUM_CONNECTS, &opened);
    hook->window += opened && hook->window < hook->window_max;
    return CURL_PREREQFUNC_OK;
}

static struct check *before_send_get_check(struct wk_before_send *hook)
{
    struct wk_list *idle = wk_list_pop(&hook->idle);

    if (idle)
        return WK_CONTAINER(idle, struct check, curl.link);
    struct check *c = wk_calloc(1, sizeof(*c));
    if (!c || wk_curl_init(&c->curl, &hook->loop, hook->url, hook->timeout_ms))
        return c;
    before_send_free_check(c);
    return NULL;
}

/* Its offer has been answered. */
static void before_send_recycle(struct wk_before_send *hook, struct check *c)
{
    hook->active--;
    wk_curl_reset(&c->curl);
    wk_buf_fini(&c->request);
    wk_list_push(&hook->idle, &c->curl.link);
}

static void before_send_begin(struct wk_before_send *hook, wkim_reply *offer)
{
    struct check *c = before_send_get_check(hook);

    if (c) {
        hook->active++;
        c->offer = offer;
        (void)curl_easy_setopt(c->curl.easy, CURLOPT_PREREQFUNCTION, before_send_connected);
        (void)curl_easy_setopt(c->curl.easy, CURLOPT_PREREQDATA, &c->curl);
        wk_before_send_request(&c->request, wkim_reply_offer(offer));
        c->curl.body_max = 2 * c->request.n > RESPONSE_BYTES ? 2 * c->request.n : RESPONSE_BYTES;
        const wkim_slice body = wk_buf_slice(&c->request);
        struct wk_out_signatures signatures;

        if (!c->request.oom &&
            wk_out_sign(&signatures, hook->secret, body, hook->signs_time) == 0 &&
            wk_curl_post(&c->curl, body, &signatures))
            return;
        before_send_recycle(hook, c);
    }
    before_send_fail(hook, offer, "out of memory");
}

static void before_send_finish(struct wk_curl *curl)
{
    struct wk_before_send *hook = WK_CONTAINER(curl->loop, struct wk_before_send, loop);
    struct check *c = WK_CONTAINER(curl, struct check, curl);
    const char *problem = NULL;
    char text[64];

    if (!c->offer || curl->result == CURLE_OPERATION_TIMEDOUT ||
        curl->result == CURLE_ABORTED_BY_CALLBACK) {
        wkim_reply_free(c->offer);
    } else if (curl->status && curl->status / 100 != 2) {
        (void)snprintf(text, sizeof(text), "HTTP status %ld, expected 2xx", curl->status);
        problem = text;
    } else if (curl->result == CURLE_FILESIZE_EXCEEDED) {
        problem = "the response exceeds both 64 KiB and twice the size of the request";
    } else if (curl->result != CURLE_OK) {
        problem = curl->error;
    } else {
        problem = wk_before_send_apply(c->offer, wk_buf_slice(&curl->body));
    }
    if (problem)
        before_send_fail(hook, c->offer, problem);
    before_send_recycle(hook, c);
}

/* Expired offers are released at once, because they count towards max_in_flight. */
static void before_send_take_offers(struct wk_before_send *hook)
{
    for (struct wk_list *it = hook->loop.active.next; it != &hook->loop.active; it = it->next) {
        struct check *c = WK_CONTAINER(it, struct check, curl.link);

        if (c->offer && !wk_stage_expired(c->offer))
            break;
        wkim_reply_free(c->offer);
        c->offer = NULL;
    }
    while (hook->waiting || wkim_queue_next(hook->offers, &hook->waiting, 0) == WKIM_OK) {
        if (wk_stage_expired(hook->waiting))
            wkim_reply_free(hook->waiting);
        else if (hook->active < hook->window)
            before_send_begin(hook, hook->waiting);
        else
            return;
        hook->waiting = NULL;
    }
}

static void *before_send_run(void *user)
{
    struct wk_before_send *hook = user;

    (void)pthread_setname_np(pthread_self(), "wk-before-send");
    wk_curl_loop_prefetch(&hook->loop, hook->url);
    while (!atomic_load(&hook->loop.stop)) {
        wk_curl_loop_step(&hook->loop, before_send_finish);
        before_send_take_offers(hook);
        wk_curl_loop_wait(&hook->loop, hook->waiting ? -1 : wkim_queue_fd(hook->offers),
                          hook->active ? GRACE_MS : 60000);
    }
    wkim_reply_free(hook->waiting);
    wk_curl_loop_abort(&hook->loop, before_send_finish);
    return NULL;
}

static bool before_send_allows(const wkim_config *cfg, const char *key)
{
    return strcmp(wkim_config_get(cfg, key), "allow") == 0;
}

static bool before_send_init(struct wk_before_send *hook, wkim_node *node, const wkim_config *cfg,
                             struct wk_out_tls *tls)
{
    const long max_in_flight = (long)wkim_config_int(cfg, "webhook.before_send.max_in_flight");
    wkim_admit_options stage = WKIM_INIT(wkim_admit_options);

    wk_list_init(&hook->idle);
    if (wk_curl_loop_init(&hook->loop, tls, max_in_flight) != 0)
        return false;
    hook->url =
        wk_out_url(wkim_config_get(cfg, "webhook.before_send.http_addr"), "msg.before_send");
    const char *secret = wkim_config_get(cfg, "webhook.before_send.secret");
    hook->own_secret =
        (struct im_secret){ PTHREAD_MUTEX_INITIALIZER, wk_strdup(secret), wk_strdup("") };
    if (!hook->own_secret.text || !hook->own_secret.previous)
        return false;
    hook->secret = *secret ? &hook->own_secret : &node->webhook_secret;
    hook->signs_time = wkim_config_int(cfg, "compat.timedSignature");
    hook->timeout_ms = (long)wkim_config_int(cfg, "webhook.before_send.timeout");
    hook->allow_on_error = before_send_allows(cfg, "webhook.before_send.on_error");
    stage.timeout_ms = (uint32_t)hook->timeout_ms;
    const bool https = hook->url && strncmp(hook->url, "https:", 6) == 0;
    hook->timeout_ms += https ? TLS_GRACE_MS : GRACE_MS;
    hook->window = hook->window_max = max_in_flight;
    if (https && max_in_flight > TLS_FIRST_CONNECTIONS)
        hook->window = TLS_FIRST_CONNECTIONS;
    if (before_send_allows(cfg, "webhook.before_send.on_timeout"))
        stage.fallback = WKIM_FALLBACK_ACCEPT;
    return hook->url && wkim_queue_new(&hook->offers) == WKIM_OK &&
           wk_stage_install(node, WK_SEND_STAGE_WEBHOOK, hook->offers, &stage,
                            (uint32_t)max_in_flight) == WKIM_OK;
}

int wk_before_send_start(struct wk_before_send **out, wkim_node *node, const wkim_config *cfg,
                         const struct wk_log *log, struct wk_out_tls *tls, wkim_error *err)
{
    if (!wkim_config_int(cfg, "webhook.before_send.enabled"))
        return WKIM_OK;
    struct wk_before_send *hook = *out = wk_calloc(1, sizeof(*hook));

    if (!hook || !before_send_init(hook, node, cfg, tls))
        return wk_fail(err, WKIM_ENOMEM,
                       "webhook.before_send: out of memory, or libcurl rejects http_addr");
    hook->log = log;
    wk_stage_enable(node, WK_SEND_STAGE_WEBHOOK, true);
    return wk_curl_loop_start(&hook->loop, before_send_run, hook, "webhook.before_send", err);
}

void wk_before_send_stop(struct wk_before_send *hook)
{
    if (!hook)
        return;
    wk_curl_loop_stop(&hook->loop);
    while (!wk_list_empty(&hook->idle))
        before_send_free_check(before_send_get_check(hook));
    wkim_queue_free(hook->offers);
    wk_curl_loop_fini(&hook->loop);
    wk_free(hook->own_secret.text);
    wk_free(hook->own_secret.previous);
    wk_free(hook->url);
    wk_free(hook);
}
