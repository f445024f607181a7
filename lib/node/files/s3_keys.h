/* The bucket's credentials, which can change while the node runs.  Any thread. */
#ifndef WK_NODE_FILES_S3_KEYS_H
#define WK_NODE_FILES_S3_KEYS_H
#include "node/node.h"

enum { WK_S3_ACCESS_KEY, WK_S3_SECRET_KEY, WK_S3_SESSION_TOKEN, WK_S3_KEYS };

struct wk_s3_keys {
    const char *text[WK_S3_KEYS]; /* in `bytes` */
    struct wk_buf bytes;
};

/* Sets them together, so that no URL is signed with a mixture.  A NULL value keeps the old one.
 * WKIM_OK, WKIM_ECONFIG, WKIM_ENOMEM */
int wk_s3_keys_set(struct wkim_node *n, const char *const *values);
/* A copy; false without memory.  Free out->bytes in either case. */
bool wk_s3_keys_get(struct wkim_node *n, struct wk_s3_keys *out);
#endif
