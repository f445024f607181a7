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
    int fd;                   /* of the upload, or -1 if it is `text` */
    wkim_slice text;
    enum wk_s3_versions versions;
    uint64_t sent;
};

static ssize_t bucket_read_text(const struct wk_s3_client *b, char *out, size_t most)
{
    const size_t left = b->text.n - (size_t)b->sent, n = left < most ? left : most;

    memcpy(out, b->text.p + b->sent, n);
    return (ssize_t)n;
}

static size_t bucket_read(char *out, size_t size, size_t n, void *user)
{
    struct wk_s3_client *b = user;
    const ssize_t got = b->fd < 0 ? bucket_read_text(b, out, size * n)
                                  : pread(b->fd, out, size * n, (off_t)b->sent);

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

static bool bucket_header_is_other(const struct wk_s3_client *b, const char *name,
                                   const char *plain)
{
    struct curl_header *h;

    return curl_easy_header(b->request.easy, name, 0, CURLH_HEADER, -1, &h) == CURLHE_OK &&
           *h->value && strcmp(h->value, plain) != 0;
}

enum wk_s3_versions wk_s3_client_versions(const struct wk_s3_client *b)
{
    return b->versions;
}

static void bucket_note_versions(struct wk_s3_client *b, enum wk_s3_versions sign)
{
    if (sign > b->versions)
        b->versions = sign;
}

/* The status of the last try; 0: there was no answer.  409: another attempt is still running. */
static long bucket_perform(struct wk_s3_client *b)
{
    for (unsigned tries = 1;; tries++) {
        b->sent = 0;
        bucket_try(b);
        const long status = !b->request.done || b->request.status < 200 ? 0 : b->request.status;
        const bool is_final =
            status == 501 || (status && status != 409 && status != 429 && status < 500);

        if (status && bucket_header_is_other(b, "x-amz-version-id", "null"))
            bucket_note_versions(b, WK_S3_VERSIONS_NAMED);
        if (status && bucket_header_is_other(b, "x-amz-delete-marker", "false"))
            bucket_note_versions(b, WK_S3_VERSIONS_HIDDEN);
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

/* Returns the status, or -1 without memory. */
static long bucket_upload(struct wk_s3_client *b, const char *url, wkim_slice content_type,
                          uint64_t bytes, bool conditional)
{
    char type[300];

    wk_curl_reset(&b->request);
    (void)snprintf(type, sizeof(type), "Content-Type: %.*s", (int)content_type.n,
                   (const char *)content_type.p);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_UPLOAD, 1L);
    (void)curl_easy_setopt(b->request.easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)bytes);
    if (!wk_curl_set_url(&b->request, url) || !wk_curl_header(&b->request, type) ||
        (conditional && !wk_curl_header(&b->request, "If-None-Match: *")))
        return -1;
    return bucket_perform(b);
}

int wk_s3_client_put(struct wk_s3_client *b, const char *url, wkim_slice content_type, int fd,
                     uint64_t bytes, wkim_error *err)
{
    b->fd = fd;
    const long status = bucket_upload(b, url, content_type, bytes, b->conditional);

    if (status < 0)
        return WKIM_ENOMEM;
    return status / 100 == 2 || status == 412 ? WKIM_OK : bucket_fail(b, status, err);
}

int wk_s3_client_put_text(struct wk_s3_client *b, const char *url, wkim_slice text, wkim_error *err)
{
    b->fd = -1;
    b->text = text;
    const long status = bucket_upload(b, url, WK_LIT("text/plain"), text.n, false);

    if (status < 0)
        return WKIM_ENOMEM;
    return status / 100 == 2 ? WKIM_OK : bucket_fail(b, status, err);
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

static long bucket_download(struct wk_s3_client *b, const char *url)
{
    wk_curl_reset(&b->request);
    b->request.body_max = LISTING_BYTES;
    (void)curl_easy_setopt(b->request.easy, CURLOPT_HTTPGET, 1L);
    const long status = wk_curl_set_url(&b->request, url) ? bucket_perform(b) : 0;

    return status == 200 && b->request.result != CURLE_OK ? 0 : status;
}

int wk_s3_client_get(struct wk_s3_client *b, const char *url, struct wk_buf *out, wkim_error *err)
{
    const long status = bucket_download(b, url);

    if (status == 404 && bucket_says(b, "<Code>NoSuchKey<"))
        return WKIM_ENOTFOUND;
    if (status != 200)
        return bucket_fail(b, status, err);
    wk_buf_bytes(out, b->request.body.p, b->request.body.n);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

/* ---- listings -------------------------------------------------------------------------------- */

/* Finds the next element with this name, and moves *xml behind it.  Its content has no pointer if
 * there is none.  The elements that are read here have no attributes, and do not nest. */
static wkim_slice bucket_next_element(wkim_slice *xml, const char *name)
{
    char open[40], close[40];
    const size_t n_open = (size_t)snprintf(open, sizeof(open), "<%s>", name);
    const size_t n_close = (size_t)snprintf(close, sizeof(close), "</%s>", name);
    const uint8_t *start = xml->n ? memmem(xml->p, xml->n, open, n_open) : NULL;
    const uint8_t *end =
        start ? memmem(start, xml->n - (size_t)(start - xml->p), close, n_close) : NULL;

    if (!end)
        return (wkim_slice){ NULL, 0 };
    *xml = wk_slice(end + n_close, xml->n - (size_t)(end + n_close - xml->p));
    return wk_slice(start + n_open, (size_t)(end - start) - n_open);
}

static wkim_slice bucket_element(wkim_slice xml, const char *name)
{
    return bucket_next_element(&xml, name);
}

/* Replaces *out with an element's text.  A token is opaque, so it may hold any character. */
static void bucket_take_text(struct wk_buf *out, wkim_slice xml, const char *name)
{
    static const struct {
        const char *written;
        char meant;
    } entities[] = { { "&amp;", '&' }, { "&lt;", '<' },    { "&gt;", '>' },  { "&quot;", '"' },
                     { "&#34;", '"' }, { "&apos;", '\'' }, { "&#39;", '\'' } };
    const wkim_slice text = bucket_element(xml, name);

    wk_buf_clear(out);
    for (size_t at = 0, width; at < text.n; at += width) {
        uint8_t c = text.p[at];

        width = 1;
        for (size_t i = 0; text.p[at] == '&' && i < sizeof(entities) / sizeof(entities[0]); i++) {
            const size_t n = strlen(entities[i].written);

            if (n <= text.n - at && memcmp(text.p + at, entities[i].written, n) == 0) {
                c = (uint8_t)entities[i].meant;
                width = n;
            }
        }
        wk_buf_u8(out, c);
    }
}

/* The names that matter are file ids, in which XML escapes nothing. */
static void bucket_take_entries(struct wk_buf *out, wkim_slice xml, const char *name)
{
    struct wk_buf version = WK_BUF_INIT;

    for (wkim_slice entry; (entry = bucket_next_element(&xml, name)).p;) {
        bucket_take_text(&version, entry, "VersionId");
        wk_buf_str(out, bucket_element(entry, "Key"));
        wk_buf_str(out, wk_buf_slice(&version));
        wk_buf_u8(out, !wk_slice_eq(bucket_element(entry, "IsLatest"), WK_LIT("false")));
        out->oom |= version.oom;
    }
    wk_buf_fini(&version);
}

int wk_s3_client_list(struct wk_s3_client *b, const char *url, bool of_versions,
                      struct wk_s3_page *page, wkim_error *err)
{
    const long status = bucket_download(b, url);
    const wkim_slice xml = wk_buf_slice(&b->request.body);
    const bool is_refused = status == 400 || status == 403 || status == 405 || status == 501;

    if (status == 501 && of_versions)
        bucket_note_versions(b, WK_S3_VERSIONS_ABSENT);
    if (status != 200) {
        const int rc = bucket_fail(b, status, err);

        return is_refused ? WKIM_EUNSUPPORTED : rc;
    }
    /* A store that does not know versions may ignore the parameter, and list the objects. */
    if (!bucket_says(b, of_versions ? "</ListVersionsResult>" : "</ListBucketResult>"))
        return wk_fail(err, bucket_says(b, "</ListBucketResult>") ? WKIM_EUNSUPPORTED : WKIM_EIO,
                       "the bucket at files.s3.publicUrl answers with no listing");
    wk_buf_clear(&page->entries);
    bucket_take_entries(&page->entries, xml, of_versions ? "Version" : "Contents");
    bucket_take_entries(&page->entries, xml, "DeleteMarker");
    page->is_truncated = wk_slice_eq(bucket_element(xml, "IsTruncated"), WK_LIT("true"));
    bucket_take_text(&page->next_key, xml, of_versions ? "NextKeyMarker" : "NextContinuationToken");
    bucket_take_text(&page->next_version, xml, "NextVersionIdMarker");
    const bool lacks_memory = page->entries.oom || page->next_key.oom || page->next_version.oom;

    return lacks_memory ? WKIM_ENOMEM : WKIM_OK;
}
