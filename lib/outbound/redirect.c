#include "outbound/redirect.h"

#include <strings.h>

#include "base/mem.h"
#include "outbound/http.h"

#define REDIRECTS_MAX 10

bool wk_is_redirect(long status)
{
    return status == 307 || status == 308;
}

static CURLU *redirect_parse(const char *text)
{
    CURLU *url = text ? curl_url() : NULL;

    if (url && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK)
        return url;
    curl_url_cleanup(url);
    return NULL;
}

static bool redirect_part_is(CURLU *url, CURLUPart part, const char *expected)
{
    char *text = NULL;
    const bool same = curl_url_get(url, part, &text, 0) == CURLUE_OK && !strcasecmp(text, expected);

    curl_free(text);
    return same;
}

static const char *redirect_check(CURLU *from, CURLU *to)
{
    char *host = NULL;
    const bool same_host = curl_url_get(from, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
                           redirect_part_is(to, CURLUPART_HOST, host);

    curl_free(host);
    if (!same_host)
        return "a redirect to another host is not followed";
    if (redirect_part_is(from, CURLUPART_SCHEME, "https") &&
        !redirect_part_is(to, CURLUPART_SCHEME, "https"))
        return "a redirect away from https is not followed";
    return NULL;
}

static void redirect_copy_part(CURLU *from, CURLU *to, CURLUPart part)
{
    char *text = NULL;

    if (curl_url_get(from, part, &text, 0) == CURLUE_OK)
        (void)curl_url_set(to, part, text, 0);
    curl_free(text);
}

static bool redirect_set_url(struct wk_curl *c, CURLU *from, CURLU *to, const char *event)
{
    char *location = NULL;

    redirect_copy_part(from, to, CURLUPART_USER);
    redirect_copy_part(from, to, CURLUPART_PASSWORD);
    if (curl_url_get(to, CURLUPART_URL, &location, 0) != CURLUE_OK)
        return false;
    char *url = event ? wk_out_url(location, event) : wk_strdup(location);
    const bool ok = url && wk_curl_set_url(c, url);
    wk_free(url);
    curl_free(location);
    return ok;
}

const char *wk_redirect_follow(struct wk_redirects *state, struct wk_curl *c, const char *event)
{
    CURL *easy = c->easy;
    char *current = NULL, *location = NULL;

    (void)curl_easy_getinfo(easy, CURLINFO_EFFECTIVE_URL, &current);
    (void)curl_easy_getinfo(easy, CURLINFO_REDIRECT_URL, &location);
    state->left_ms -= (long)(wk_now_ms() - c->began_ms);
    if (++state->count > REDIRECTS_MAX)
        return "too many redirects";
    if (state->left_ms <= 0)
        return "timed out during redirects";
    CURLU *from = redirect_parse(current), *to = redirect_parse(location);
    const char *error = from && to ? redirect_check(from, to) : "a redirect has no valid Location";
    if (!error) {
        c->timeout_ms = state->left_ms;
        if (!redirect_set_url(c, from, to, event) || !wk_curl_start(c))
            error = "out of memory";
    }
    curl_url_cleanup(from);
    curl_url_cleanup(to);
    return error;
}
