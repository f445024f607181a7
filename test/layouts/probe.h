/* Describes layouts to the probe, which fills their structs with samples, encodes them and decodes
 * them again. */
#ifndef TEST_LAYOUTS_PROBE_H
#define TEST_LAYOUTS_PROBE_H
#include "im/request.h"

enum type { FLAG, NUMBER, SLICE, BUFFER, BYTES, CHARS, KEY, LIST, VIEWER, NESTED };

struct field {
    const char *kind;  /* As in IM_REQUEST, or "member" in a hand-written codec. */
    const char *names; /* The names of a union are separated by commas. */
    enum type type;
    size_t offset, size;
    int64_t value; /* The sample of a number that cannot have every value, or 0. */
};

struct layout {
    const char *name;
    const void *base; /* Every sample starts as a copy of this struct. */
    size_t size;
    const struct field *fields;
    size_t n_fields;
    void (*encode)(struct wk_buf *out, const void *from);
    bool (*decode)(void *to, wkim_slice in); /* `to` is zeroed. */
};

/* Adds a layout with a copy of its base, and then the fields of that layout. */
void probe_add(struct layout layout);
void probe_add_field(struct field field);

/* clang-format off */
#define TYPE_OF(member) _Generic((member), \
    bool: FLAG, uint8_t: NUMBER, uint16_t: NUMBER, uint32_t: NUMBER, uint64_t: NUMBER, \
    int32_t: NUMBER, int64_t: NUMBER, wkim_slice: SLICE, struct wk_buf: BUFFER, uint8_t *: BYTES, \
    char *: CHARS, struct wk_channel_key: KEY, struct im_list: LIST, struct im_viewer: VIEWER, \
    default: NESTED)
#define DESCRIBE(kind, names, member, value) \
    probe_add_field((struct field){ kind, names, TYPE_OF(base.member), \
                    offsetof(__typeof__(base), member), sizeof(base.member), value });

/* Adds a layout.  The statement ENCODE appends *r to `out`.  The expression DECODE fills *r from
 * `in`, and is true on success.  The remaining arguments initialize what every sample needs. */
#define LAYOUT(name, type, FIELDS, ENCODE, DECODE, ...) \
    static void encode_##name(struct wk_buf *out, const void *from) \
    { const type *r = from; ENCODE; } \
    static bool decode_##name(void *to, wkim_slice in) { type *r = to; return DECODE; } \
    __attribute__((constructor)) static void add_##name(void) \
    { \
        type base = { __VA_ARGS__ }; \
        probe_add((struct layout){ #name, &base, sizeof(base), NULL, 0, encode_##name, \
                                   decode_##name }); \
        FIELDS \
    }

/* Adds a layout that IM_REQUEST has defined as struct `tag`. */
#define GENERATED_FIELD(kind, ...) DESCRIBE(#kind, #__VA_ARGS__, IM_FIELD_NAME(__VA_ARGS__, 0), 0)
#define GENERATED(name, tag, FIELDS) \
    LAYOUT(name, struct tag, FIELDS(GENERATED_FIELD), tag##_encode(out, r), \
           tag##_decode(r, in) == WKIM_OK, )
/* clang-format on */
#endif
