/* Signs URLs for the node's folder or bucket.  Any thread. */
#ifndef WK_NODE_FILES_SIGNING_H
#define WK_NODE_FILES_SIGNING_H
#include "crypto/sigv4.h"
#include "node/files/dir.h"
#include "node/files/s3_keys.h"

/* Pass &s3 and &url to a function of crypto/sigv4.h. */
struct wk_file_signing {
    struct wk_s3 s3; /* It is dated now, and valid for files.linkExpire. */
    struct wk_s3_keys keys;
    struct wk_buf url;
    struct wk_file_dir *dir; /* This is NULL if the files are in a bucket. */
    char dir_key[WK_FILE_KEY_CHARS + 1];
};

/* A node with a folder must have read its key (wk_file_dir_key).  Returns false without memory.
 * Call wk_file_signing_fini in either case. */
bool wk_file_signing_init(struct wk_file_signing *s, wkim_node *n);
void wk_file_signing_fini(struct wk_file_signing *s);
/* Dates a link at the start of a period, so that all nodes give the same one during that period and
 * caches can find it.  It is valid for longer by as much, within the limit of S3. */
void wk_file_signing_keep_stable(struct wk_file_signing *s);
/* Completes s->url after it was signed. */
wkim_slice wk_file_signing_url(struct wk_file_signing *s);
uint64_t wk_file_signing_expires_ms(const struct wk_file_signing *s);
#endif
