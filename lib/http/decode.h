/* JSON bodies into structs, by tables, with the rules of version 2: first value only, keys
 * without regard to case, null = default, integers in range, base64 for bytes. */
#ifndef WK_HTTP_DECODE_H
#define WK_HTTP_DECODE_H

#include "http/request.h"

#include <stddef.h>

enum wk_field_kind {
    WK_FIELD_STR,    /* wkim_slice */
    WK_FIELD_STRS,   /* struct wk_strs */
    WK_FIELD_BYTES,  /* wkim_slice; base64 text or array of numbers */
    WK_FIELD_U8,     /* uint8_t */
    WK_FIELD_U32,    /* uint32_t */
    WK_FIELD_U64,    /* uint64_t */
    WK_FIELD_I64,    /* int64_t */
    WK_FIELD_U32S,   /* struct wk_numbers, each in the range of uint32 */
    WK_FIELD_I64S,   /* struct wk_numbers */
    WK_FIELD_DECIMAL, /* struct wk_decimal; a decimal string or an integer */
    WK_FIELD_BOOL,   /* const json_t *: true or false; absent: NULL */
    WK_FIELD_JSON,   /* const json_t *: any value, borrowed from the request; null: none */
    WK_FIELD_OBJECT, /* a nested struct, described by `sub` */
    WK_FIELD_OBJECTS /* struct wk_objects of `sub_size` bytes each */
};

struct wk_decimal {
    uint64_t value;
    bool present;
};

struct wk_strs {
    wkim_slice *p;
    size_t n;
};

struct wk_numbers {
    union {
        int64_t *i64;
        uint64_t *u64;
    } u;
    size_t n;
};

struct wk_objects {
    void *p;
    size_t n;
};

enum wk_field_flag {
    /* A string that identifies nothing: broken Unicode in it becomes U+FFFD.  In all others it is
     * an error, because different ids would become one. */
    WK_FIELD_TEXT = 1,
    /* A U32 that may also be a string of digits, or have a fraction, which is rounded up. */
    WK_FIELD_SECONDS = 2
};

struct wk_field {
    const char *name;
    enum wk_field_kind kind;
    size_t at; /* offsetof */
    const struct wk_field *sub;
    size_t sub_count, sub_size;
    unsigned flags; /* enum wk_field_flag */
};

/* One member whose JSON name is its C name. */
#define WK_FIELD(type, name, kind) WK_FIELD_WITH(type, name, kind, 0)
#define WK_FIELD_WITH(type, name, kind, flags)                                                     \
    {#name, WK_FIELD_##kind, offsetof(type, name), NULL, 0, 0, flags}
#define WK_COUNT(a) (sizeof(a) / sizeof((a)[0]))

/* The members that a route reads; it ignores all others.  The row of the route names the body, so
 * that /docs shows exactly what the decoder reads. */
struct wk_body {
    const char *type; /* the struct in messages */
    const struct wk_field *fields;
    size_t n;
};
#define WK_BODY(name, type, fields)                                                                \
    const struct wk_body wk_body_##name = {type, fields, WK_COUNT(fields)}

/* Decode the body as an object into the zeroed struct at out, to which the fields of `body` belong.
 * WKIM_OK, or the request has been answered. */
int wk_decode_object(struct wk_req *r, const struct wk_body *body, void *out);
/* Parses a long body on another thread and runs `then` afterwards.  0: the body is short,
 * nothing was done. */
int wk_decode_ahead(struct wk_req *r, void (*then)(struct wk_req *r));
/* Parses the body into the object r->root, which may be changed before wk_decode_object reads it.
 * WKIM_OK, or the request has been answered. */
int wk_decode_root(struct wk_req *r);
/* Finds the body's member with this name, which has an underscore; NULL if it is absent or null.
 * WKIM_OK, or why memory was refused.  It answers nothing, and leaves the body to the handler. */
int wk_decode_peek(struct wk_req *r, const char *name, const json_t **out);
/* After wk_decode_root: the body as it came if it had broken Unicode, which was replaced in
 * r->root.  Otherwise it is empty. */
wkim_slice wk_decode_broken_body(const struct wk_req *r);
/* The body is an array of texts; *is_null tells null from []. */
int wk_decode_strings(struct wk_req *r, struct wk_strs *out, int *is_null);
/* 1: n is no more than max; else the answer is 413, which names the field and its limit. */
int wk_decode_at_most(struct wk_req *r, const char *name, size_t n, size_t max);
#define WK_DECODE_LIST_MAX 100000 /* entries of any list in a body */
/* Take blank texts out. */
void wk_strs_drop_blank(struct wk_strs *s);
int wk_strs_any_blank(const struct wk_strs *s);

#endif
