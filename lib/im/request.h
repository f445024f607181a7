/* Generates a request's struct, encoder and decoder from one list of its fields, in wire order:
 *
 *   #define IM_PIN_FIELDS(X) X(key, key) X(uid, uid) X(u64, seq)
 *   IM_REQUEST(im_pin, IM_PIN_FIELDS)
 *
 * declares struct im_pin, im_pin_encode(buffer, &pin), im_pin_decode(&pin, bytes), which returns
 * WKIM_OK or WKIM_EPROTO, and im_pin_next(&pin, &cursor), which reads one of several items and is
 * false at their end or on bad bytes.  Decoded fields borrow from the input.  Where operations
 * share a released layout, a field has one name for each meaning: X(u64, page_size, last_seq).
 *
 * A released layout can gain only a numbered tag: see IM_TAG_KINDS. */
#ifndef WK_IM_REQUEST_H
#define WK_IM_REQUEST_H
#include "im/im.h"

/* A counted list.  To encode it, set n and array; after decoding, read n times from items. */
struct im_list {
    uint64_t n;
    const void *array; /* of uint64_t or wkim_slice */
    struct wk_cursor items;
};
void im_list_encode(struct wk_buf *out, const struct im_list *list, bool strings);
struct im_list im_list_decode(struct wk_cursor *c, bool strings);

/* The user of an enforced read, which IM_READ_AS appends to a request.  Without a uid it is a
 * back-end, which sees everything and adds no bytes. */
struct im_viewer {
    wkim_slice uid;
    uint64_t first_seq; /* earlier messages are hidden */
};
void im_viewer_encode(struct wk_buf *out, struct im_viewer viewer);
struct im_viewer im_viewer_decode(struct wk_cursor *c);

void im_tag_put(struct wk_buf *out, uint8_t number);
/* Reads the tag with this number, if it comes next. */
bool im_tag_take(struct wk_cursor *c, uint8_t number);

/* clang-format off */
#define IM_KIND(kind, type, put, get) \
    typedef type im_##kind##_field; \
    static inline void im_field_put_##kind(struct wk_buf *b, im_##kind##_field v) { put; } \
    static inline void im_field_get_##kind(struct wk_cursor *at, im_##kind##_field *v) { get; }
IM_KIND(flag, bool, wk_buf_u8(b, v), *v = wk_cursor_u8(at))
IM_KIND(u8, uint8_t, wk_buf_u8(b, v), *v = wk_cursor_u8(at))
IM_KIND(u16, uint16_t, wk_buf_u16(b, v), *v = wk_cursor_u16(at))
IM_KIND(u32, uint32_t, wk_buf_u32(b, v), *v = wk_cursor_u32(at))
IM_KIND(u64, uint64_t, wk_buf_u64(b, v), *v = wk_cursor_u64(at))
IM_KIND(varint, uint64_t, wk_buf_varint(b, v), *v = wk_cursor_varint(at))
IM_KIND(str, wkim_slice, wk_buf_str(b, v), *v = wk_cursor_str(at))
IM_KIND(uid, wkim_slice, wk_buf_str(b, v), *v = wk_cursor_str(at); at->bad |= !wk_uid_fits(*v))
IM_KIND(key, struct wk_channel_key, im_channel_key_encode(b, v.type, v.id),
        im_channel_key_decode(at, v))
IM_KIND(u64s, struct im_list, im_list_encode(b, &v, false), *v = im_list_decode(at, false))
IM_KIND(strs, struct im_list, im_list_encode(b, &v, true), *v = im_list_decode(at, true))
/* X(tag1, name) is a number and X(tag1_str, name) a string.  They have no bytes while they are 0 or
 * empty.  Each tag of a layout has its own number, and they stand in front of a flag, varint, str,
 * uid, key or list that is not the first field.  test/layouts checks that. */
#define IM_TAG_KINDS(number) \
    IM_KIND(tag##number, uint64_t, if (v) { im_tag_put(b, number); wk_buf_varint(b, v); }, \
            *v = im_tag_take(at, number) ? wk_cursor_varint(at) : 0) \
    IM_KIND(tag##number##_str, wkim_slice, if (v.n) { im_tag_put(b, number); wk_buf_str(b, v); }, \
            *v = im_tag_take(at, number) ? wk_cursor_str(at) : WK_LIT(""))
IM_TAG_KINDS(1) IM_TAG_KINDS(2) IM_TAG_KINDS(3) IM_TAG_KINDS(4)
IM_TAG_KINDS(5) IM_TAG_KINDS(6) IM_TAG_KINDS(7) IM_TAG_KINDS(8)
/* A tag without a number, for the released fields that have one.  It has no bytes while it is 0,
 * and takes any following field that begins with IM_TAG for itself. */
#define IM_TAG 0xff
IM_KIND(tagged, uint64_t, if (v) { wk_buf_u8(b, IM_TAG); wk_buf_varint(b, v); },
        *v = wk_cursor_left(at) && *at->p == IM_TAG && wk_cursor_u8(at) ? wk_cursor_varint(at) : 0)
/* Last fields only: all remaining bytes, and fields that are 0 if the sender left them out. */
IM_KIND(bytes, wkim_slice, wk_buf_bytes(b, v.p, v.n), *v = wk_cursor_rest(at))
IM_KIND(opt_flag, bool, wk_buf_u8(b, v), *v = wk_cursor_left(at) && wk_cursor_u8(at))
IM_KIND(opt_u64, uint64_t, wk_buf_u64(b, v), *v = wk_cursor_left(at) ? wk_cursor_u64(at) : 0)
IM_KIND(viewer, struct im_viewer, im_viewer_encode(b, v), *v = im_viewer_decode(at))

#define IM_FIELD_NAME(first, ...) first
#define IM_FIELD(kind, ...) union { im_##kind##_field __VA_ARGS__; };
#define IM_FIELD_PUT(kind, ...) im_field_put_##kind(out, r->IM_FIELD_NAME(__VA_ARGS__, 0));
#define IM_FIELD_GET(kind, ...) im_field_get_##kind(at, &r->IM_FIELD_NAME(__VA_ARGS__, 0));
#define IM_GENERATED __attribute__((unused)) static inline
#define IM_REQUEST(name, FIELDS) \
    struct name { FIELDS(IM_FIELD) }; \
    IM_GENERATED void name##_encode(struct wk_buf *out, const struct name *r) \
    { FIELDS(IM_FIELD_PUT) } \
    IM_GENERATED bool name##_take(struct name *r, struct wk_cursor *at) \
    { FIELDS(IM_FIELD_GET) return !at->bad; } \
    IM_GENERATED bool name##_next(struct name *r, struct wk_cursor *at) \
    { return wk_cursor_left(at) && name##_take(r, at); } \
    IM_GENERATED int name##_decode(struct name *r, wkim_slice in) \
    { struct wk_cursor at = wk_cursor(in); return name##_take(r, &at) ? WKIM_OK : WKIM_EPROTO; }
/* clang-format on */
#endif
