#include "outbound/curl_loop.h"

#include "base/thread.h"
#include "net/net.h"
#include "outbound/job.h"
#include "outbound/tls.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <strings.h>
#include <wkim/wkim.h>

static CURLcode initialized;

static void curl_loop_init_once(void)
{
    initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
}

int wk_curl_loop_init(struct wk_curl_loop *l, struct wk_out_tls *tls, long connections)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, curl_loop_init_once);
    l->tls = tls;
    wk_list_init(&l->active);
    l->multi = initialized == CURLE_OK ? curl_multi_init() : NULL;
    if (!l->multi)
        return -1;
    (void)curl_multi_setopt(l->multi, CURLMOPT_MAX_HOST_CONNECTIONS, connections);
    (void)curl_multi_setopt(l->multi, CURLMOPT_MAXCONNECTS, connections);
    return 0;
}

int wk_curl_loop_start(struct wk_curl_loop *l, void *(*run)(void *), void *user, const char *who,
                       wkim_error *err)
{
    if (wk_thread_start(&l->thread, run, user) != 0) {
        err->code = WKIM_EBUSY;
        (void)snprintf(err->text, sizeof(err->text), "%s: no thread", who);
        return WKIM_EBUSY;
    }
    l->running = 1;
    return WKIM_OK;
}

void wk_curl_loop_wake(struct wk_curl_loop *l)
{
    (void)curl_multi_wakeup(l->multi);
}

void wk_curl_loop_stop(struct wk_curl_loop *l)
{
    atomic_store(&l->stop, 1);
    if (l->running) {
        wk_curl_loop_wake(l);
        (void)pthread_join(l->thread, NULL);
        l->running = 0;
    }
}

void wk_curl_loop_fini(struct wk_curl_loop *l)
{
    (void)curl_multi_cleanup(l->multi);
    l->multi = NULL;
}

static void curl_loop_finish(struct wk_curl *c, CURLcode result, wk_curl_done *done)
{
    if (!c->resolving)
        (void)curl_easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &c->status);
    (void)curl_multi_remove_handle(c->loop->multi, c->easy);
    wk_list_remove(&c->link);
    c->done = true;
    c->result = c->body.n > c->body_max ? CURLE_FILESIZE_EXCEEDED : result;
    if (!*c->error || c->result != result)
        (void)snprintf(c->error, sizeof(c->error), "%s", curl_easy_strerror(c->result));
    for (char *p = c->error; *p; p++) /* it may contain text of the receiver */
        if (*p < ' ' || *p > '~' || *p == '"' || *p == '\\')
            *p = '?';
    if (done)
        done(c);
}

/* libcurl needs no resolver for IP addresses and localhost. */
static bool curl_loop_is_name(const char *host)
{
    const char *dot = strrchr(host, '.');

    return *host != '[' && host[strspn(host, "0123456789.")] &&
           strcasecmp(dot ? dot + 1 : host, "localhost") != 0;
}

static void curl_loop_name_of(const char *text, char name[WK_NAME_BYTES])
{
    CURLU *url = curl_url();
    char *host = NULL, *port = NULL;

    if (!url || curl_url_set(url, CURLUPART_URL, text, CURLU_GUESS_SCHEME) != CURLUE_OK ||
        curl_url_get(url, CURLUPART_HOST, &host, CURLU_PUNYCODE) != CURLUE_OK ||
        curl_url_get(url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) != CURLUE_OK ||
        !curl_loop_is_name(host) ||
        snprintf(name, WK_NAME_BYTES, "%s:%s", host, port) >= WK_NAME_BYTES)
        *name = 0;
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(url);
}

void wk_curl_loop_prefetch(struct wk_curl_loop *l, const char *url)
{
    struct wk_peer_address found[WK_DIAL_ADDRESSES];
    char name[WK_NAME_BYTES];

    curl_loop_name_of(url, name);
    if (*name)
        (void)wk_names_find(wk_out_names(l->tls), name, 0, 0, found);
}

static bool curl_loop_set_addresses(struct wk_curl *c, const struct wk_peer_address *found, int n)
{
    char line[WK_NAME_BYTES + WK_DIAL_ADDRESSES * WK_ADDR_TEXT];
    char *end = line + snprintf(line, sizeof(line), "+%s", c->name); /* +: the entry expires */

    for (int i = 0; i < n; i++) {
        struct sockaddr_storage address;

        memcpy(&address, found[i].bytes, found[i].n);
        *end++ = i ? ',' : ':';
        wk_net_text((struct sockaddr *)&address, end);
        end = strrchr(end, ':');
        *end = 0;
    }
    curl_slist_free_all(c->addresses);
    c->addresses = n ? curl_slist_append(NULL, line) : NULL;
    (void)curl_easy_setopt(c->easy, CURLOPT_RESOLVE, c->addresses);
    return !n || c->addresses;
}

/* libcurl reuses a connection by its host name, whatever address that has now.  A limit on the age
 * of connections closes those from before the name lost an address.  It counts whole seconds. */
static void curl_loop_retire_connections(struct wk_curl *c)
{
    const uint64_t retired_ms =
        *c->name ? wk_names_retired_ms(wk_out_names(c->loop->tls), c->name) : 0;
    const long since_s = (long)((wk_now_ms() - retired_ms) / 1000);
    const long age_s = since_s > 2 ? since_s - 1 : 1;

    (void)curl_easy_setopt(c->easy, CURLOPT_MAXLIFETIME_CONN, retired_ms ? age_s : 0L);
}

/* Hands the request to libcurl once its address is known.  libcurl's own resolver would drop a late
 * answer, and the last good one. */
static CURLcode curl_loop_submit(struct wk_curl *c)
{
    const long waited = (long)(wk_now_ms() - c->began_ms);
    const long limit = c->timeout_ms ? c->timeout_ms : LONG_MAX;
    struct wk_peer_address found[WK_DIAL_ADDRESSES];
    const int n = *c->name ? wk_names_find(wk_out_names(c->loop->tls), c->name, c->began_ms,
                                           (uint64_t)limit, found)
                           : 0;

    if (waited >= limit || (n == WKIM_EAGAIN && c->resolve_ms && waited >= c->resolve_ms))
        return CURLE_OPERATION_TIMEDOUT;
    if (*c->name && n <= 0)
        return n ? CURLE_AGAIN : CURLE_COULDNT_RESOLVE_HOST;
    (void)curl_easy_setopt(c->easy, CURLOPT_TIMEOUT_MS, c->timeout_ms ? limit - waited : 0L);
    curl_loop_retire_connections(c);
    c->resolving = !curl_loop_set_addresses(c, found, n) ||
                   curl_multi_add_handle(c->loop->multi, c->easy) != CURLM_OK;
    return c->resolving ? CURLE_OUT_OF_MEMORY : CURLE_OK;
}

static void curl_loop_submit_waiting(struct wk_curl_loop *l, wk_curl_done *done)
{
    struct wk_list *at, *next;

    l->resolving = false;
    WK_LIST_EACH(at, next, &l->active)
    {
        struct wk_curl *c = WK_CONTAINER(at, struct wk_curl, link);
        const CURLcode result = c->resolving ? curl_loop_submit(c) : CURLE_OK;

        l->resolving |= result == CURLE_AGAIN;
        if (result == CURLE_OK || result == CURLE_AGAIN)
            continue;
        (void)snprintf(c->error, sizeof(c->error), "Could not resolve host: %.160s (%s)", c->name,
                       curl_easy_strerror(result));
        curl_loop_finish(c, result, done);
    }
}

void wk_curl_loop_step(struct wk_curl_loop *l, wk_curl_done *done)
{
    struct wk_curl *c = NULL;
    int count;

    if (l->resolving)
        curl_loop_submit_waiting(l, done);
    (void)curl_multi_perform(l->multi, &count);
    for (const CURLMsg *m; (m = curl_multi_info_read(l->multi, &count));) {
        (void)curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &c);
        curl_loop_finish(c, m->data.result, done);
    }
}

void wk_curl_loop_wait(struct wk_curl_loop *l, int fd, int timeout_ms)
{
    struct curl_waitfd wait = { .fd = fd, .events = CURL_WAIT_POLLIN };

    if (l->resolving && timeout_ms > WK_NAMES_POLL_MS)
        timeout_ms = WK_NAMES_POLL_MS;
    (void)curl_multi_poll(l->multi, &wait, fd >= 0, timeout_ms, NULL);
}

void wk_curl_loop_abort(struct wk_curl_loop *l, wk_curl_done *done)
{
    while (!wk_list_empty(&l->active)) {
        struct wk_curl *c = WK_CONTAINER(l->active.next, struct wk_curl, link);

        (void)snprintf(c->error, sizeof(c->error), "the server stops");
        curl_loop_finish(c, CURLE_ABORTED_BY_CALLBACK, done);
    }
}

static size_t curl_loop_receive(char *p, size_t size, size_t n, void *user)
{
    struct wk_curl *c = user;

    wk_buf_bytes(&c->body, p, size * n);
    return c->body.oom || c->body.n > c->body_max ? 0 : size * n;
}

bool wk_curl_init(struct wk_curl *c, struct wk_curl_loop *l, const char *url, long timeout_ms)
{
    CURL *e = curl_easy_init();
    char agent[64];

    *c = (struct wk_curl){ .link = { &c->link, &c->link }, .loop = l, .easy = e };
    if (!e)
        return false;
    (void)snprintf(agent, sizeof(agent), "libwkim/%s", wkim_version());
    (void)curl_easy_setopt(e, CURLOPT_USERAGENT, agent);
    (void)curl_easy_setopt(e, CURLOPT_PRIVATE, c);
    (void)curl_easy_setopt(e, CURLOPT_ERRORBUFFER, c->error);
    (void)curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, curl_loop_receive);
    (void)curl_easy_setopt(e, CURLOPT_WRITEDATA, c);
    (void)curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "http,https");
    /* With HTTP/2, a dead connection would be reused after a request has timed out. */
    (void)curl_easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl_easy_setopt(e, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(e, CURLOPT_TCP_KEEPALIVE, 1L);
    c->timeout_ms = timeout_ms;
    /* libcurl resolves proxies and its own redirects: a timeout must not wait for it. */
    (void)curl_easy_setopt(e, CURLOPT_QUICK_EXIT, 1L);
    /* A resumed session would bypass reloaded certificates. */
    (void)curl_easy_setopt(e, CURLOPT_SSL_SESSIONID_CACHE, 0L);
    wk_out_tls_apply(l->tls, e);
    return url && wk_curl_set_url(c, url);
}

bool wk_curl_set_url(struct wk_curl *c, const char *url)
{
    curl_loop_name_of(url, c->name);
    return curl_easy_setopt(c->easy, CURLOPT_URL, url) == CURLE_OK;
}

bool wk_curl_connect_to(struct wk_curl *c, const char *address)
{
    char line[WK_NAME_BYTES + sizeof("::")];

    (void)snprintf(line, sizeof(line), "::%s", address);
    curl_loop_name_of(address, c->name);
    curl_slist_free_all(c->route);
    c->route = curl_slist_append(NULL, line);
    return curl_easy_setopt(c->easy, CURLOPT_CONNECT_TO, c->route) == CURLE_OK && c->route;
}

bool wk_curl_header(struct wk_curl *c, const char *line)
{
    struct curl_slist *longer = curl_slist_append(c->headers, line);

    if (longer)
        c->headers = longer;
    return longer != NULL;
}

bool wk_curl_start(struct wk_curl *c)
{
    c->done = false;
    c->status = 0;
    c->resolving = true;
    c->began_ms = wk_now_ms();
    wk_buf_clear(&c->body);
    (void)curl_easy_setopt(c->easy, CURLOPT_HTTPHEADER, c->headers);
    wk_list_push(&c->loop->active, &c->link);
    const CURLcode result = curl_loop_submit(c);

    c->loop->resolving |= c->resolving; /* the next step reports a failure */
    return result != CURLE_OUT_OF_MEMORY;
}

static bool curl_loop_add_signature(struct wk_curl *c, const char *name, const char *signature)
{
    char line[32 + WK_OUT_SIGNATURE_MAX];

    if (!*signature)
        return true;
    (void)snprintf(line, sizeof(line), "%s: %s", name, signature);
    return wk_curl_header(c, line);
}

bool wk_curl_post(struct wk_curl *c, wkim_slice json, const struct wk_out_signatures *signatures)
{
    if (signatures && (!curl_loop_add_signature(c, "X-WK-Signature", signatures->current) ||
                       !curl_loop_add_signature(c, "X-WK-Signature-Next", signatures->next) ||
                       !curl_loop_add_signature(c, "X-WK-Timestamp", signatures->timestamp)))
        return false;
    (void)curl_easy_setopt(c->easy, CURLOPT_POSTFIELDS, json.p);
    (void)curl_easy_setopt(c->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)json.n);
    return wk_curl_header(c, "Content-Type: application/json") && wk_curl_header(c, "Expect:") &&
           wk_curl_start(c);
}

CURLcode wk_curl_perform(struct wk_curl *c)
{
    if (!wk_curl_start(c))
        return CURLE_OUT_OF_MEMORY;
    while (!c->done && !c->loop->stop) {
        wk_curl_loop_wait(c->loop, -1, 1000);
        wk_curl_loop_step(c->loop, NULL);
    }
    return c->done ? c->result : CURLE_ABORTED_BY_CALLBACK;
}

void wk_curl_reset(struct wk_curl *c)
{
    if (c->easy) {
        (void)curl_multi_remove_handle(c->loop->multi, c->easy);
        wk_list_remove(&c->link);
    }
    curl_slist_free_all(c->headers);
    c->headers = NULL;
    wk_buf_fini(&c->body);
}

void wk_curl_fini(struct wk_curl *c)
{
    wk_curl_reset(c);
    curl_easy_cleanup(c->easy);
    curl_slist_free_all(c->addresses);
    curl_slist_free_all(c->route);
    *c = (struct wk_curl){ 0 };
}
