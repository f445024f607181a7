#include "proto/requests.h"

#include "base/slice.h"

/* Moves the bytes before the first `end` from *rest to *part.  False: there is no `end`. */
static bool requests_take(wkim_slice *rest, char end, wkim_slice *part)
{
    const uint8_t *at = rest->n ? memchr(rest->p, end, rest->n) : NULL;

    if (!at)
        return false;
    *part = wk_slice(rest->p, (size_t)(at - rest->p));
    *rest = wk_slice(at + 1, rest->n - part->n - 1);
    return true;
}

bool wk_client_request_parse(struct wk_client_request *out, const struct wk_event *e)
{
    wkim_slice line;

    *out = (struct wk_client_request){ .body = e->data };
    if (!e->id.n || e->id.n > WK_REQUEST_ID_BYTES_MAX || !requests_take(&out->body, '\n', &line) ||
        !requests_take(&out->body, '\n', &out->token) || !requests_take(&line, ' ', &out->method))
        return false;
    out->accepts_deflate = requests_take(&line, ' ', &out->target);
    if (!out->accepts_deflate)
        out->target = line;
    else if (!wk_slice_eq(line, WK_LIT("deflate")))
        return false;
    return out->target.n && out->target.p[0] == '/' &&
           (wk_slice_eq(out->method, WK_LIT("POST")) ||
            (wk_slice_eq(out->method, WK_LIT("GET")) && !out->body.n));
}
