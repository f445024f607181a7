/* The node keeps the keys in one buffer, each with its NUL. */
#include "node/s3_keys.h"

#include "config/config.h"

static const char *const names[WK_S3_KEYS] = { "files.s3.accessKey", "files.s3.secretKey",
                                               "files.s3.sessionToken" };

static int s3_keys_index(const char *key)
{
    const int known = key ? wk_config_find(key, NULL) : -1;

    for (int i = 0; known >= 0 && i < WK_S3_KEYS; i++)
        if (strcmp(wk_config_keys[known].name, names[i]) == 0)
            return i;
    return -1;
}

bool wk_s3_keys_include(const char *key)
{
    return s3_keys_index(key) >= 0;
}

int wk_s3_keys_set(struct wkim_node *n, const wkim_config *cfg, const char *only)
{
    const int changed = s3_keys_index(only);
    struct wk_buf fresh = WK_BUF_INIT;

    if (only && changed != WK_S3_SESSION_TOKEN && !*wkim_config_get(cfg, only) &&
        *wkim_config_get(n->cfg, "files.s3.publicUrl"))
        return wk_refuse(WKIM_ECONFIG, "%s is needed when files.s3.publicUrl is set", only);
    pthread_mutex_lock(&n->s3_lock);
    const char *old = (const char *)n->s3_keys.p;

    for (int i = 0; i < WK_S3_KEYS; i++) {
        const char *text = only && i != changed ? old : wkim_config_get(cfg, names[i]);

        wk_buf_bytes(&fresh, text, strlen(text) + 1);
        if (only)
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
