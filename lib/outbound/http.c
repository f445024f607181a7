#include "outbound/http.h"
#include "base/mem.h"
#include "outbound/curl_loop.h"
#include "outbound/redirect.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOST_CONNECTIONS_MAX 100
#define CONNECT_MS 5000
#define IDLE_S 90    /* an idle connection of this age is not used again */
#define BODY_BYTES_MAX (1 << 20) /* longer answers are not read: their connection is closed */
#define SPARE_MAX 64 /* transfers kept for the next requests */

struct wk_out_http {
    struct wk_out_inbox inbox;
    struct wk_curl_loop loop;
    char *url[2]; /* by target; the second may be NULL */
    struct im_secret *secret; /* the node's */
    bool signs_time;
    long timeout_ms;
    struct transfer *spare[SPARE_MAX]; /* handles that are set up but for the request */
    unsigned n_spare;
};

/* One request under way, or a handle that waits for one. */
struct transfer {
    struct wk_curl curl;
    struct wk_out_http *out;
    struct wk_out_job *job;
    char event[64]; /* that the handle's address is for, "": none yet */
    int target;
    struct wk_redirects redirects;
    int whole; /* the header of the answer came to its end */
};

static void http_free_transfer(struct transfer *t)
{
    wk_curl_fini(&t->curl);
    wk_free(t);
}

/* Creating a handle costs more than a request, so some are kept.  A redirect has changed the
 * address and the timeout of its handle. */
static void http_finish(struct transfer *t, int ok, const char *why)
{
    struct wk_out_http *o = t->out;

    wk_curl_reset(&t->curl);
    t->job->done(t->job, ok, why);
    if (!*t->event || t->redirects.count || o->n_spare == SPARE_MAX)
        http_free_transfer(t);
    else
        o->spare[o->n_spare++] = t;
}

/* libcurl accepts a header that was cut off by a close, so its end is checked here. */
static size_t http_note_header(char *p, size_t size, size_t n, void *user)
{
    struct transfer *t = user;

    if (n >= 5 && memcmp(p, "HTTP/", 5) == 0)
        t->whole = 0;
    else if (n > 0 && (p[0] == '\r' || p[0] == '\n'))
        t->whole = 1;
    return size * n;
}

/* Sets the address, unless it is that of the last request. */
static bool http_aim(struct transfer *t, const wkim_hook_request *r)
{
    const struct wk_out_http *o = t->out;
    const char *base = r->target == WKIM_HOOK_AGENT && o->url[1] ? o->url[1] : o->url[0];

    if (t->target == (int)r->target && wk_slice_eq(r->event, wk_str(t->event)))
        return true;
    (void)snprintf(t->event, sizeof(t->event), "%.*s", (int)r->event.n, (const char *)r->event.p);
    t->target = (int)r->target;
    char *url = wk_out_url(base, t->event);
    if (!url || !wk_curl_set_url(&t->curl, url))
        *t->event = 0;
    wk_free(url);
    return *t->event;
}

static struct transfer *http_new_transfer(struct wk_out_http *o)
{
    struct transfer *t = wk_calloc(1, sizeof(*t));

    if (!t)
        return NULL;
    if (!wk_curl_init(&t->curl, &o->loop, "", o->timeout_ms)) {
        http_free_transfer(t);
        return NULL;
    }
    t->out = o;
    t->curl.body_max = BODY_BYTES_MAX;
    (void)curl_easy_setopt(t->curl.easy, CURLOPT_HEADERFUNCTION, http_note_header);
    (void)curl_easy_setopt(t->curl.easy, CURLOPT_HEADERDATA, t);
    (void)curl_easy_setopt(t->curl.easy, CURLOPT_MAXAGE_CONN, (long)IDLE_S);
    (void)curl_easy_setopt(t->curl.easy, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_MS);
    return t;
}

static void http_take(struct wk_out_http *o, struct wk_out_job *job)
{
    struct transfer *t = o->n_spare ? o->spare[--o->n_spare] : http_new_transfer(o);
    const wkim_hook_request *r = &job->request;
    char delivery[128];

    if (!t) {
        job->done(job, 0, "out of memory");
        return;
    }
    t->job = job;
    t->whole = 0;
    t->redirects = (struct wk_redirects){ .left_ms = o->timeout_ms };
    (void)snprintf(delivery, sizeof(delivery), "X-WK-Delivery: %.*s", (int)r->delivery.n,
                   (const char *)r->delivery.p);
    struct wk_out_signatures signatures;

    if (wk_out_sign(&signatures, o->secret, r->body, o->signs_time) != 0 || !http_aim(t, r) ||
        !wk_curl_header(&t->curl, "Accept-Encoding: gzip") ||
        !wk_curl_header(&t->curl, "Accept:") ||
        (*signatures.current && !wk_curl_header(&t->curl, delivery)) ||
        !wk_curl_post(&t->curl, r->body, &signatures))
        http_finish(t, 0, "out of memory");
}

/* Only the status in the header counts; errors while the body is read do not matter. */
static void http_on_done(struct wk_curl *c)
{
    struct transfer *t = WK_CONTAINER(c, struct transfer, curl);
    long sent = 0;
    char why[64];

    if (!c->resolving)
        (void)curl_easy_getinfo(c->easy, CURLINFO_REQUEST_SIZE, &sent);
    t->job->status = t->whole ? (int)c->status : sent ? WK_OUT_STATUS_FAILED : 0;
    if (!t->whole) {
        http_finish(t, 0, c->result ? c->error : curl_easy_strerror(CURLE_PARTIAL_FILE));
    } else if (wk_is_redirect(c->status)) {
        const char *error = wk_redirect_follow(&t->redirects, c, t->event);

        t->whole = 0;
        if (error)
            http_finish(t, 0, error);
    } else {
        (void)snprintf(why, sizeof(why), "the receiver answered HTTP status %ld", c->status);
        http_finish(t, c->status / 100 == 2, why);
    }
}

static void *http_run(void *user)
{
    struct wk_out_http *o = user;

    (void)pthread_setname_np(pthread_self(), "wk-webhook");
    while (!atomic_load(&o->loop.stop)) {
        struct wk_out_job *job = wk_out_inbox_take(&o->inbox), *next;

        for (; job; job = next) {
            next = job->next;
            http_take(o, job);
        }
        wk_curl_loop_step(&o->loop, http_on_done);
        wk_curl_loop_wait(&o->loop, -1, 60000);
    }
    wk_curl_loop_abort(&o->loop, http_on_done);
    return NULL;
}

void wk_out_http_send(struct wk_out_http *o, struct wk_out_job *job)
{
    if (wk_out_inbox_put(&o->inbox, job))
        wk_curl_loop_wake(&o->loop);
}

static char *http_copy(const wkim_config *cfg, const char *key)
{
    const char *v = wkim_config_get(cfg, key);
    return wk_strdup(v ? v : "");
}

static int http_read_config(struct wk_out_http *o, const wkim_config *cfg, const char *key)
{
    const char *agent = wkim_config_get(cfg, "agent.webhook.httpAddr");

    o->url[0] = http_copy(cfg, key);
    if (*agent)
        o->url[1] = wk_strdup(agent);
    o->timeout_ms = (long)wkim_config_int(cfg, "webhook.requestTimeout");
    return o->url[0] && (!*agent || o->url[1]) ? 0 : -1;
}

int wk_out_http_start(struct wk_out_http **out, const wkim_config *cfg, struct wk_out_tls *tls,
                      struct im_secret *secret, bool push, wkim_error *err)
{
    const char *key = push ? "push.httpAddr" : "webhook.httpAddr";
    struct wk_out_http *o;

    if (!*wkim_config_get(cfg, key) && (push || !*wkim_config_get(cfg, "agent.webhook.httpAddr")))
        return WKIM_OK;
    o = wk_calloc(1, sizeof(*o));
    *out = o;
    if (o) {
        wk_out_inbox_init(&o->inbox);
        o->secret = secret;
        /* WuKongIM has no msg.push, and wkim-push checks our own signature. */
        o->signs_time = !push && wkim_config_int(cfg, "compat.timedSignature");
    }
    if (!o || wk_curl_loop_init(&o->loop, tls, HOST_CONNECTIONS_MAX) != 0 ||
        http_read_config(o, cfg, key) != 0) {
        err->code = WKIM_ENOMEM;
        (void)snprintf(err->text, sizeof(err->text), "webhook: out of memory");
        return WKIM_ENOMEM;
    }
    return wk_curl_loop_start(&o->loop, http_run, o, "webhook", err);
}

void wk_out_http_stop(struct wk_out_http *o)
{
    if (!o)
        return;
    wk_curl_loop_stop(&o->loop);
    while (o->n_spare)
        http_free_transfer(o->spare[--o->n_spare]);
    wk_out_inbox_fini(&o->inbox);
    wk_curl_loop_fini(&o->loop);
    wk_free(o->url[0]);
    wk_free(o->url[1]);
    wk_free(o);
}
