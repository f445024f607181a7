#include "http/route_doc.h"

#include <wkim/hook.h>

#include <string.h>

#include "http/examples.def"

const struct wk_route_doc wk_route_docs[] = {
#define WK_SECTION(en, zh) { .section = en, .section_zh = zh },
#define WK_ROUTE(side_, method_, path_, handler_, decode, needs_, body_, ...)                      \
    { .side = WK_SIDE_##side_,                                                                     \
      .method = method_,                                                                           \
      .path = path_,                                                                               \
      .needs = needs_,                                                                             \
      .handler = handler_,                                                                         \
      .body = &wk_body_##body_,                                                                    \
      __VA_ARGS__ },
#include "http/routes.def"
#undef WK_ROUTE
};
const size_t wk_route_docs_count = WK_COUNT(wk_route_docs);

const struct wk_route_doc *wk_route_doc_described(const struct wk_route_doc *row)
{
    const struct wk_route_doc *found = NULL;

    if (row->en)
        return row;
    for (size_t i = 0; i < wk_route_docs_count; i++) {
        const struct wk_route_doc *other = &wk_route_docs[i];
        const bool is_related = other->handler == row->handler || row->side == WK_SIDE_CLIENT;

        if (other->en && is_related && (!found || strcmp(other->path, row->path) == 0))
            found = other;
    }
    return found;
}

const struct wk_route_doc *wk_route_doc_of(const struct wk_route *route)
{
    const struct wk_route_doc *row = wk_route_docs;

    for (const struct wk_route *at = wk_routes; row->section || at != route; row++)
        at += !row->section;
    return wk_route_doc_described(row);
}
