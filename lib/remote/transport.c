#include "remote/transport.h"

#include <stdio.h>
#include <sys/param.h>

#include "node/node.h"
#include "outbound/curl_loop.h"
#include "remote/result.h"

#define NODES_MAX 63
#define URL_BYTES_MAX 2048
#define REQUESTS 64              /* under way; the first ones serve a lane each */
#define BATCH_BYTES (256u << 10) /* well below the usual body limit of a proxy */
#define RESPONSE_BYTES_MAX ((size_t)1 << 30)
#define TIMEOUT_MS 30000
#define CONNECT_MS 3000
#define PROBE_MS 2000
#define ATTEMPT_MS_MIN 1000
#define TICK_MS 50
#define PAUSE_MS_MAX 1000
#define IDLE_S 30L /* servers and proxies keep an idle connection longer than this */

/* What became of a request that has no replies. */
enum failure {
    NOT_TAKEN, /* the node is down or busy */
    REFUSED,   /* wrong URL, token or certificate */
    TOO_BIG,
    LOST /* the node may have run it */
};

struct request {
    struct wk_curl curl; /* first */
    struct wk_list jobs; /* empty: the request is free */
    struct wk_list *source;
    struct wk_buf body;
    size_t node, count;
    size_t unanswered; /* jobs without a reply in the response */
    bool sent;
};

struct wk_rpc_transport {
    struct wk_curl_loop loop; /* first */
    char *urls[NODES_MAX];
    size_t n_urls;
    struct wk_buf token_header;
    uint64_t timeout_ms;
    _Atomic size_t pending;
    pthread_mutex_t lock; /* of the next two */
    struct wk_list incoming;
    uint64_t stop_at_ms; /* 0: running */
    /* The rest belongs to the thread. */
    struct wk_list waiting[WK_TRANSPORT_LANES + 1];
    struct request requests[REQUESTS];
    size_t node;     /* the one in use */
    size_t failures; /* nodes that failed in a row */
    uint64_t pause_until_ms, sweep_at_ms;
    wkim_error cause; /* of the last failure */
};

static struct wk_job *transport_job(struct wk_list *link)
{
    return WK_CONTAINER(link, struct wk_job, link);
}

static void transport_finish(struct wk_rpc_transport *t, struct wk_job *job)
{
    wk_list_remove(&job->link);
    t->pending--;
    wk_queue_put(job->queue, job->reply);
    wk_queue_unref(job->queue);
    wk_buf_fini(&job->arguments);
    wk_free(job);
}

static void transport_fail(struct wk_rpc_transport *t, struct wk_job *job, int code,
                           const char *why)
{
    wkim_error e;

    if (job->maybe_done)
        (void)wk_fail(&e, code == WKIM_ETIMEOUT ? code : WKIM_EUNKNOWN,
                      "it is not known whether the call was done: %s", why);
    else
        (void)wk_fail(&e, code, "%s", why);
    wk_result_fail(job->reply, e.code, e.text);
    transport_finish(t, job);
}

static bool transport_body_starts(const struct wk_curl *c, const char *text)
{
    return c->body.n >= strlen(text) && memcmp(c->body.p, text, strlen(text)) == 0;
}

static bool transport_is_temporary(const wkim_reply *reply)
{
    const int code = wkim_reply_code(reply);

    return wkim_err_retryable(code) ||
           wkim_err_outcome(code, wkim_reply_reason(reply)) == WKIM_OUTCOME_RETRY;
}

/* It is the server that stops, not the caller's node, so the call is tried elsewhere.  Only a call
 * that had been accepted has a reason. */
static bool transport_is_for_another_node(struct wk_job *job)
{
    if (wkim_reply_code(job->reply) != WKIM_ESTOPPED || job->kind == WK_JOB_PROBE)
        return false;
    job->maybe_done |= job->kind < WK_JOB_READ && wkim_reply_reason(job->reply);
    wk_result_fail(job->reply, WKIM_ESTOPPED, ""); /* drops its parts */
    return true;
}

/* Finishes the jobs that the response has a reply for. */
static void transport_read(struct wk_rpc_transport *t, struct request *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->curl.body));
    struct wk_job *jobs[WK_RPC_BATCH_MAX];
    size_t count = 0;

    for (struct wk_list *at = r->jobs.next; at != &r->jobs; at = at->next)
        jobs[count++] = transport_job(at);
    (void)wk_cursor_bytes(&c, strlen(WK_RPC_MAGIC));
    while (wk_cursor_left(&c)) {
        const uint32_t i = wk_cursor_u32(&c);
        const wkim_slice bytes = wk_wire_block(&c);

        if (c.bad || i >= count || !jobs[i])
            return;
        struct wk_job *job = jobs[i];
        const int rc = wk_result_read(job->reply, bytes);
        jobs[i] = NULL;
        r->unanswered--;
        if (rc == WKIM_OK && transport_is_for_another_node(job))
            continue;
        if (rc != WKIM_OK) {
            job->maybe_done = job->kind < WK_JOB_READ;
            transport_fail(t, job, rc, "the server's response cannot be read");
        } else if (job->maybe_done && transport_is_temporary(job->reply)) {
            transport_fail(t, job, WKIM_EUNKNOWN, wkim_reply_error(job->reply));
        } else {
            transport_finish(t, job);
        }
    }
}

static enum failure transport_classify(const struct request *r, const char **why)
{
    const struct wk_curl *c = &r->curl;

    if (!r->unanswered) {
        *why = "the node is stopping";
        return NOT_TAKEN;
    }
    if (c->status < 300 && c->result != CURLE_OK) {
        *why = c->result == CURLE_ABORTED_BY_CALLBACK ? "the connection was closed" : c->error;
        if (r->sent)
            return LOST;
        return c->result == CURLE_PEER_FAILED_VERIFICATION ? REFUSED : NOT_TAKEN;
    }
    if (c->status == 413) {
        *why = "the call exceeds limits.maxHttpBody, or the limit of a proxy";
        return TOO_BIG;
    }
    if (c->status == 408 || c->status == 429 || transport_body_starts(c, WK_RPC_NOT_READY) ||
        transport_body_starts(c, WK_RPC_BUSY)) {
        *why = "the node is busy or not ready";
        return NOT_TAKEN;
    }
    if (c->status >= 500 || transport_body_starts(c, WK_RPC_MAGIC)) {
        *why = "the node or its proxy has failed";
        return LOST;
    }
    *why = c->status == 401 || c->status == 403
               ? "access is denied: the token must be the server's managerToken, or the one in "
                 "its file <rootDir>/manager.token"
               : "this is not the HTTP API (httpAddr) of a libwkim server";
    return REFUSED;
}

/* Notes the cause and moves on to the next node.  It pauses once all have failed. */
static enum failure transport_note_failure(struct wk_rpc_transport *t, const struct request *r)
{
    static const int codes[] = { [NOT_TAKEN] = WKIM_EAGAIN,
                                 [REFUSED] = WKIM_ECONFIG,
                                 [TOO_BIG] = WKIM_ETOOBIG,
                                 [LOST] = WKIM_EAGAIN };
    const char *why, *url = t->urls[r->node], *credentials_end = strrchr(url, '@');
    const enum failure failure = transport_classify(r, &why);
    const bool late = failure == LOST && r->curl.result == CURLE_OPERATION_TIMEDOUT;
    char status[32] = "";

    if (r->curl.status)
        (void)snprintf(status, sizeof(status), " (HTTP %ld)", r->curl.status);
    (void)wk_fail(&t->cause, late ? WKIM_ETIMEOUT : codes[failure], "%.80s: %s%s",
                  credentials_end ? credentials_end + 1 : url, why, status);
    if (failure != TOO_BIG && r->node == t->node && wk_now_ms() >= t->pause_until_ms) {
        t->node = (t->node + 1) % t->n_urls;
        if (++t->failures % t->n_urls == 0)
            t->pause_until_ms = wk_now_ms() + MIN(t->failures / t->n_urls * TICK_MS, PAUSE_MS_MAX);
    }
    return failure;
}

static void transport_retry(struct wk_rpc_transport *t, struct request *r)
{
    const enum failure failure = transport_note_failure(t, r);
    const uint64_t all = ((uint64_t)1 << t->n_urls) - 1;
    struct wk_list *at, *next;

    WK_LIST_EACH(at, next, &r->jobs)
    {
        struct wk_job *job = transport_job(at);

        job->maybe_done |= failure == LOST && job->kind < WK_JOB_READ;
        job->alone |= failure == TOO_BIG;
        if (failure == REFUSED || job->kind == WK_JOB_PROBE)
            job->refused_by |= (uint64_t)1 << r->node;
        if ((job->maybe_done && job->kind == WK_JOB_WRITE) || job->refused_by == all ||
            (failure == TOO_BIG && r->count == 1) || wk_now_ms() >= job->deadline_ms)
            transport_fail(t, job, t->cause.code, t->cause.text);
    }
    wk_list_move(r->source, &r->jobs); /* they stay ahead of later calls */
    wk_list_move(&r->jobs, r->source);
}

static void transport_on_done(struct wk_curl *c)
{
    struct wk_rpc_transport *t = (struct wk_rpc_transport *)c->loop;
    struct request *r = (struct request *)c;

    if (c->status == 200 && transport_body_starts(c, WK_RPC_MAGIC))
        transport_read(t, r);
    if (wk_list_empty(&r->jobs))
        t->failures = 0;
    else
        transport_retry(t, r);
    wk_curl_reset(c);
    wk_buf_fini(&r->body);
}

/* libcurl would send a request again if a reused connection closes without a response. */
/* NOLINTNEXTLINE(readability-non-const-parameter): libcurl's signature */
static int transport_before_send(void *user, char *ip, char *local_ip, int port, int local_port)
{
    struct request *r = user;

    (void)ip, (void)local_ip, (void)port, (void)local_port;
    if (r->sent)
        return CURL_PREREQFUNC_ABORT;
    r->sent = true;
    return CURL_PREREQFUNC_OK;
}

static void transport_fill(struct request *r)
{
    const struct wk_job *first = transport_job(r->source->next);
    const size_t most = first->lane && !first->alone ? WK_RPC_BATCH_MAX : 1;

    for (r->count = 0; r->count < most && !wk_list_empty(r->source); r->count++) {
        const struct wk_job *job = transport_job(r->source->next);

        if (r->count && r->body.n + job->arguments.n > BATCH_BYTES)
            break;
        wk_buf_u8(&r->body, job->maybe_done);
        wk_buf_bytes(&r->body, job->arguments.p, job->arguments.n);
        wk_list_push(&r->jobs, wk_list_pop(r->source));
    }
}

static bool transport_post(struct wk_rpc_transport *t, struct request *r)
{
    const struct wk_job *job = transport_job(r->jobs.next);
    /* A node that hangs must leave time for the others. */
    const uint64_t share = job->kind == WK_JOB_PROBE ? PROBE_MS : t->timeout_ms / MIN(t->n_urls, 3);
    const uint64_t now = wk_now_ms(), least = MIN(t->timeout_ms, ATTEMPT_MS_MIN);
    const uint64_t left = MAX(job->deadline_ms, now + least) - now;
    char url[URL_BYTES_MAX + 128];

    (void)snprintf(url, sizeof(url), "%s/rpc/v1/%s", t->urls[t->node], job->function);
    if (r->body.oom || (!r->curl.easy && !wk_curl_init(&r->curl, &t->loop, url, 0)))
        return false;
    CURL *easy = r->curl.easy;
    r->node = t->node;
    r->sent = false;
    r->unanswered = r->count;
    r->curl.body_max = RESPONSE_BYTES_MAX;
    r->curl.timeout_ms = (long)(job->kind == WK_JOB_WRITE ? left : MIN(left, share + 1));
    r->curl.resolve_ms = (long)(t->n_urls > 1 ? MIN(share + 1, CONNECT_MS) : left);
    (void)curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, r->curl.resolve_ms);
    (void)curl_easy_setopt(easy, CURLOPT_MAXAGE_CONN, IDLE_S);
    (void)curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, transport_before_send);
    (void)curl_easy_setopt(easy, CURLOPT_PREREQDATA, r);
    (void)curl_easy_setopt(easy, CURLOPT_POSTFIELDS, r->body.p);
    (void)curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->body.n);
    /* A server that refuses a large body closes the connection, which can hide its response. */
    return wk_curl_set_url(&r->curl, url) &&
           wk_curl_header(&r->curl, r->body.n > BATCH_BYTES ? "Expect: 100-continue" : "Expect:") &&
           wk_curl_header(&r->curl, "Content-Type: application/octet-stream") &&
           wk_curl_header(&r->curl, (const char *)t->token_header.p) && wk_curl_start(&r->curl);
}

static void transport_fail_until(struct wk_rpc_transport *t, struct wk_list *jobs,
                                 uint64_t deadline_ms, const wkim_error *error)
{
    struct wk_list *at, *next;

    WK_LIST_EACH(at, next, jobs)
    {
        if (transport_job(at)->deadline_ms <= deadline_ms)
            transport_fail(t, transport_job(at), error->code, error->text);
    }
}

static void transport_dispatch(struct wk_rpc_transport *t)
{
    static const wkim_error no_memory = { WKIM_ENOMEM, "out of memory" };
    static const wkim_error queued = { WKIM_EAGAIN, "earlier calls took up the whole timeout" };
    const uint64_t now = wk_now_ms();

    if (now >= t->sweep_at_ms) {
        t->sweep_at_ms = now + TICK_MS;
        for (size_t i = 0; i <= WK_TRANSPORT_LANES; i++)
            transport_fail_until(t, &t->waiting[i], now, t->failures ? &t->cause : &queued);
    }
    for (size_t i = 0; i < REQUESTS && now >= t->pause_until_ms; i++) {
        struct request *r = &t->requests[i];

        if (!wk_list_empty(&r->jobs) || wk_list_empty(r->source))
            continue;
        transport_fill(r);
        if (transport_post(t, r))
            continue;
        transport_fail_until(t, &r->jobs, UINT64_MAX, &no_memory);
        wk_curl_reset(&r->curl);
        wk_buf_fini(&r->body);
    }
}

/* Takes the new calls.  Returns false when the thread is to end. */
static bool transport_take(struct wk_rpc_transport *t)
{
    pthread_mutex_lock(&t->lock);
    for (struct wk_list *at; (at = wk_list_pop(&t->incoming));)
        wk_list_push(&t->waiting[transport_job(at)->lane], at);
    const uint64_t stop_at = t->stop_at_ms;
    pthread_mutex_unlock(&t->lock);
    return !stop_at || (t->pending && wk_now_ms() < stop_at && t->failures < t->n_urls);
}

static void *transport_run(void *user)
{
    static const wkim_error stopped = { WKIM_ESTOPPED, "the remote node was closed" };
    struct wk_rpc_transport *t = user;

    (void)pthread_setname_np(pthread_self(), "wk-remote");
    while (transport_take(t)) {
        transport_dispatch(t);
        wk_curl_loop_wait(&t->loop, -1, t->pending ? TICK_MS : TIMEOUT_MS);
        wk_curl_loop_step(&t->loop, transport_on_done);
    }
    wk_curl_loop_abort(&t->loop, transport_on_done);
    for (size_t i = 0; i <= WK_TRANSPORT_LANES; i++)
        transport_fail_until(t, &t->waiting[i], UINT64_MAX, &stopped);
    return NULL;
}

int wk_transport_add(struct wk_rpc_transport *t, const struct wk_job *job, wkim_queue *q,
                     uint64_t tag)
{
    struct wk_job *copy = wk_malloc(sizeof(*copy));
    wkim_reply *reply = wk_result_new(tag);
    int rc = WKIM_OK;

    pthread_mutex_lock(&t->lock);
    if (!copy || !reply) {
        rc = wk_refuse(WKIM_ENOMEM, "out of memory");
    } else if (t->stop_at_ms) {
        rc = wk_refuse(WKIM_ESTOPPED, "the remote node was closed");
    } else if (t->pending >= WK_API_CALLS_MAX) {
        rc = wk_refuse(WKIM_EBUSY, "%d calls are under way, there may not be more",
                       WK_API_CALLS_MAX);
    } else {
        *copy = *job;
        copy->queue = wk_queue_ref(q);
        copy->reply = reply;
        copy->deadline_ms = wk_now_ms() + t->timeout_ms;
        t->pending++;
        if (wk_list_empty(&t->incoming))
            wk_curl_loop_wake(&t->loop);
        wk_list_push(&t->incoming, &copy->link);
    }
    pthread_mutex_unlock(&t->lock);
    if (rc != WKIM_OK) {
        wk_free(copy);
        wkim_reply_free(reply);
    }
    return rc;
}

static bool transport_url_is_valid(const char *url)
{
    CURLU *parsed = curl_url();
    const bool valid = (!strncasecmp(url, "http://", 7) || !strncasecmp(url, "https://", 8)) &&
                       strlen(url) <= URL_BYTES_MAX && !strpbrk(url, "?#") &&
                       curl_url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK;

    curl_url_cleanup(parsed);
    return valid;
}

static int transport_read_urls(struct wk_rpc_transport *t, const char *list)
{
    static const char separators[] = ", \t\r\n";

    for (size_t n; (n = strcspn(list += strspn(list, separators), separators)); list += n) {
        if (t->n_urls == NODES_MAX)
            return wk_refuse(WKIM_ETOOBIG, "at most %d URLs are allowed", NODES_MAX);
        char *url = t->urls[t->n_urls++] = wk_strdup_n(list, n - (list[n - 1] == '/'));
        if (!url)
            return wk_refuse(WKIM_ENOMEM, "out of memory");
        if (!transport_url_is_valid(url))
            return wk_refuse(WKIM_ECONFIG,
                             "URL %zu is not of the form http[s]://host:port[/prefix]", t->n_urls);
    }
    return t->n_urls ? WKIM_OK
                     : wk_refuse(WKIM_ECONFIG, "a URL is needed, such as http://127.0.0.1:5001");
}

int wk_transport_new(struct wk_rpc_transport **out, const wkim_remote_options *options,
                     struct wk_out_tls *tls)
{
    struct wk_rpc_transport *t = *out = wk_calloc(1, sizeof(*t));
    const char *token = options->token ? options->token : "";

    if (!t)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    pthread_mutex_init(&t->lock, NULL);
    t->timeout_ms = options->timeout_ms ? MIN(options->timeout_ms, INT32_MAX / 2) : TIMEOUT_MS;
    wk_list_init(&t->incoming);
    for (size_t i = 0; i <= WK_TRANSPORT_LANES; i++)
        wk_list_init(&t->waiting[i]);
    for (size_t i = 0; i < REQUESTS; i++) {
        wk_list_init(&t->requests[i].jobs);
        t->requests[i].source = &t->waiting[i < WK_TRANSPORT_LANES ? i + 1 : 0];
    }
    if (strpbrk(token, "\r\n"))
        return wk_refuse(WKIM_ECONFIG, "the token contains a line break");
    wk_buf_printf(&t->token_header, "token: %s", token);
    wk_buf_u8(&t->token_header, 0);
    if (t->token_header.oom || wk_curl_loop_init(&t->loop, tls, REQUESTS) != 0)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    const int rc = transport_read_urls(t, options->urls ? options->urls : "");
    if (rc != WKIM_OK)
        return rc;
    if (wk_random_bytes(&t->node, sizeof(t->node)) != WKIM_OK) /* workers spread over the nodes */
        t->node = 0;
    t->node %= t->n_urls;
    return wk_curl_loop_start(&t->loop, transport_run, t, "remote node", wk_error_last());
}

void wk_transport_stop(struct wk_rpc_transport *t, int timeout_ms)
{
    pthread_mutex_lock(&t->lock);
    t->stop_at_ms = timeout_ms < 0 ? UINT64_MAX : wk_now_ms() + (uint64_t)timeout_ms;
    pthread_mutex_unlock(&t->lock);
    wk_curl_loop_stop(&t->loop);
}

size_t wk_transport_urls(const struct wk_rpc_transport *t)
{
    return t->n_urls;
}

void wk_transport_free(struct wk_rpc_transport *t)
{
    if (!t)
        return;
    wk_transport_stop(t, 10000);
    for (size_t i = 0; i < REQUESTS; i++)
        wk_curl_fini(&t->requests[i].curl);
    wk_curl_loop_fini(&t->loop);
    for (size_t i = 0; i < t->n_urls; i++)
        wk_free(t->urls[i]);
    wk_buf_fini(&t->token_header);
    pthread_mutex_destroy(&t->lock);
    wk_free(t);
}
