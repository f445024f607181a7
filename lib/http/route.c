#include "http/route.h"

#include "base/slice.h"
#include "http/text.h"
#include "node/health/ready.h"

#include <string.h>

const struct wk_route wk_routes[] = {
#define WK_ROUTE(side, method, path, handler, decode, needs, body, ...)                            \
    {method, path, handler, &wk_body_##body, WK_DECODE_##decode, WK_SIDE_##side, needs,            \
     WK_NEEDS_SLOTS},
#include "http/routes.def"
#undef WK_ROUTE
};
const size_t wk_routes_count = sizeof(wk_routes) / sizeof(wk_routes[0]);

/* Cut the next segment off *path (which starts behind a '/'). */
static wkim_slice route_cut_segment(wkim_slice *path)
{
    wkim_slice left, right;

    if (wk_text_split(*path, '/', &left, &right)) {
        *path = right;
        return left;
    }
    left = *path;
    path->p += path->n;
    path->n = 0;
    return left;
}

/* Compare with a pattern that has parameters; their raw text goes to params. */
static int route_match_pattern(const char *pattern, wkim_slice path, wkim_slice params[2])
{
    wkim_slice want = wk_text_slice(pattern);
    size_t n_params = 0;

    for (;;) {
        wkim_slice w = route_cut_segment(&want);

        if (wk_text_equal(w, "*"))
            return 1;
        wkim_slice have = route_cut_segment(&path);

        if (w.n && w.p[0] == ':') {
            if (have.n == 0)
                return 0;
            if (n_params < 2)
                params[n_params++] = have;
        } else if (!wk_text_same(w, have)) {
            return 0;
        }
        if (want.n == 0 || path.n == 0)
            return want.n == path.n || wk_text_equal(want, "*");
    }
}

static int route_decode_params(struct wk_req *r)
{
    for (size_t i = 0; i < 2; i++) {
        wkim_slice raw = r->params[i];
        uint8_t *out = raw.n ? wk_req_alloc(r, raw.n) : NULL;

        if (raw.n == 0)
            continue;
        wkim_ssize n = out ? wk_text_unescape(raw, 0, out) : -1;

        if (n < 0)
            return 0;
        r->params[i] = (wkim_slice){out, (size_t)n};
    }
    return 1;
}

bool wk_route_is_health(const struct wk_route *route)
{
    return route && wk_health_check_of(wk_text_slice(route->path)) != WK_HEALTH_NONE;
}

static bool route_is_probe(const struct wk_route *route)
{
    return wk_route_is_health(route) || strcmp(route->path, "/metrics") == 0 ||
           strcmp(route->path, "/cluster/health") == 0 ||
           strcmp(route->path, "/manager/v1/overview/node") == 0;
}

bool wk_route_is_read(const struct wk_req *r)
{
    static const wkim_slice reads[] = {
#define WK_READ(path) { (const uint8_t *)(path), sizeof(path) - 1 },
#include "http/reads.def"
#undef WK_READ
    };

    if (wk_head_is_get(&r->head))
        return !route_is_probe(r->route);
    for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++) {
        if (wk_slice_eq(r->head.path, reads[i]))
            return true;
    }
    return false;
}

const struct wk_route *wk_route_find(struct wk_req *r, wkim_slice path)
{
    const wkim_slice method = wk_head_is_get(&r->head) ? wk_text_slice("GET") : r->head.method;

    for (size_t i = 0; i < wk_routes_count; i++) {
        const struct wk_route *route = &wk_routes[i];

        if (route->side != r->listener->side)
            continue;
        if (strcmp(route->method, "ANY") != 0 && !wk_text_equal(method, route->method) &&
            !(wk_route_is_health(route) && wk_head_may_check_health(&r->head)))
            continue;
        if (wk_text_equal(path, route->path))
            return route;
        if (!strpbrk(route->path, ":*") || !route_match_pattern(route->path, path, r->params))
            continue;
        return route_decode_params(r) ? route : NULL;
    }
    return NULL;
}
