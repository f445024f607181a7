#include "crypto/sigv4.h"

#include <inttypes.h>
#include <strings.h>
#include <time.h>

#include "base/hex.h"
#include "base/url.h"
#include "crypto/crypto.h"

#define DATE_BYTES 8

struct request {
    const char *method;
    const char *header_names;
    wkim_slice more_query;    /* sorts after the X-Amz- parameters */
    wkim_slice before, after; /* the canonical headers around `host` */
    wkim_slice object;
};

static bool sigv4_is_unreserved(uint8_t c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c && strchr("0123456789-._~", c));
}

static void sigv4_escape(struct wk_buf *out, wkim_slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (sigv4_is_unreserved(text.p[i]))
            wk_buf_u8(out, text.p[i]);
        else
            wk_buf_printf(out, "%%%02X", text.p[i]);
    }
}

static bool sigv4_is_https(const struct wk_s3 *s3)
{
    return s3->endpoint[4] != ':';
}

/* Sets *prefix to the endpoint's path without the bucket.  True: the bucket follows it. */
static bool sigv4_split_path(const struct wk_s3 *s3, wkim_slice *prefix)
{
    const wkim_slice bucket = wk_str(s3->bucket);

    *prefix = wk_str(strchr(strstr(s3->endpoint, "://") + 3, '/'));
    if (wk_slice_ends_with(*prefix, WK_LIT("/")))
        prefix->n--;
    if (prefix->n <= bucket.n || !wk_slice_ends_with(*prefix, bucket) ||
        prefix->p[prefix->n - bucket.n - 1] != '/')
        return s3->path_style || wk_url_host_is_ip(strstr(s3->endpoint, "://") + 3);
    prefix->n -= bucket.n + 1;
    return true;
}

/* As browsers send it: in lower case, and without the default port. */
static void sigv4_host(struct wk_buf *out, const struct wk_s3 *s3)
{
    const char *start = strstr(s3->endpoint, "://") + 3;
    const wkim_slice usual = wk_str(sigv4_is_https(s3) ? ":443" : ":80");
    const size_t n = strlen(s3->bucket);
    const bool has_bucket = strncasecmp(start, s3->bucket, n) == 0 && !strcspn(start + n, ".:/");
    wkim_slice host = wk_slice(start, strcspn(start, "/")), prefix;

    if (wk_slice_ends_with(host, usual))
        host.n -= usual.n;
    if (!sigv4_split_path(s3, &prefix) && !has_bucket)
        wk_buf_printf(out, "%s.", s3->bucket);
    for (size_t i = 0; i < host.n; i++)
        wk_buf_u8(out, host.p[i] >= 'A' && host.p[i] <= 'Z' ? host.p[i] | 0x20 : host.p[i]);
}

/* The path and the query, for the canonical request or for the URL. */
static void sigv4_target(struct wk_buf *out, const struct wk_s3 *s3, const struct request *r,
                         const char *stamp, bool canonical)
{
    wkim_slice prefix;
    const bool bucket_follows = sigv4_split_path(s3, &prefix);

    if (prefix.n && !(canonical && s3->proxy_strips_path))
        wk_buf_bytes(out, prefix.p, prefix.n);
    if (bucket_follows)
        wk_buf_printf(out, "/%s", s3->bucket);
    wk_buf_u8(out, '/');
    wk_buf_bytes(out, r->object.p, r->object.n);
    wk_buf_u8(out, canonical ? '\n' : '?');
    wk_buf_printf(out, "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=");
    sigv4_escape(out, wk_str(s3->access_key));
    wk_buf_printf(out, "%%2F%.*s%%2F", DATE_BYTES, stamp);
    sigv4_escape(out, wk_str(s3->region));
    wk_buf_printf(out, "%%2Fs3%%2Faws4_request&X-Amz-Date=%s&X-Amz-Expires=%" PRIu64, stamp,
                  s3->expires_s);
    if (*s3->session_token) {
        wk_buf_printf(out, "&X-Amz-Security-Token=");
        sigv4_escape(out, wk_str(s3->session_token));
    }
    wk_buf_printf(out, "&X-Amz-SignedHeaders=");
    sigv4_escape(out, wk_str(r->header_names));
    wk_buf_bytes(out, r->more_query.p, r->more_query.n);
}

static void sigv4_signature(struct wk_buf *out, const struct wk_s3 *s3, const char *stamp,
                            wkim_slice canonical)
{
    struct wk_buf secret = WK_BUF_INIT, text = WK_BUF_INIT;
    uint8_t digest[32];
    char hex[64];

    wk_sha256(digest, &canonical, 1);
    wk_hex_lower(hex, digest, sizeof(digest));
    wk_buf_printf(&text, "AWS4-HMAC-SHA256\n%s\n%.*s/%s/s3/aws4_request\n%.64s", stamp, DATE_BYTES,
                  stamp, s3->region, hex);
    wk_buf_printf(&secret, "AWS4%s", s3->secret_key);
    const wkim_slice chain[] = { wk_slice(stamp, DATE_BYTES), wk_str(s3->region), WK_LIT("s3"),
                                 WK_LIT("aws4_request"), wk_buf_slice(&text) };

    for (size_t i = 0; i < sizeof(chain) / sizeof(chain[0]); i++)
        wk_hmac_sha256(digest, i ? wk_slice(digest, sizeof(digest)) : wk_buf_slice(&secret),
                       &chain[i], 1);
    wk_hex_lower(hex, digest, sizeof(digest));
    wk_buf_printf(out, "&X-Amz-Signature=%.64s", hex);
    out->oom |= secret.oom || text.oom;
    wk_buf_fini(&secret);
    wk_buf_fini(&text);
}

static void sigv4_url(struct wk_buf *out, const struct wk_s3 *s3, const struct request *r)
{
    struct wk_buf canonical = WK_BUF_INIT;
    const time_t now = (time_t)s3->signed_s;
    char stamp[32] = "";
    struct tm tm;

    if (gmtime_r(&now, &tm))
        (void)strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", &tm);
    wk_buf_printf(&canonical, "%s\n", r->method);
    sigv4_target(&canonical, s3, r, stamp, true);
    wk_buf_u8(&canonical, '\n');
    wk_buf_bytes(&canonical, r->before.p, r->before.n);
    wk_buf_printf(&canonical, "host:");
    sigv4_host(&canonical, s3);
    wk_buf_u8(&canonical, '\n');
    wk_buf_bytes(&canonical, r->after.p, r->after.n);
    wk_buf_printf(&canonical, "\n%s\nUNSIGNED-PAYLOAD", r->header_names);

    wk_buf_printf(out, "%s://", sigv4_is_https(s3) ? "https" : "http");
    sigv4_host(out, s3);
    sigv4_target(out, s3, r, stamp, false);
    sigv4_signature(out, s3, stamp, wk_buf_slice(&canonical));
    out->oom |= canonical.oom;
    wk_buf_fini(&canonical);
}

void wk_sigv4_put(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object, uint64_t bytes,
                  wkim_slice content_type)
{
    struct wk_buf headers = WK_BUF_INIT;

    wk_buf_printf(&headers, "content-length:%" PRIu64 "\ncontent-type:%.*s\n", bytes,
                  (int)content_type.n, (const char *)content_type.p);
    const struct request r = { .method = "PUT",
                               .header_names =
                                   s3->conditional
                                       ? "content-length;content-type;host;if-none-match"
                                       : "content-length;content-type;host",
                               .before = wk_buf_slice(&headers),
                               .after = wk_str(s3->conditional ? "if-none-match:*\n" : ""),
                               .object = object };

    sigv4_url(out, s3, &r);
    out->oom |= headers.oom;
    wk_buf_fini(&headers);
}

/* Control characters, path separators, and the characters that reorder text, with which a program
 * could pose as a picture (U+202A to U+202E, U+2066 to U+2069). */
static bool sigv4_is_unsafe(wkim_slice c)
{
    if (c.n == 1)
        return c.p[0] < ' ' || c.p[0] >= 0x7f || c.p[0] == '/' || c.p[0] == '\\';
    if (c.n == 2)
        return c.p[0] == 0xc2 && c.p[1] < 0xa0;
    return c.p[0] == 0xe2 && ((c.p[1] == 0x80 && c.p[2] >= 0xaa && c.p[2] <= 0xae) ||
                              (c.p[1] == 0x81 && c.p[2] >= 0xa6 && c.p[2] <= 0xa9));
}

/* One of the two forms of RFC 6266: percent-encoded, or plain ASCII for clients that lack it. */
static void sigv4_name(struct wk_buf *out, wkim_slice name, bool encoded)
{
    for (size_t at = 0; at < name.n;) {
        const size_t n = wk_utf8_length(name.p + at, name.n - at);
        const wkim_slice c = wk_slice(name.p + at, n ? n : 1);

        if (encoded)
            sigv4_escape(out, sigv4_is_unsafe(c) ? WK_LIT("_") : c);
        else
            wk_buf_u8(out, sigv4_is_unreserved(c.p[0]) || c.p[0] == ' ' ? c.p[0] : '_');
        at += c.n;
    }
}

void wk_sigv4_get_as(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object,
                     wkim_slice disposition)
{
    struct wk_buf query = WK_BUF_INIT;

    wk_buf_printf(&query, "&response-cache-control=");
    if (s3->no_store)
        wk_buf_printf(&query, "no-store");
    else
        wk_buf_printf(&query, "private%%2Cmax-age%%3D%" PRIu64, s3->expires_s);
    wk_buf_printf(&query, "&response-content-disposition=");
    sigv4_escape(&query, disposition);
    const struct request r = { .method = "GET",
                               .header_names = "host",
                               .more_query = wk_buf_slice(&query),
                               .object = object };

    sigv4_url(out, s3, &r);
    out->oom |= query.oom;
    wk_buf_fini(&query);
}

void wk_sigv4_get(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object, wkim_slice name)
{
    struct wk_buf disposition = WK_BUF_INIT;

    wk_buf_printf(&disposition, "attachment");
    if (name.n) {
        wk_buf_printf(&disposition, "; filename=\"");
        sigv4_name(&disposition, name, false);
        wk_buf_printf(&disposition, "\"; filename*=UTF-8''");
        sigv4_name(&disposition, name, true);
    }
    wk_sigv4_get_as(out, s3, object, wk_buf_slice(&disposition));
    out->oom |= disposition.oom;
    wk_buf_fini(&disposition);
}

static void sigv4_parameter(struct wk_buf *query, const char *name, wkim_slice value)
{
    if (!value.n)
        return;
    wk_buf_printf(query, "&%s=", name);
    sigv4_escape(query, value);
}

static void sigv4_plain_url(struct wk_buf *out, const struct wk_s3 *s3, const char *method,
                            wkim_slice object, struct wk_buf *query_take)
{
    const struct request r = { .method = method,
                               .header_names = "host",
                               .more_query = wk_buf_slice(query_take),
                               .object = object };

    sigv4_url(out, s3, &r);
    out->oom |= query_take->oom;
    wk_buf_fini(query_take);
}

void wk_sigv4_delete(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object,
                     wkim_slice version)
{
    struct wk_buf query = WK_BUF_INIT;

    sigv4_parameter(&query, "versionId", version);
    sigv4_plain_url(out, s3, "DELETE", object, &query);
}

/* The signature needs the parameters in the order of their names. */
void wk_sigv4_list(struct wk_buf *out, const struct wk_s3 *s3, const struct wk_sigv4_listing *l)
{
    struct wk_buf query = WK_BUF_INIT;

    sigv4_parameter(&query, l->of_versions ? "key-marker" : "continuation-token", l->after);
    if (!l->of_versions)
        wk_buf_printf(&query, "&list-type=2");
    wk_buf_printf(&query, "&max-keys=%d", WK_SIGV4_LIST_KEYS);
    sigv4_parameter(&query, "prefix", l->prefix);
    if (l->of_versions) {
        sigv4_parameter(&query, "version-id-marker", l->after_version);
        wk_buf_printf(&query, "&versions=");
    }
    sigv4_plain_url(out, s3, "GET", WK_LIT(""), &query);
}
