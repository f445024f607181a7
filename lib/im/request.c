#include "im/request.h"

void im_list_encode(struct wk_buf *out, const struct im_list *list, bool strings)
{
    wk_buf_varint(out, list->n);
    wk_buf_bytes(out, list->items.p, wk_cursor_left(&list->items));
    for (uint64_t i = 0; list->array && i < list->n; i++) {
        if (strings)
            wk_buf_str(out, ((const wkim_slice *)list->array)[i]);
        else
            wk_buf_u64(out, ((const uint64_t *)list->array)[i]);
    }
}

struct im_list im_list_decode(struct wk_cursor *c, bool strings)
{
    const uint64_t n = wk_cursor_varint(c);
    const uint8_t *first = c->p;

    for (uint64_t i = 0; i < n && !c->bad; i++)
        (void)(strings ? wk_cursor_str(c) : wk_cursor_bytes(c, sizeof(uint64_t)));
    return (struct im_list){ .n = c->bad ? 0 : n, .items = { first, c->p, false } };
}

void im_viewer_encode(struct wk_buf *out, struct im_viewer viewer)
{
    if (!viewer.uid.n)
        return;
    wk_buf_str(out, viewer.uid);
    wk_buf_u64(out, viewer.first_seq);
}

struct im_viewer im_viewer_decode(struct wk_cursor *c)
{
    struct im_viewer viewer = { .first_seq = 0 };

    if (wk_cursor_left(c)) {
        im_field_get_uid(c, &viewer.uid);
        viewer.first_seq = wk_cursor_u64(c);
    }
    return viewer;
}
