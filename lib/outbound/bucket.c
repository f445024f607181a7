/* The node's requests to the bucket, over one connection. */
#include "outbound/curl_loop.h"

#include <stdio.h>
#include <unistd.h>

#include "node/files/bucket.h"
#include "node/node.h"
#include "outbound/tls.h"

#define TRIES 3
#define CONNECT_S 30L
#define SILENT_S 60L
#define ANSWER_BYTES 8192
#define LISTING_BYTES (1U << 20)

struct wk_s3_client {
    struct wk_out_tls *tls;
    struct wk_curl_loop loop;
    struct wk_curl request;
    bool conditional;
    const _Atomic bool *stop; /* may be NULL */
    int fd;                   /* of the upload */
    uint64_t sent;
};

static size_t bucket_read(char *out, size_t size, size_t n, void *user)
{
    struct wk_s3_client *b = user;
    const ssize_t got = pread(b->fd, out, size * n, (off_t)b->sent);

    if (got < 0)
        return CURL_READFUNC_ABORT;
    b->sent += (uint64_t)got;
    return (size_t)got;
}

int wk_s3_client_new(struct wk_s3_client **out, wkim_node *n, wkim_error *err)
{
    struct wk_s3_client *b = *out = wk_calloc(1, sizeof(*b));

    if (!b)
        return WKIM_ENOMEM;
    b->conditional = wkim_config_int(n->cfg, "files.s3.conditionalWrites");
    const int rc = wk_out_tls_new(&b->tls, n->cfg, &n->log);
    if (rc != WKIM_OK) {
        *err = *wkim_last_error();
        return rc;
    }
    if (wk_curl_loop_init(&b->loop, b->tls, 1) != 0 ||
        !wk_curl_init(&b->request, &b->loop, wkim_config_get(n->cfg, "files.s3.publicUrl"), 0))
        return WKIM_ENOMEM;
    b->request.resolve_ms = CONNECT_S * 1000;
    b->request.body_max = ANSWER_BYTES;
    (void)curl_easy_setopt(b->request.easy, CURLOPT_CONNECTTIMEOUT, CONNECT_S);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_LOW_SPEED_TIME, SILENT_S);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_READFUNCTION, bucket_read);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_READDATA, b);
    return WKIM_OK;
}

void wk_s3_client_stop_with(struct wk_s3_client *b, const _Atomic bool *stop)
{
    b->stop = stop;
}

void wk_s3_client_free(struct wk_s3_client *b)
{
    wk_curl_fini(&b->request);
    wk_curl_loop_fini(&b->loop);
    wk_out_tls_free(b->tls);
    wk_free(b);
}

/* As wk_curl_perform, which cannot be stopped from another thread's flag. */
static void bucket_try(struct wk_s3_client *b)
{
    if (!wk_curl_start(&b->request))
        return;
    while (!b->request.done && !(b->stop && *b->stop)) {
        wk_curl_loop_wait(&b->loop, -1, 1000);
        wk_curl_loop_step(&b->loop, NULL);
    }
}

/* The status of the last try; 0: there was no answer.  409: another attempt is still running. */
static long bucket_perform(struct wk_s3_client *b)
{
    for (unsigned tries = 1;; tries++) {
        b->sent = 0;
        bucket_try(b);
        const long status = !b->request.done || b->request.status < 200 ? 0 : b->request.status;
        const bool is_final = status && status != 409 && status != 429 && status < 500;

        if (is_final || tries == TRIES || b->stop)
            return status;
        sleep(tries);
    }
}

/* The text has no URL, because a signed one is a credential. */
static int bucket_fail(const struct wk_s3_client *b, long status, wkim_error *err)
{
    const struct wk_buf *body = &b->request.body;
    const wkim_slice tag = WK_LIT("<Code>");
    const char *at = body->n ? memmem(body->p, body->n, tag.p, tag.n) : NULL;
    const char *code = at ? at + tag.n : "", *end = code;

    if (!status)
        return wk_fail(err, WKIM_EIO, "the bucket at files.s3.publicUrl does not answer: %.150s",
                       b->request.error);
    while (at && end < (const char *)body->p + body->n && end - code < 60 && *end >= 'A' &&
           *end <= 'z')
        end++;
    return wk_fail(err, WKIM_EIO, "the bucket at files.s3.publicUrl answers %ld %.*s", status,
                   (int)(end - code), code);
}

/* A key that may not list the bucket gets 403 for a missing object. */
int wk_s3_client_has(struct wk_s3_client *b, const char *url, wkim_error *err)
{
    wk_curl_reset(&b->request);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_HTTPGET, 1L);
    if (!wk_curl_set_url(&b->request, url) || !wk_curl_header(&b->request, "Range: bytes=0-0"))
        return WKIM_ENOMEM;
    const long status = bucket_perform(b);

    if (status == 200 || status == 206)
        return 1;
    return status == 403 || status == 404 ? 0 : bucket_fail(b, status, err);
}

int wk_s3_client_put(struct wk_s3_client *b, const char *url, wkim_slice content_type, int fd,
                     uint64_t bytes, wkim_error *err)
{
    char type[300];

    wk_curl_reset(&b->request);
    b->fd = fd;
    (void)snprintf(type, sizeof(type), "Content-Type: %.*s", (int)content_type.n,
                   (const char *)content_type.p);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_UPLOAD, 1L);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)bytes);
    if (!wk_curl_set_url(&b->request, url) || !wk_curl_header(&b->request, type) ||
        (b->conditional && !wk_curl_header(&b->request, "If-None-Match: *")))
        return WKIM_ENOMEM;
    const long status = bucket_perform(b);

    return status / 100 == 2 || status == 412 ? WKIM_OK : bucket_fail(b, status, err);
}

static bool bucket_says(const struct wk_s3_client *b, const char *text)
{
    const struct wk_buf *body = &b->request.body;

    return body->n && memmem(body->p, body->n, text, strlen(text));
}

/* Any other 404 comes from a wrong bucket or a proxy, and proves nothing about the object. */
int wk_s3_client_delete(struct wk_s3_client *b, const char *url, wkim_error *err)
{
    wk_curl_reset(&b->request);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_HTTPGET, 1L);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_CUSTOMREQUEST, "DELETE");
    const long status = wk_curl_set_url(&b->request, url) ? bucket_perform(b) : 0;

    (void)curl_easy_setopt(b->request.easy, CURLOPT_CUSTOMREQUEST, NULL);
    if (status / 100 == 2 || (status == 404 && bucket_says(b, "<Code>NoSuchKey<")))
        return WKIM_OK;
    return bucket_fail(b, status, err);
}

/* The names that matter are file ids, in which XML escapes nothing. */
int wk_s3_client_list(struct wk_s3_client *b, const char *url, struct wk_buf *keys, wkim_error *err)
{
    const wkim_slice tag = WK_LIT("<Key>");

    wk_curl_reset(&b->request);
    b->request.body_max = LISTING_BYTES;
    (void)curl_easy_setopt(b->request.easy, CURLOPT_HTTPGET, 1L);
    const long status = wk_curl_set_url(&b->request, url) ? bucket_perform(b) : 0;

    if (status != 200)
        return bucket_fail(b, status, err);
    if (!bucket_says(b, "</ListBucketResult>"))
        return wk_fail(err, WKIM_EIO, "the bucket at files.s3.publicUrl answers with no listing");
    const uint8_t *at = b->request.body.p, *end = at + b->request.body.n;

    while ((at = memmem(at, (size_t)(end - at), tag.p, tag.n))) {
        const uint8_t *key = at + tag.n;

        at = memchr(key, '<', (size_t)(end - key));
        if (!at)
            break;
        wk_buf_str(keys, wk_slice(key, (size_t)(at - key)));
    }
    return keys->oom ? WKIM_ENOMEM : WKIM_OK;
}
