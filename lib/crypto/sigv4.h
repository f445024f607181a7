/* Presigned S3 URLs: AWS Signature Version 4 in the query, with an unsigned payload.  Pure. */
#ifndef WK_CRYPTO_SIGV4_H
#define WK_CRYPTO_SIGV4_H
#include "base/buf.h"

#define WK_SIGV4_EXPIRES_S_MAX 604800
#define WK_SIGV4_SIGNATURE_CHARS 64 /* with which every URL ends */

struct wk_s3 {
    /* http[s]://host[:port][/path], whose path needs no escaping.  The bucket is added unless the
     * path ends with it or, without path_style, the host begins with it. */
    const char *endpoint;
    const char *region, *bucket, *access_key, *secret_key;
    const char *session_token; /* empty: none */
    bool path_style;
    bool proxy_strips_path; /* the server does not see the path before the bucket */
    bool conditional;       /* a PUT has "If-None-Match: *" */
    bool no_store;          /* the response to a GET may not be cached */
    uint64_t signed_s, expires_s;
};

/* Append a URL, or set out->oom.  `object` must need no escaping, and content_type must have no
 * repeated or surrounding blanks. */
void wk_sigv4_put(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object, uint64_t bytes,
                  wkim_slice content_type);
/* The object is served as a download, so that an uploaded page cannot run on the bucket's origin.
 * <img> and <video> still show it.  `name` is any UTF-8 text, or empty. */
void wk_sigv4_get(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object, wkim_slice name);
/* The same, with the Content-Disposition that such a URL holds. */
void wk_sigv4_get_as(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object,
                     wkim_slice disposition);
/* With a version, that one is deleted for good. */
void wk_sigv4_delete(struct wk_buf *out, const struct wk_s3 *s3, wkim_slice object,
                     wkim_slice version);

/* Lists up to WK_SIGV4_LIST_KEYS objects, or versions, whose names begin with the prefix. */
#define WK_SIGV4_LIST_KEYS 100
struct wk_sigv4_listing {
    wkim_slice prefix;
    bool of_versions;
    /* The last page has named them: its continuation token, or its two markers for versions. */
    wkim_slice after, after_version;
};
void wk_sigv4_list(struct wk_buf *out, const struct wk_s3 *s3, const struct wk_sigv4_listing *l);
#endif
