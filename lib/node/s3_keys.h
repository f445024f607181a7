/* The bucket's credentials, which can change while the node runs.  Any thread. */
#ifndef WK_NODE_S3_KEYS_H
#define WK_NODE_S3_KEYS_H
#include "node/node.h"

enum { WK_S3_ACCESS_KEY, WK_S3_SECRET_KEY, WK_S3_SESSION_TOKEN, WK_S3_KEYS };

struct wk_s3_keys {
    const char *text[WK_S3_KEYS]; /* in `bytes` */
    struct wk_buf bytes;
};

/* Whether this configuration key is one of them. */
bool wk_s3_keys_include(const char *key);
/* Takes `only` from cfg or, if that is NULL, all at once.  WKIM_OK, WKIM_ECONFIG, WKIM_ENOMEM */
int wk_s3_keys_set(struct wkim_node *n, const wkim_config *cfg, const char *only);
/* A copy; false without memory.  Free out->bytes in either case. */
bool wk_s3_keys_get(struct wkim_node *n, struct wk_s3_keys *out);
#endif
