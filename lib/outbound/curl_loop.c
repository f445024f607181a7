#include "outbound/curl_loop.h"

#include "base/thread.h"
#include "outbound/job.h"
#include "outbound/tls.h"

#include <stdatomic.h>
#include <stdio.h>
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

void wk_curl_loop_step(struct wk_curl_loop *l, wk_curl_done *done)
{
    struct wk_curl *c = NULL;
    int count;

    (void)curl_multi_perform(l->multi, &count);
    for (const CURLMsg *m; (m = curl_multi_info_read(l->multi, &count));) {
        (void)curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &c);
        curl_loop_finish(c, m->data.result, done);
    }
}

void wk_curl_loop_wait(struct wk_curl_loop *l, int fd, int timeout_ms)
{
    struct curl_waitfd wait = { .fd = fd, .events = CURL_WAIT_POLLIN };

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
    (void)curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, timeout_ms);
    /* A resumed session would bypass reloaded certificates. */
    (void)curl_easy_setopt(e, CURLOPT_SSL_SESSIONID_CACHE, 0L);
    wk_out_tls_apply(l->tls, e);
    return url && curl_easy_setopt(e, CURLOPT_URL, url) == CURLE_OK;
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
    wk_buf_clear(&c->body);
    (void)curl_easy_setopt(c->easy, CURLOPT_HTTPHEADER, c->headers);
    wk_list_push(&c->loop->active, &c->link);
    return curl_multi_add_handle(c->loop->multi, c->easy) == CURLM_OK;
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
                       !curl_loop_add_signature(c, "X-WK-Signature-Next", signatures->next)))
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
    *c = (struct wk_curl){ 0 };
}
