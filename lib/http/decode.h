/* Parses JSON bodies, and copies them into structs by tables.  The validator (validate/) runs
 * between the two steps.  Case does not matter in names, and null leaves a member as it was. */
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

/* The members that a route reads.  The row of the route names the body, so that /docs shows exactly
 * what the validator accepts and the decoder reads. */
struct wk_body {
    const char *type; /* the struct in a dialect's messages */
    const struct wk_field *fields;
    size_t n;
};
#define WK_BODY(name, type, fields)                                                                \
    const struct wk_body wk_body_##name = {type, fields, WK_COUNT(fields)}

/* Decode the validated body into the zeroed struct at out, to which the fields of `body` belong.
 * WKIM_OK, or the request has been answered. */
int wk_decode_object(struct wk_req *r, const struct wk_body *body, void *out);
/* Parses a long body on another thread and runs `then` afterwards.  0: the body is short,
 * nothing was done. */
int wk_decode_ahead(struct wk_req *r, void (*then)(struct wk_req *r));
/* Parses the body into r->root, unless that is done.  With may_be_empty, no body counts as {}.
 * WKIM_OK, or the request has been answered. */
int wk_decode_parse(struct wk_req *r, bool may_be_empty);
/* The same for an object, which the caller may change before it is validated. */
int wk_decode_root(struct wk_req *r);
/* Whether a body that does not decode gets WuKongIM's answer, which wk_decode_refuse gives. */
bool wk_decode_speaks_go(const struct wk_req *r);
int wk_decode_refuse(struct wk_req *r, const char *text);
/* These two find a name in any case.  They return NULL if it is absent, or the member is null. */
const struct wk_field *wk_field_find(const struct wk_field *fields, size_t n, const char *name);
const json_t *wk_decode_member(const json_t *object, const char *name);
/* Reads any form that a field of a number's kind may have.  False: v has none of them. */
bool wk_decode_number(const struct wk_field *f, const json_t *v, uint64_t *out);

/* The text is empty, and its pointer NULL, unless v is a string. */
static inline wkim_slice wk_decode_text(const json_t *v)
{
    return (wkim_slice){(const uint8_t *)json_string_value(v), json_string_length(v)};
}

/* After parsing: the body as it came if it had broken Unicode, which was replaced in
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
