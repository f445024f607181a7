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
#define BODY_SHORT_BYTES 16384 /* is read in about a millisecond */

struct wk_out_source {
    wkim_queue *queue;
    struct wk_curl_loop loop;
    struct wk_source_readers *readers;
    char *url;
    size_t answer_max; /* datasource.maxAnswer */
};

/* One question under way. */
struct transfer {
    struct wk_curl curl;
    struct wk_out_source *out;
    wkim_reply *reply;
    struct wk_redirects redirects;
};

static void source_free_transfer(struct transfer *t)
{
    wk_curl_fini(&t->curl);
    wk_free(t);
}

static void source_finish(struct transfer *t, int status, wkim_slice body)
{
    wkim_hook_answer_body(t->reply, status, body);
    source_free_transfer(t);
}

static void source_read_body(struct transfer *t, int status)
{
    /* Only visitors wait for a request with a lower limit: for a user it is asked again. */
    const int of_visitor = t->curl.body_max < t->out->answer_max;
    struct wk_buf *b = &t->curl.body;

    if (status / 100 == 2 && b->n > BODY_SHORT_BYTES &&
        wk_source_readers_put(t->out->readers, t->reply, (char *)b->p, b->n, of_visitor) == 0) {
        b->p = NULL;
        source_free_transfer(t);
    } else {
        source_finish(t, status, wk_buf_slice(b));
    }
}

static bool source_post(struct transfer *t, const wkim_hook_request *r)
{
    struct wk_curl *c = &t->curl;

    /* The node's own limit is shorter, so that a timeout is counted as a timeout. */
    t->redirects.left_ms = (long)r->timeout_ms + GRACE_MS;
    if (!wk_curl_init(c, &t->out->loop, t->out->url, t->redirects.left_ms))
        return false;
    c->body_max = (size_t)r->answer_max; /* limits the decoded size */
    (void)curl_easy_setopt(c->easy, CURLOPT_ACCEPT_ENCODING, "gzip");
    (void)curl_easy_setopt(c->easy, CURLOPT_MAXFILESIZE_LARGE, (curl_off_t)c->body_max);
    return wk_curl_header(c, "Accept:") && wk_curl_post(c, r->body, NULL);
}

static void source_take(struct wk_out_source *o, wkim_reply *reply)
{
    const wkim_hook_request *r = wkim_reply_hook(reply);
    struct transfer *t = r ? wk_calloc(1, sizeof(*t)) : NULL;

    if (!t) {
        wkim_hook_answer_body(reply, 0, wk_str("out of memory"));
        return;
    }
    t->out = o;
    t->reply = reply;
    if (!source_post(t, r))
        source_finish(t, 0, wk_str("out of memory"));
}

static void source_on_done(struct wk_curl *c)
{
    struct transfer *t = WK_CONTAINER(c, struct transfer, curl);
    const char *error = NULL;

    if (c->result == CURLE_FILESIZE_EXCEEDED)
        source_finish(t, c->status / 100 == 2 ? 413 : (int)c->status, wk_slice(NULL, 0));
    else if (c->result != CURLE_OK)
        error = c->error;
    else if (wk_is_redirect(c->status))
        error = wk_redirect_follow(&t->redirects, c, NULL);
    else
        source_read_body(t, (int)c->status);
    if (error)
        source_finish(t, 0, wk_str(error));
}

static void *source_run(void *user)
{
    struct wk_out_source *o = user;
    wkim_reply *reply;

    (void)pthread_setname_np(pthread_self(), "wk-source");
    wk_curl_loop_prefetch(&o->loop, o->url);
    while (!atomic_load(&o->loop.stop)) {
        while (wkim_queue_next(o->queue, &reply, 0) == WKIM_OK)
            source_take(o, reply);
        wk_curl_loop_step(&o->loop, source_on_done);
        wk_curl_loop_wait(&o->loop, wkim_queue_fd(o->queue), 60000);
    }
    wk_curl_loop_abort(&o->loop, source_on_done);
    return NULL;
}

static int source_prepare(struct wk_out_source *o, const wkim_config *cfg, struct wk_out_tls *tls)
{
    const long connections = (long)wkim_config_int(cfg, "datasource.maxRequests");

    o->answer_max = (size_t)wkim_config_int(cfg, "datasource.maxAnswer");
    o->url = wk_strdup(wkim_config_get(cfg, "datasource.addr"));
    return o->url ? wk_curl_loop_init(&o->loop, tls, connections) : -1;
}

int wk_out_source_start(struct wk_out_source **out, wkim_node *node, const wkim_config *cfg,
                        struct wk_out_tls *tls, wkim_error *err)
{
    struct wk_out_source *o;

    if (!*wkim_config_get(cfg, "datasource.addr"))
        return WKIM_OK;
    *out = o = wk_calloc(1, sizeof(*o));
    if (!o || source_prepare(o, cfg, tls) != 0 || wkim_queue_new(&o->queue) != WKIM_OK ||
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
    wk_free(o->url);
    wk_free(o);
}
