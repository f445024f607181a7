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

/* A zero as a varint of three bytes.  Varints are written in their shortest form, so none begins
 * like this, and no key does, whose length follows its type.  A flag is 0 or 1. */
static const uint8_t request_tag_mark[] = { 0x80, 0x80, 0x00 };

void im_tag_put(struct wk_buf *out, uint8_t number)
{
    wk_buf_bytes(out, request_tag_mark, sizeof(request_tag_mark));
    wk_buf_u8(out, number);
}

bool im_tag_take(struct wk_cursor *c, uint8_t number)
{
    struct wk_cursor after = *c;
    const wkim_slice mark = wk_cursor_bytes(&after, sizeof(request_tag_mark));

    if (!mark.p || memcmp(mark.p, request_tag_mark, mark.n) != 0)
        return false;
    if (wk_cursor_u8(&after) != number && !after.bad)
        return false;
    *c = after; /* A mark without a number leaves it bad. */
    return true;
}
