/* The node keeps the keys in one buffer, each with its NUL. */
#include "node/files/s3_keys.h"

int wk_s3_keys_set(struct wkim_node *n, const char *const *values)
{
    struct wk_buf fresh = WK_BUF_INIT;

    /* All three together come from a configuration, which has its own check. */
    for (int i = 0; !values[WK_S3_SESSION_TOKEN] && i < WK_S3_SESSION_TOKEN; i++)
        if (values[i] && !*values[i] && *wkim_config_get(n->cfg, "files.s3.publicUrl"))
            return wk_refuse(WKIM_ECONFIG, "files.s3.%s is needed when files.s3.publicUrl is set",
                             i == WK_S3_ACCESS_KEY ? "accessKey" : "secretKey");
    pthread_mutex_lock(&n->s3_lock);
    const char *old = n->s3_keys.n ? (const char *)n->s3_keys.p : "\0\0";

    for (int i = 0; i < WK_S3_KEYS; i++) {
        const char *text = values[i] ? values[i] : old;

        wk_buf_bytes(&fresh, text, strlen(text) + 1);
        old += strlen(old) + 1;
    }
    const bool oom = fresh.oom;

    wk_buf_fini(oom ? &fresh : &n->s3_keys);
    if (!oom)
        n->s3_keys = fresh;
    pthread_mutex_unlock(&n->s3_lock);
    return oom ? wk_refuse(WKIM_ENOMEM, "files.s3: out of memory") : WKIM_OK;
}

bool wk_s3_keys_get(struct wkim_node *n, struct wk_s3_keys *out)
{
    *out = (struct wk_s3_keys){ 0 };
    pthread_mutex_lock(&n->s3_lock);
    wk_buf_bytes(&out->bytes, n->s3_keys.p, n->s3_keys.n);
    pthread_mutex_unlock(&n->s3_lock);
    if (out->bytes.oom)
        return false;
    out->text[0] = (const char *)out->bytes.p;
    for (int i = 1; i < WK_S3_KEYS; i++)
        out->text[i] = out->text[i - 1] + strlen(out->text[i - 1]) + 1;
    return true;
}
