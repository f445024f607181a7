/* The node's own requests to the bucket.  They are defined in outbound/bucket.c, which libwkim-node
 * lacks.  One thread at a time may use a client.  The calls block, and repeat what may succeed
 * later. */
#ifndef WK_NODE_FILES_BUCKET_H
#define WK_NODE_FILES_BUCKET_H
#include <stdbool.h>
#include <wkim/node.h>

#include "base/buf.h"

/* What the answers of a bucket say about versions.  Each value outweighs those before it. */
enum wk_s3_versions {
    WK_S3_VERSIONS_UNSEEN,
    WK_S3_VERSIONS_NAMED,  /* An object had a version id.  R2 and Garage send one too. */
    WK_S3_VERSIONS_ABSENT, /* The store has said that it does not implement their listing. */
    WK_S3_VERSIONS_HIDDEN  /* An object had a delete marker. */
};

struct wk_s3_client;
/* Free a client that this has set, even after a failure. */
int wk_s3_client_new(struct wk_s3_client **out, wkim_node *n, wkim_error *err);
/* From now on a call makes one attempt, which ends within a second once *stop is set. */
void wk_s3_client_stop_with(struct wk_s3_client *b, const _Atomic bool *stop);
void wk_s3_client_free(struct wk_s3_client *b);
/* For the signed URL of a download: 1 if the object is there, 0, or an error. */
int wk_s3_client_has(struct wk_s3_client *b, const char *url, wkim_error *err);
/* Appends a small object.  WKIM_ENOTFOUND only if the bucket itself says that it has none. */
int wk_s3_client_get(struct wk_s3_client *b, const char *url, struct wk_buf *out, wkim_error *err);
/* Sends the file to the signed URL of an upload.  WKIM_OK also if the object is there already. */
int wk_s3_client_put(struct wk_s3_client *b, const char *url, wkim_slice content_type, int fd,
                     uint64_t bytes, wkim_error *err);
/* Replaces an object with plain text, through a URL that was signed without a condition. */
int wk_s3_client_put_text(struct wk_s3_client *b, const char *url, wkim_slice text,
                          wkim_error *err);
/* For the signed URL of a deletion.  WKIM_OK also if the object is not there. */
int wk_s3_client_delete(struct wk_s3_client *b, const char *url, wkim_error *err);
/* The strongest sign in the answers so far. */
enum wk_s3_versions wk_s3_client_versions(const struct wk_s3_client *b);

/* One page of a listing. */
struct wk_s3_page {
    struct wk_buf entries; /* (str key, str version, u8 is_latest)*; delete markers are versions */
    bool is_truncated;
    struct wk_buf next_key, next_version; /* For objects, next_key is the continuation token. */
};
/* For the signed URL of a listing of objects or of versions.  It replaces what the page holds.
 * WKIM_EUNSUPPORTED: the bucket refuses this listing, and a repetition would not help. */
int wk_s3_client_list(struct wk_s3_client *b, const char *url, bool of_versions,
                      struct wk_s3_page *page, wkim_error *err);
#endif
