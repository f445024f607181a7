/* The row of a route in the form that the validator reads: a bit for each field. */
#ifndef WK_HTTP_VALIDATE_RULES_H
#define WK_HTTP_VALIDATE_RULES_H

#include "http/route.h"

#define WK_SHAPE_FIELDS_MAX 32
#define WK_SHAPE_NEEDS_MAX 10
#define WK_RULES_INNER_MAX 2

/* What a field's name says about its value, on every route. */
enum wk_trait { WK_TRAIT_NONE, WK_TRAIT_USER, WK_TRAIT_CHANNEL, WK_TRAIT_FLAG, WK_TRAIT_DEVICE };

/* One term of a row's `required`. */
struct wk_need {
    uint32_t when; /* The term holds only if one of these is filled in.  0: always. */
    uint32_t any;  /* One of these is required. */
    bool may_be_empty;
    const char *their_text; /* WuKongIM's error, or NULL. */
};

struct wk_needs {
    struct wk_need of[WK_SHAPE_NEEDS_MAX];
    size_t n;
};

/* A body, an object within it, or a query. */
struct wk_shape {
    const struct wk_field *fields;
    size_t n;
    struct {
        enum wk_trait trait;
        const char *words; /* They have commas between them, and end at a blank.  NULL: any. */
        const struct wk_shape *inner;
    } of[WK_SHAPE_FIELDS_MAX];
    uint32_t login_uid, uid; /* The bits of the fields that can name the acting user. */
    struct wk_needs ours, theirs;
};

struct wk_rules {
    struct wk_shape body, query, inner[WK_RULES_INNER_MAX];
    struct wk_field parameters[WK_SHAPE_FIELDS_MAX];
    char parameter_names[300];
    bool is_theirs; /* WuKongIM has the route: see dialect.def. */
    bool is_opaque, has_loose_names;
};

/* The rules are made at the first call for their route, and never change.  Any thread may call. */
const struct wk_rules *wk_rules_of(const struct wk_route *route);

static inline uint32_t wk_shape_bit(const struct wk_shape *shape, const struct wk_field *f)
{
    return f ? UINT32_C(1) << (f - shape->fields) : 0;
}

#endif
