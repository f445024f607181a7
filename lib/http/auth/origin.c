#include "http/auth/origin.h"

#include "http/text.h"

#include <string.h>
#include <strings.h>

/* Content types that a browser sends to another origin without asking first. */
static int origin_is_simple(wkim_slice type)
{
    static const char *const simple[] = {"", "text/plain", "multipart/form-data",
                                         "application/x-www-form-urlencoded"};
    wkim_slice name = type, rest;

    wk_text_split(type, ';', &name, &rest);
    for (size_t i = 0; i < sizeof(simple) / sizeof(simple[0]); i++) {
        if (wk_head_same(wk_text_trim(name), simple[i]))
            return 1;
    }
    return 0;
}

/* "https://host:port" names the host that was asked. */
static int origin_is_same(wkim_slice origin, wkim_slice host)
{
    for (size_t i = 0; i + 3 <= origin.n; i++) {
        if (memcmp(origin.p + i, "://", 3) == 0)
            return origin.n - i - 3 == host.n &&
                   strncasecmp((const char *)origin.p + i + 3, (const char *)host.p, host.n) == 0;
    }
    return 0;
}

static int origin_is_foreign(const struct wk_head *h)
{
    wkim_slice origin = wk_head_field(h, "Origin"), host = wk_head_field(h, "Host");

    return origin.p && !(host.n && origin_is_same(origin, host));
}

bool wk_origin_is_own(const struct wk_head *h)
{
    /* A picture or a script is fetched without Origin. */
    const wkim_slice site = wk_head_field(h, "Sec-Fetch-Site");
    const bool is_embedded =
        wk_text_equal(wk_head_field(h, "Sec-Fetch-Mode"), "no-cors") &&
        (wk_text_equal(site, "cross-site") || wk_text_equal(site, "same-site"));

    return !is_embedded && !origin_is_foreign(h);
}

bool wk_origin_host_is_private(const struct wk_head *h, const char *own)
{
    wkim_slice host = wk_head_field(h, "Host"), name, port;
    bool has_dot = false, is_number = true;

    if (host.n && host.p[0] == '[')
        return true;
    if (wk_text_split(host, ':', &name, &port))
        host = name;
    for (size_t i = 0; i < host.n; i++) {
        has_dot |= host.p[i] == '.';
        is_number &= host.p[i] == '.' || (host.p[i] >= '0' && host.p[i] <= '9');
    }
    return !has_dot || is_number || wk_text_ends(host, ".localhost") ||
           wk_text_ends(host, ".internal") || wk_head_same(host, own);
}

/* The console's calls carry their own credentials, which a browser never adds for a page.  They
 * look foreign behind a proxy that replaces Host. */
static int origin_is_console_call(const struct wk_head *h)
{
    const wkim_slice authorization = wk_head_field(h, "Authorization");

    return wk_text_equal(h->path, "/manager/login") ||
           (authorization.n > 7 && memcmp(authorization.p, "Bearer ", 7) == 0);
}

int wk_origin_allows(const struct wk_head *h)
{
    return wk_text_equal(h->method, "GET") || wk_text_equal(h->method, "HEAD") ||
           wk_text_equal(h->method, "OPTIONS") || !origin_is_foreign(h) ||
           origin_is_console_call(h) ||
           !origin_is_simple(wk_head_field(h, "Content-Type"));
}
