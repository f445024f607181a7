#include "outbound/source.h"
#include "base/mem.h"
#include "outbound/curl_loop.h"
#include "outbound/redirect.h"
#include "outbound/source_readers.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define GRACE_MS 250
#define BODY_FIRST_BYTES 4096
#define BODY_SHORT_BYTES 16384 /* is read in about a millisecond */

struct wk_out_source {
    wkim_queue *queue;
    struct wk_curl_loop loop;
    struct wk_source_readers *readers;
    struct curl_slist *headers;
    char *url;
    size_t answer_max; /* datasource.maxAnswer */
    struct transfer *transfers; /* doubly linked */
};

/* One question under way. */
struct transfer {
    struct wk_out_source *out;
    struct transfer *next, **at;
    wkim_reply *reply;
    CURL *easy;
    char *body;
    size_t n, cap, max;
    int too_big;
    struct wk_redirects redirects;
    char error[CURL_ERROR_SIZE];
};

static void source_free_transfer(struct transfer *t)
{
    if (t->easy) {
        (void)curl_multi_remove_handle(t->out->loop.multi, t->easy);
        curl_easy_cleanup(t->easy);
    }
    *t->at = t->next;
    if (t->next)
        t->next->at = t->at;
    wk_free(t->body);
    wk_free(t);
}

static void source_finish(struct transfer *t, int status, const void *p, size_t n)
{
    wkim_hook_answer_body(t->reply, status, (wkim_slice){p, n});
    source_free_transfer(t);
}

static void source_read_body(struct transfer *t, int status)
{
    /* Only visitors wait for a request with a lower limit: for a user it is asked again. */
    const int of_visitor = t->max < t->out->answer_max;

    if (status / 100 == 2 && t->n > BODY_SHORT_BYTES &&
        wk_source_readers_put(t->out->readers, t->reply, t->body, t->n, of_visitor) == 0) {
        t->body = NULL;
        source_free_transfer(t);
    } else {
        source_finish(t, status, t->body, t->n);
    }
}

static void source_give_up(struct transfer *t, const char *why)
{
    source_finish(t, 0, why, strlen(why));
}

static size_t source_take_body(char *p, size_t size, size_t n, void *user)
{
    struct transfer *t = user;
    size_t more = size * n;

    if (more > t->max - t->n) {
        t->too_big = 1;
        return 0;
    }
    if (t->n + more > t->cap) {
        size_t cap = t->cap ? t->cap : BODY_FIRST_BYTES;
        while (cap < t->n + more)
            cap *= 2;
        char *grown = wk_realloc(t->body, cap);
        if (!grown)
            return 0;
        t->body = grown;
        t->cap = cap;
    }
    memcpy(t->body + t->n, p, more);
    t->n += more;
    return more;
}

static int source_set_options(struct transfer *t, const wkim_hook_request *r)
{
    CURL *e = t->easy;

    if (curl_easy_setopt(e, CURLOPT_URL, t->out->url) != CURLE_OK)
        return -1;
    (void)curl_easy_setopt(e, CURLOPT_PRIVATE, t);
    (void)curl_easy_setopt(e, CURLOPT_ERRORBUFFER, t->error);
    /* datasource.maxAnswer limits the decoded size. */
    (void)curl_easy_setopt(e, CURLOPT_ACCEPT_ENCODING, "gzip");
    (void)curl_easy_setopt(e, CURLOPT_HTTPHEADER, t->out->headers);
    (void)curl_easy_setopt(e, CURLOPT_POST, 1L);
    (void)curl_easy_setopt(e, CURLOPT_POSTFIELDS, r->body.p);
    (void)curl_easy_setopt(e, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)r->body.n);
    (void)curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, source_take_body);
    (void)curl_easy_setopt(e, CURLOPT_WRITEDATA, t);
    (void)curl_easy_setopt(e, CURLOPT_MAXFILESIZE_LARGE, (curl_off_t)t->max);
    (void)curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR, "http,https");
    (void)curl_easy_setopt(e, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl_easy_setopt(e, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(e, CURLOPT_NOSIGNAL, 1L);
    /* The node's own limit is shorter, so that a timeout is counted as a timeout. */
    t->redirects.left_ms = (long)r->timeout_ms + GRACE_MS;
    (void)curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, t->redirects.left_ms);
    return 0;
}

static void source_take(struct wk_out_source *o, wkim_reply *reply)
{
    static const char why[] = "out of memory";
    const wkim_hook_request *r = wkim_reply_hook(reply);
    struct transfer *t = wk_calloc(1, sizeof(*t));

    if (!t || !r) {
        wk_free(t);
        wkim_hook_answer_body(reply, 0, (wkim_slice){(const uint8_t *)why, sizeof(why) - 1});
        return;
    }
    t->out = o;
    t->reply = reply;
    t->max = (size_t)r->answer_max;
    t->next = o->transfers;
    t->at = &o->transfers;
    if (t->next)
        t->next->at = &t->next;
    o->transfers = t;
    t->easy = curl_easy_init();
    if (!t->easy || source_set_options(t, r) != 0 ||
        curl_multi_add_handle(o->loop.multi, t->easy) != CURLM_OK)
        source_give_up(t, why);
}

static void source_redirect(struct transfer *t)
{
    const char *error = wk_redirect_follow(&t->redirects, t->out->loop.multi, t->easy, NULL);

    t->n = 0;
    if (error)
        source_give_up(t, error);
}

static void source_read_results(struct wk_out_source *o)
{
    CURLMsg *m;
    int left;

    while ((m = curl_multi_info_read(o->loop.multi, &left))) {
        struct transfer *t = NULL;
        long status = 0;
        CURLcode rc = m->data.result;

        if (m->msg != CURLMSG_DONE)
            continue;
        (void)curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &t);
        (void)curl_easy_getinfo(m->easy_handle, CURLINFO_RESPONSE_CODE, &status);
        if (t->too_big || rc == CURLE_FILESIZE_EXCEEDED)
            source_finish(t, status / 100 == 2 ? 413 : (int)status, NULL, 0);
        else if (rc != CURLE_OK)
            source_give_up(t, *t->error ? t->error : curl_easy_strerror(rc));
        else if (wk_is_redirect(status))
            source_redirect(t);
        else
            source_read_body(t, (int)status);
    }
}

static void *source_run(void *user)
{
    struct wk_out_source *o = user;
    struct curl_waitfd wait = {.fd = wkim_queue_fd(o->queue), .events = CURL_WAIT_POLLIN};
    wkim_reply *reply;
    int running;

    while (!atomic_load(&o->loop.stop)) {
        while (wkim_queue_next(o->queue, &reply, 0) == WKIM_OK)
            source_take(o, reply);
        (void)curl_multi_perform(o->loop.multi, &running);
        source_read_results(o);
        (void)curl_multi_poll(o->loop.multi, &wait, 1, 60000, NULL);
    }
    while (o->transfers)
        source_give_up(o->transfers, "the server stops");
    return NULL;
}

static int source_add_header(struct wk_out_source *o, const char *line)
{
    struct curl_slist *more = curl_slist_append(o->headers, line);

    if (!more)
        return -1;
    o->headers = more;
    return 0;
}

static int source_prepare(struct wk_out_source *o, const wkim_config *cfg)
{
    char agent[96];

    (void)snprintf(agent, sizeof(agent), "User-Agent: libwkim/%s", wkim_version());
    o->answer_max = (size_t)wkim_config_int(cfg, "datasource.maxAnswer");
    o->url = wk_strdup(wkim_config_get(cfg, "datasource.addr"));
    if (!o->url ||
        wk_curl_loop_init(&o->loop, (long)wkim_config_int(cfg, "datasource.maxRequests")) != 0 ||
        source_add_header(o, "Content-Type: application/json") != 0 ||
        source_add_header(o, agent) != 0 || source_add_header(o, "Accept:") != 0 ||
        source_add_header(o, "Expect:") != 0)
        return -1;
    return 0;
}

int wk_out_source_start(struct wk_out_source **out, wkim_node *node, const wkim_config *cfg,
                        wkim_error *err)
{
    struct wk_out_source *o;

    if (!*wkim_config_get(cfg, "datasource.addr"))
        return WKIM_OK;
    *out = o = wk_calloc(1, sizeof(*o));
    if (!o || source_prepare(o, cfg) != 0 || wkim_queue_new(&o->queue) != WKIM_OK ||
        wkim_node_datasource(node, o->queue) != WKIM_OK) {
        err->code = WKIM_ENOMEM;
        (void)snprintf(err->text, sizeof(err->text), "datasource: out of memory");
        return WKIM_ENOMEM;
    }
    if (wk_source_readers_start(&o->readers, err) != WKIM_OK)
        return err->code;
    return wk_curl_loop_start(&o->loop, source_run, o, "datasource", err);
}

void wk_out_source_stop(struct wk_out_source *o)
{
    if (!o)
        return;
    wk_curl_loop_stop(&o->loop);
    wk_source_readers_stop(o->readers);
    wkim_queue_free(o->queue);
    wk_curl_loop_fini(&o->loop);
    curl_slist_free_all(o->headers);
    wk_free(o->url);
    wk_free(o);
}
