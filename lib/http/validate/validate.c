#include "http/validate/validate.h"

#include "http/validate/check.h"

static bool validate_reads_body(const struct wk_req *r)
{
    const struct wk_route *route = r->route;

    if (route->decode != WK_DECODE_NONE)
        return true;
    /* The handler decodes nothing itself, and a dialect leaves the body to it. */
    const bool has_one = r->body.n || route->body != &wk_body_none;

    return has_one && !wk_req_has_dialect(r) && !wk_rules_of(route)->is_opaque;
}

void wk_validate(struct wk_req *r, void (*then)(struct wk_req *r))
{
    const struct wk_rules *rules = wk_rules_of(r->route);
    const bool is_strict = !wk_req_has_dialect(r);
    struct wk_check c = {
        .r = r, .rules = rules, .is_strict = is_strict, .is_theirs = !is_strict && rules->is_theirs
    };

    if ((validate_reads_body(r) && !wk_check_body(&c)) || !wk_check_query(&c))
        return;
    if (c.padded)
        wk_check_find_ids(&c, then);
    else
        then(r);
}

void wk_validate_and_handle(struct wk_req *r)
{
    /* Strangers get no worker, and a body that is parsed already needs none. */
    const bool may_wait = !r->parse && !wk_route_is_open(r->route) && validate_reads_body(r);

    if (!may_wait || !wk_decode_ahead(r, wk_validate_and_handle))
        wk_validate(r, r->route->handler);
}
