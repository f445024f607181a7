#include "node/files/signing.h"

#include "node/files/url.h"

bool wk_file_signing_init(struct wk_file_signing *s, wkim_node *n)
{
    const bool copied = wk_s3_keys_get(n, &s->keys);

    s->url = (struct wk_buf)WK_BUF_INIT;
    s->s3 = (struct wk_s3){
        .endpoint = wkim_config_get(n->cfg, "files.s3.publicUrl"),
        .region = wkim_config_get(n->cfg, "files.s3.region"),
        .bucket = wkim_config_get(n->cfg, "files.s3.bucket"),
        .access_key = s->keys.text[WK_S3_ACCESS_KEY],
        .secret_key = s->keys.text[WK_S3_SECRET_KEY],
        .session_token = s->keys.text[WK_S3_SESSION_TOKEN],
        .path_style = wkim_config_int(n->cfg, "files.s3.pathStyle"),
        .proxy_strips_path = wkim_config_int(n->cfg, "files.s3.proxyStripsPath"),
        .conditional = wkim_config_int(n->cfg, "files.s3.conditionalWrites"),
    };
    s->dir = n->file_dir;
    if (s->dir) {
        const int rc = wk_file_dir_key(s->dir, s->dir_key);

        WK_ASSERT(rc == WKIM_OK); /* A key that was read is never forgotten. */
        s->s3 = wk_file_url_signer(s->dir_key);
    }
    s->s3.signed_s = wk_clock_wall_ms(n->clock) / 1000;
    s->s3.expires_s = (uint64_t)wkim_config_int(n->cfg, "files.linkExpire") / 1000;
    return copied;
}

wkim_slice wk_file_signing_url(struct wk_file_signing *s)
{
    if (s->dir)
        wk_file_url_set_address(&s->url, wk_file_dir_address(s->dir));
    return wk_buf_slice(&s->url);
}

void wk_file_signing_fini(struct wk_file_signing *s)
{
    wk_buf_fini(&s->keys.bytes);
    wk_buf_fini(&s->url);
}

void wk_file_signing_keep_stable(struct wk_file_signing *s)
{
    struct wk_s3 *s3 = &s->s3;
    const uint64_t spare = WK_SIGV4_EXPIRES_S_MAX - s3->expires_s;
    const uint64_t period = s3->expires_s / 2 < spare ? s3->expires_s / 2 : spare;

    if (period > 1) {
        s3->signed_s -= s3->signed_s % period;
        s3->expires_s += period;
    }
}

uint64_t wk_file_signing_expires_ms(const struct wk_file_signing *s)
{
    return (s->s3.signed_s + s->s3.expires_s) * 1000;
}
