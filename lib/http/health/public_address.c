/* A node can be well while no user reaches it, so it asks for /livez below its public address.
 *
 * That address alone tells too little.  Other machines may answer for a proxy that is dead, a
 * machine behind NAT may be unable to reach itself, and a CDN may admit only browsers.  So there
 * are two routes:
 *
 *   PROXY  straight to this machine's proxy, under the public name.  It must always work.  Its
 *          certificate needs the right name and dates, but any issuer, since a CDN can have its
 * own. NAME   where DNS leads, with the checks of a browser.  Beside a proxy, its failure is an
 * alarm only if it has worked since the start.  Otherwise a notice says that it is not watched.
 *
 * No request carries a secret, because anybody may answer.  Without external.watchUrl there is
 * neither a thread nor a DNS query. */
#include "http/health/public_address.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/mem.h"
#include "node/cluster.h"
#include "node/health/problem.h"
#include "outbound/curl_loop.h"

#define FAILURES 3        /* Only so many in a row count, since a proxy may be restarting. */
#define QUICK_FAILURES 60 /* The first failures are each followed by the short pause. */
#define QUICK_PAUSE_MS 2000
#define POLL_MS 500
#define BODY_BYTES 4096
#define ALIVE "{\"status\":\"ok\"}"
#define LIFETIME_SHARE 6 /* Proxies renew a certificate when a third of its lifetime is left. */

enum route_kind { PROXY, NAME, ROUTES };

/* The request by name leaves time for a lost DNS query, and for an address that is down. */
static const struct {
    long answer_ms;
    uint64_t pause_ms;
} timing[ROUTES] = { [PROXY] = { 5000, 5000 }, [NAME] = { 15000, 15000 } };

/* What the requests on a route have shown. */
struct finding {
    unsigned failures; /* in a row */
    bool has_worked;
    bool is_refused; /* The latest answer turned this caller away, and says nothing about users. */
    char cause[CURL_ERROR_SIZE];
    time_t valid_from, valid_until; /* of the latest certificate; 0: none was seen */
};

struct route {
    struct wk_curl request; /* It is under way while it has a handle. */
    uint64_t due_ms;
    struct finding found; /* under the lock */
};

struct wk_public_address {
    struct wk_curl_loop loop;
    char *url;
    char *proxy; /* NULL: the route PROXY is not used */
    int64_t warning_s;
    pthread_mutex_t lock;
    struct route routes[ROUTES];
};

/* ---- the thread ------------------------------------------------------------------------------ */

static void public_read_certificate(CURL *easy, struct finding *f)
{
    static const char from[] = "Start date:", until[] = "Expire date:";
    struct curl_certinfo *chain = NULL;

    if (curl_easy_getinfo(easy, CURLINFO_CERTINFO, &chain) != CURLE_OK || !chain->num_of_certs)
        return;
    for (const struct curl_slist *field = chain->certinfo[0]; field; field = field->next) {
        if (strncmp(field->data, from, strlen(from)) == 0)
            f->valid_from = curl_getdate(field->data + strlen(from), NULL);
        if (strncmp(field->data, until, strlen(until)) == 0)
            f->valid_until = curl_getdate(field->data + strlen(until), NULL);
    }
}

/* A web app in place of the chat may answer every path with 200, so the body counts too. */
static void public_note_answer(const struct wk_curl *c, struct finding *f)
{
    const bool has_answer = c->result == CURLE_OK || c->result == CURLE_FILESIZE_EXCEEDED;
    const bool works =
        has_answer && c->status == 200 && wk_slice_eq(wk_buf_slice(&c->body), WK_LIT(ALIVE));

    f->failures = works ? 0 : f->failures + (f->failures < QUICK_FAILURES);
    f->has_worked |= works;
    f->is_refused = c->status == 401 || c->status == 403 || c->status == 429;
    if (!has_answer)
        (void)snprintf(f->cause, sizeof(f->cause), "%s", c->error);
    else if (c->status == 200)
        (void)snprintf(f->cause, sizeof(f->cause), "what answers there is no node");
    else
        (void)snprintf(f->cause, sizeof(f->cause), "the answer has the status %ld", c->status);
    public_read_certificate(c->easy, f);
}

static bool public_ask(struct wk_public_address *p, enum route_kind kind)
{
    struct wk_curl *c = &p->routes[kind].request;

    if (!wk_curl_init(c, &p->loop, p->url, timing[kind].answer_ms))
        return false;
    c->body_max = BODY_BYTES;
    (void)curl_easy_setopt(c->easy, CURLOPT_FORBID_REUSE, 1L);
    (void)curl_easy_setopt(c->easy, CURLOPT_CERTINFO, 1L);
    (void)curl_easy_setopt(c->easy, CURLOPT_SSL_VERIFYPEER, kind == PROXY ? 0L : 1L);
    return (kind != PROXY || wk_curl_connect_to(c, p->proxy)) && wk_curl_start(c);
}

static void public_advance(struct wk_public_address *p, enum route_kind kind)
{
    struct route *r = &p->routes[kind];

    if (r->request.done) {
        struct finding found = r->found; /* Only this thread writes it. */

        public_note_answer(&r->request, &found);
        const bool is_news = found.failures && found.failures < QUICK_FAILURES;

        pthread_mutex_lock(&p->lock);
        r->found = found;
        pthread_mutex_unlock(&p->lock);
        wk_curl_fini(&r->request);
        r->due_ms = wk_now_ms() + (is_news ? QUICK_PAUSE_MS : timing[kind].pause_ms);
    }
    if (!r->request.easy && wk_now_ms() >= r->due_ms && !public_ask(p, kind))
        wk_curl_fini(&r->request);
}

static void *public_run(void *arg)
{
    struct wk_public_address *p = arg;

    (void)pthread_setname_np(pthread_self(), "wk-public");
    while (!p->loop.stop) {
        wk_curl_loop_wait(&p->loop, -1, POLL_MS);
        wk_curl_loop_step(&p->loop, NULL);
        if (p->proxy)
            public_advance(p, PROXY);
        public_advance(p, NAME);
    }
    return NULL;
}

/* ---- problems -------------------------------------------------------------------------------- */

static void public_check_certificate(const struct wk_public_address *p, const struct finding *f,
                                     long long id, json_t *list)
{
    const int64_t left_s = f->valid_until - (int64_t)(wk_wall_ms() / 1000);
    const int64_t overdue_s = (f->valid_until - f->valid_from) / LIFETIME_SHARE;
    const bool expired = left_s <= 0;
    char date[32] = "";
    struct tm tm;

    if (f->valid_until <= 0 || left_s > p->warning_s || left_s > overdue_s)
        return;
    if (gmtime_r(&f->valid_until, &tm))
        (void)strftime(date, sizeof(date), "%F %R UTC", &tm);
    wk_problem_add(list,
                   expired ? WK_PROBLEM_PUBLIC_CERTIFICATE_EXPIRED
                           : WK_PROBLEM_PUBLIC_CERTIFICATE_EXPIRING,
                   id, expired ? 0 : left_s / 86400,
                   "the certificate that node %lld gets from its public address %s on %s", id,
                   expired ? "expired" : "expires", date);
}

void wk_check_public_address(struct wk_public_address *p, const struct wk_status *s, json_t *list)
{
    if (!p)
        return;
    pthread_mutex_lock(&p->lock);
    const struct finding proxy = p->routes[PROXY].found, name = p->routes[NAME].found;

    pthread_mutex_unlock(&p->lock);
    const bool name_fails = name.failures >= FAILURES;
    const bool name_is_watched = !name.is_refused && (name.has_worked || !p->proxy);

    if (proxy.failures >= FAILURES) {
        const bool is_outage = name_fails && (name_is_watched || s->n_nodes <= 1);

        wk_problem_set_severity(wk_problem_add(list, WK_PROBLEM_PROXY_DOWN, s->node, 0,
                                               "the proxy of node %u at %s does not serve the "
                                               "public address: %s",
                                               s->node, p->proxy, proxy.cause),
                                is_outage ? WK_SEVERITY_CRITICAL : WK_SEVERITY_DEGRADED);
    } else if (name_fails && name_is_watched) {
        wk_problem_add(list, WK_PROBLEM_PUBLIC_ADDRESS_DOWN, s->node, 0,
                       "the public address does not answer node %u: %s", s->node, name.cause);
    } else if (name_fails) {
        wk_problem_add(list, WK_PROBLEM_PUBLIC_ADDRESS_UNWATCHED, s->node, 0,
                       "node %u cannot tell whether users reach the public address: %s", s->node,
                       name.cause);
    }
    public_check_certificate(p, p->proxy ? &proxy : &name, s->node, list);
}

/* ---- life ------------------------------------------------------------------------------------ */

bool wk_public_address_start(struct wk_public_address **out, const wkim_config *cfg,
                             struct wk_out_tls *tls)
{
    const char *url = wkim_config_get(cfg, "external.watchUrl");
    const char *proxy = wkim_config_get(cfg, "external.proxyAddr");

    if (!*url)
        return true;
    const size_t bytes = strlen(url) + sizeof("/livez");
    struct wk_public_address *p = *out = wk_calloc(1, sizeof(*p));

    if (!p)
        return false;
    pthread_mutex_init(&p->lock, NULL);
    p->warning_s = wkim_config_int(cfg, "manager.certificateWarning") / 1000;
    p->url = wk_malloc(bytes);
    p->proxy = *proxy ? wk_strdup(proxy) : NULL;
    if (!p->url || (*proxy && !p->proxy) || wk_curl_loop_init(&p->loop, tls, ROUTES) != 0)
        return false;
    (void)snprintf(p->url, bytes, "%s%slivez", url, url[strlen(url) - 1] == '/' ? "" : "/");
    return wk_curl_loop_start(&p->loop, public_run, p, "external.watchUrl", &(wkim_error){ 0 }) ==
           WKIM_OK;
}

void wk_public_address_stop(struct wk_public_address *p)
{
    if (!p)
        return;
    wk_curl_loop_stop(&p->loop);
    for (struct route *r = p->routes; r < p->routes + ROUTES; r++)
        wk_curl_fini(&r->request);
    wk_curl_loop_fini(&p->loop);
    pthread_mutex_destroy(&p->lock);
    wk_free(p->url);
    wk_free(p->proxy);
    wk_free(p);
}
