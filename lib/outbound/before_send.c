#include "outbound/before_send.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/list.h"
#include "base/mem.h"
#include "node/stages.h"
#include "outbound/before_send_body.h"
#include "outbound/curl_loop.h"
#include "outbound/http.h"
#include "outbound/job.h"

#define RESPONSE_BYTES 65536 /* or twice the request, so that a long payload can be rewritten */
#define GRACE_MS 50          /* the node's timer decides a timeout; libcurl's only cleans up */
#define LOG_INTERVAL_MS 10000

struct wk_before_send {
    wkim_queue *offers;
    struct wk_curl_loop loop;
    const struct wk_log *log;
    char *url, *agent;
    char *secret; /* "": requests are not signed */
    long timeout_ms;
    bool allow_on_error;
    struct wk_list active, idle; /* struct check; idle ones keep their costly libcurl handle */
    uint64_t next_log_ms;
};

/* One request. */
struct check {
    struct wk_list link;
    wkim_reply *offer;
    CURL *easy;
    struct curl_slist *headers;
    struct wk_buf request, response;
    bool too_large;
    char error[CURL_ERROR_SIZE];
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

static size_t before_send_read(char *bytes, size_t size, size_t count, void *user)
{
    struct check *c = user;
    const size_t n = size * count, total = c->response.n + n;

    c->too_large = total > RESPONSE_BYTES && total > 2 * c->request.n;
    if (!c->too_large)
        wk_buf_bytes(&c->response, bytes, n);
    return c->too_large || c->response.oom ? 0 : n;
}

static struct check *before_send_new_check(const struct wk_before_send *hook)
{
    struct check *c = wk_calloc(1, sizeof(*c));
    CURL *easy = c ? curl_easy_init() : NULL;

    if (!easy || curl_easy_setopt(easy, CURLOPT_URL, hook->url) != CURLE_OK) {
        curl_easy_cleanup(easy);
        wk_free(c);
        return NULL;
    }
    c->easy = easy;
    (void)curl_easy_setopt(easy, CURLOPT_PRIVATE, c);
    (void)curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, c->error);
    (void)curl_easy_setopt(easy, CURLOPT_USERAGENT, hook->agent);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, before_send_read);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEDATA, c);
    (void)curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl_easy_setopt(easy, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, hook->timeout_ms + GRACE_MS);
    return c;
}

/* Its offer has been answered. */
static void before_send_recycle(struct wk_before_send *hook, struct check *c)
{
    (void)curl_multi_remove_handle(hook->loop.multi, c->easy);
    curl_slist_free_all(c->headers);
    wk_buf_fini(&c->request);
    wk_buf_fini(&c->response);
    wk_list_remove(&c->link);
    *c = (struct check){ .easy = c->easy };
    wk_list_push(&hook->idle, &c->link);
}

static bool before_send_add_header(struct check *c, const char *line)
{
    struct curl_slist *longer = curl_slist_append(c->headers, line);

    if (longer)
        c->headers = longer;
    return longer != NULL;
}

static bool before_send_sign(struct check *c, const char *secret)
{
    char signature[WK_OUT_SIGNATURE_MAX], line[WK_OUT_SIGNATURE_MAX + 32];

    if (wk_out_sign(signature, secret, wk_buf_slice(&c->request)) != 0)
        return false;
    (void)snprintf(line, sizeof(line), "X-WK-Signature: %s", signature);
    return before_send_add_header(c, line);
}

static bool before_send_post(struct wk_before_send *hook, struct check *c)
{
    wk_before_send_request(&c->request, wkim_reply_offer(c->offer));
    if (c->request.oom || !before_send_add_header(c, "Content-Type: application/json") ||
        !before_send_add_header(c, "Expect:") ||
        (*hook->secret && !before_send_sign(c, hook->secret)))
        return false;
    (void)curl_easy_setopt(c->easy, CURLOPT_HTTPHEADER, c->headers);
    (void)curl_easy_setopt(c->easy, CURLOPT_POSTFIELDS, c->request.p);
    (void)curl_easy_setopt(c->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)c->request.n);
    return curl_multi_add_handle(hook->loop.multi, c->easy) == CURLM_OK;
}

static void before_send_begin(struct wk_before_send *hook, wkim_reply *offer)
{
    if (wk_stage_expired(offer)) { /* libcurl can block this thread during a name lookup */
        wkim_reply_free(offer);
        return;
    }
    struct wk_list *idle = wk_list_pop(&hook->idle);
    struct check *c = idle ? WK_CONTAINER(idle, struct check, link) : before_send_new_check(hook);

    if (c) {
        c->offer = offer;
        wk_list_push(&hook->active, &c->link);
        if (before_send_post(hook, c))
            return;
        before_send_recycle(hook, c);
    }
    before_send_fail(hook, offer, "out of memory");
}

static void before_send_finish(struct wk_before_send *hook, struct check *c, CURLcode result)
{
    const char *problem = NULL;
    long status = 0;

    (void)curl_easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
    if (result == CURLE_OPERATION_TIMEDOUT) {
        wkim_reply_free(c->offer);
    } else if (status && status != 200) {
        (void)snprintf(c->error, sizeof(c->error), "HTTP status %ld, expected 200", status);
        problem = c->error;
    } else if (c->too_large) {
        problem = "the response exceeds both 64 KiB and twice the size of the request";
    } else if (result != CURLE_OK) {
        problem = *c->error ? c->error : curl_easy_strerror(result);
    } else {
        problem = wk_before_send_apply(c->offer, wk_buf_slice(&c->response));
    }
    if (problem)
        before_send_fail(hook, c->offer, problem);
    before_send_recycle(hook, c);
}

static void *before_send_run(void *user)
{
    struct wk_before_send *hook = user;
    struct curl_waitfd wait = { .fd = wkim_queue_fd(hook->offers), .events = CURL_WAIT_POLLIN };
    wkim_reply *offer;
    const CURLMsg *done;
    int count;

    while (!atomic_load(&hook->loop.stop)) {
        while (wkim_queue_next(hook->offers, &offer, 0) == WKIM_OK)
            before_send_begin(hook, offer);
        (void)curl_multi_perform(hook->loop.multi, &count);
        while ((done = curl_multi_info_read(hook->loop.multi, &count))) {
            struct check *c = NULL;

            (void)curl_easy_getinfo(done->easy_handle, CURLINFO_PRIVATE, &c);
            before_send_finish(hook, c, done->data.result);
        }
        (void)curl_multi_poll(hook->loop.multi, &wait, 1, 60000, NULL);
    }
    return NULL;
}

static bool before_send_allows(const wkim_config *cfg, const char *key)
{
    return strcmp(wkim_config_get(cfg, key), "allow") == 0;
}

static bool before_send_init(struct wk_before_send *hook, wkim_node *node, const wkim_config *cfg)
{
    const long max_in_flight = (long)wkim_config_int(cfg, "webhook.before_send.max_in_flight");
    wkim_admit_options stage = WKIM_INIT(wkim_admit_options);

    wk_list_init(&hook->active);
    wk_list_init(&hook->idle);
    if (wk_curl_loop_init(&hook->loop, max_in_flight) != 0)
        return false;
    (void)curl_multi_setopt(hook->loop.multi, CURLMOPT_MAXCONNECTS, max_in_flight);
    hook->url =
        wk_out_url(wkim_config_get(cfg, "webhook.before_send.http_addr"), "msg.before_send");
    hook->agent = wk_format("libwkim/%s", wkim_version());
    hook->secret = wk_strdup(wkim_config_get(cfg, "webhook.secret"));
    hook->timeout_ms = (long)wkim_config_int(cfg, "webhook.before_send.timeout");
    hook->allow_on_error = before_send_allows(cfg, "webhook.before_send.on_error");
    stage.timeout_ms = (uint32_t)hook->timeout_ms;
    if (before_send_allows(cfg, "webhook.before_send.on_timeout"))
        stage.fallback = WKIM_FALLBACK_ACCEPT;
    return hook->url && hook->agent && hook->secret && wkim_queue_new(&hook->offers) == WKIM_OK &&
           wk_stage_install(node, WK_SEND_STAGE_WEBHOOK, hook->offers, &stage,
                            (uint32_t)max_in_flight) == WKIM_OK;
}

int wk_before_send_start(struct wk_before_send **out, wkim_node *node, const wkim_config *cfg,
                         const struct wk_log *log, wkim_error *err)
{
    if (!wkim_config_int(cfg, "webhook.before_send.enabled"))
        return WKIM_OK;
    struct wk_before_send *hook = *out = wk_calloc(1, sizeof(*hook));

    if (!hook || !before_send_init(hook, node, cfg))
        return wk_fail(err, WKIM_ENOMEM,
                       "webhook.before_send: out of memory, or libcurl rejects http_addr");
    hook->log = log;
    wk_stage_enable(node, WK_SEND_STAGE_WEBHOOK, true);
    return wk_curl_loop_start(&hook->loop, before_send_run, hook, "webhook.before_send", err);
}

void wk_before_send_stop(struct wk_before_send *hook)
{
    struct wk_list *it, *next;

    if (!hook)
        return;
    wk_curl_loop_stop(&hook->loop);
    WK_LIST_EACH(it, next, &hook->active)
    {
        struct check *c = WK_CONTAINER(it, struct check, link);

        wkim_reply_free(c->offer);
        before_send_recycle(hook, c);
    }
    WK_LIST_EACH(it, next, &hook->idle)
    {
        struct check *c = WK_CONTAINER(it, struct check, link);

        curl_easy_cleanup(c->easy);
        wk_free(c);
    }
    wkim_queue_free(hook->offers);
    wk_curl_loop_fini(&hook->loop);
    wk_free(hook->url);
    wk_free(hook->agent);
    wk_free(hook->secret);
    wk_free(hook);
}
