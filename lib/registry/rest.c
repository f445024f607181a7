#include "registry/rest.h"

#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/mem.h"

#define BODY_BYTES_MAX (16u << 20)
#define CLOSING_TIMEOUT_MS 1000

static int rest_append_json(const char *data, size_t n, void *user)
{
    wk_buf_bytes(user, data, n);
    return 0;
}

static bool rest_set_tls(const struct wk_rest *r, CURL *e)
{
    /* A configured CA replaces the shared ones, and is read for each new connection. */
    if (r->ca_file && *r->ca_file) {
        (void)curl_easy_setopt(e, CURLOPT_SSL_CTX_FUNCTION, NULL);
        (void)curl_easy_setopt(e, CURLOPT_CAPATH, NULL);
        (void)curl_easy_setopt(e, CURLOPT_CA_CACHE_TIMEOUT, 0L);
        if (curl_easy_setopt(e, CURLOPT_CAINFO, r->ca_file) != CURLE_OK)
            return false;
    }
    return !r->cert_file || !*r->cert_file ||
           (curl_easy_setopt(e, CURLOPT_SSLCERT, r->cert_file) == CURLE_OK &&
            curl_easy_setopt(e, CURLOPT_KEYPASSWD, "") == CURLE_OK && /* never prompt */
            curl_easy_setopt(e, CURLOPT_SSLKEY, r->key_file) == CURLE_OK);
}

static bool rest_begin(struct wk_rest *r, struct wk_curl *t, const char *path, const json_t *body)
{
    const size_t n = strlen(r->url);
    char *url = wk_format("%s%s", r->url, path + (n && r->url[n - 1] == '/'));
    struct wk_buf text = WK_BUF_INIT;
    bool ok = wk_curl_init(t, r->loop, url, 0) && rest_set_tls(r, t->easy) &&
              wk_curl_header(t, "Content-Type: application/json") &&
              (!r->authorization || wk_curl_header(t, r->authorization));

    t->body_max = BODY_BYTES_MAX;
    if (ok && body) {
        ok = json_dump_callback(body, rest_append_json, &text, JSON_COMPACT) == 0;
        wk_buf_u8(&text, 0);
        ok = ok && !text.oom && !curl_easy_setopt(t->easy, CURLOPT_COPYPOSTFIELDS, text.p);
    }
    wk_buf_fini(&text);
    wk_free(url);
    return ok && wk_curl_start(t);
}

/* Advances both transfers.  False: the deadline has passed or the thread is stopping. */
static bool rest_step(struct wk_rest *r, uint64_t deadline)
{
    const uint64_t now = wk_now_ms();

    if (now >= deadline || (r->loop->stop && !r->closing))
        return false;
    wk_curl_loop_wait(r->loop, -1, (int)(deadline - now));
    wk_curl_loop_step(r->loop, NULL);
    return true;
}

static int rest_refuse(const struct wk_rest *r, const struct wk_curl *t)
{
    const char *credentials_end = strrchr(r->url, '@');
    const char *server = credentials_end ? credentials_end + 1 : r->url;

    if (!t->done)
        return wk_refuse(WKIM_ETIMEOUT, "%s: no response in %d ms", server, WK_REGISTRY_TIMEOUT_MS);
    if (t->result == CURLE_FILESIZE_EXCEEDED)
        return wk_refuse(WKIM_ETOOBIG, "%s: the response is too large", server);
    if (t->result != CURLE_OK)
        return wk_refuse(WKIM_EIO, "%s: %s", server, curl_easy_strerror(t->result));
    const char *body = t->body.n ? (const char *)t->body.p : "";
    json_t *error = json_loadb(body, t->body.n, 0, NULL);
    const json_t *message = json_object_get(error, "message");
    const bool has_message = json_is_string(message);

    (void)wk_refuse(WKIM_EDENIED, "%s: HTTP %ld: %.*s", server, r->status,
                    (int)(has_message ? json_string_length(message) : t->body.n),
                    has_message ? json_string_value(message) : body);
    json_decref(error);
    return WKIM_EDENIED;
}

static int rest_request(struct wk_rest *r, struct wk_curl *t, const char *path, const json_t *body)
{
    const uint64_t deadline =
        wk_now_ms() + (r->closing ? CLOSING_TIMEOUT_MS : WK_REGISTRY_TIMEOUT_MS);

    r->status = 0;
    if (!rest_begin(r, t, path, body))
        return WKIM_ENOMEM;
    while (!t->done && rest_step(r, deadline)) {
        (void)curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &r->status);
        if (r->status == 200 && (t == &r->watch || (t->done && t->result == CURLE_OK)))
            return WKIM_OK;
    }
    return rest_refuse(r, t);
}

int wk_rest_authorize(struct wk_rest *r, const char *scheme, const char *token)
{
    wk_free(r->authorization);
    r->authorization =
        token ? wk_format("Authorization: %s%.*s", scheme, (int)strcspn(token, "\r\n"), token)
              : NULL;
    return token && !r->authorization ? WKIM_ENOMEM : WKIM_OK;
}

int wk_rest_call(struct wk_rest *r, const char *path, const json_t *body, json_t **out)
{
    int rc = rest_request(r, &r->call, path, body);

    *out = rc == WKIM_OK ? json_loadb((const char *)r->call.body.p, r->call.body.n, 0, NULL) : NULL;
    if (rc == WKIM_OK && !*out)
        rc = wk_refuse(WKIM_EPROTO, "the response is not JSON: %s", path);
    wk_curl_fini(&r->call);
    return rc;
}

int wk_rest_watch(struct wk_rest *r, const char *path, const json_t *body)
{
    if (r->watch.easy && !r->watch.done)
        return WKIM_OK;
    wk_curl_fini(&r->watch);
    const int rc = rest_request(r, &r->watch, path, body);
    if (rc != WKIM_OK)
        wk_curl_fini(&r->watch);
    return rc;
}

/* Includes the newline; 0: there is no complete line. */
static size_t rest_line_length(const struct wk_buf *b)
{
    const uint8_t *end = b->n ? memchr(b->p, '\n', b->n) : NULL;

    return end ? (size_t)(end - b->p) + 1 : 0;
}

void wk_rest_wait(struct wk_rest *r, uint64_t ms, bool (*is_last)(const json_t *event))
{
    const uint64_t deadline = wk_now_ms() + ms;
    struct wk_buf *events = &r->watch.body;

    while (!r->watch.done && !rest_line_length(events)) {
        if (!rest_step(r, deadline))
            return;
    }
    for (size_t n; (n = rest_line_length(events));) {
        json_t *event = json_loadb((const char *)events->p, n, 0, NULL);

        wk_buf_consume(events, n);
        if (!event || is_last(event))
            wk_curl_fini(&r->watch);
        json_decref(event);
    }
}

void wk_rest_reset(struct wk_rest *r)
{
    wk_curl_fini(&r->watch);
    (void)wk_rest_authorize(r, "", NULL);
}
