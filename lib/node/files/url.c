#include "node/files/url.h"

#include "base/error.h"
#include "base/mem.h"
#include "net/net.h"

#define SIGNED_ADDRESS "http://node"

static bool url_is_wildcard(const char *host)
{
    return !*host || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* The host is chosen as for the addresses of /route. */
static void url_put_port(struct wk_buf *out, const wkim_config *cfg)
{
    const char *host = wkim_config_get(cfg, "external.ip");
    char bound[256];
    unsigned port;

    if (wk_net_split(wkim_config_get(cfg, "clientApi.addr"), bound, sizeof(bound), &port) != 0)
        return;
    if (url_is_wildcard(bound))
        wk_net_own_ip(bound, sizeof(bound));
    if (url_is_wildcard(host))
        host = bound;
    const bool needs_brackets = *host != '[' && strchr(host, ':');

    wk_buf_printf(out, needs_brackets ? "http://[%s]:%u" : "http://%s:%u", host, port);
}

char *wk_file_url_address(const wkim_config *cfg, bool in_service)
{
    struct wk_buf text = WK_BUF_INIT;

    wk_buf_lit(&text, wkim_config_get(cfg, "files.publicUrl"));
    if (text.n && text.p[text.n - 1] == '/')
        text.n--;
    if (!text.n && in_service && *wkim_config_get(cfg, "clientApi.addr"))
        url_put_port(&text, cfg);
    char *address = text.oom ? NULL : wk_strdup_n(text.n ? (const char *)text.p : "", text.n);

    wk_buf_fini(&text);
    return address;
}

struct wk_s3 wk_file_url_signer(const char *key)
{
    return (struct wk_s3){ .endpoint = SIGNED_ADDRESS,
                           .region = "local",
                           .bucket = "files",
                           .access_key = "node",
                           .secret_key = key,
                           .session_token = "",
                           .path_style = true };
}

void wk_file_url_set_address(struct wk_buf *url, const char *address)
{
    const size_t skipped = strlen(SIGNED_ADDRESS);
    struct wk_buf whole = WK_BUF_INIT;

    if (url->oom)
        return;
    WK_ASSERT(url->n > skipped && memcmp(url->p, SIGNED_ADDRESS, skipped) == 0);
    wk_buf_lit(&whole, address);
    wk_buf_bytes(&whole, url->p + skipped, url->n - skipped);
    wk_buf_fini(url);
    *url = whole;
}
