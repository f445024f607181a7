/* What the parts of the validator share.  A function that returns false has answered. */
#ifndef WK_HTTP_VALIDATE_CHECK_H
#define WK_HTTP_VALIDATE_CHECK_H

#include "http/validate/rules.h"

#define WK_CHECK_PATH_BYTES 160
#define WK_CHECK_NO_INDEX SIZE_MAX

struct wk_padded_id;

/* One run of the validator. */
struct wk_check {
    struct wk_req *r;
    const struct wk_rules *rules;
    bool is_strict;     /* No dialect is on. */
    bool is_theirs;     /* One is on, and WuKongIM has the route. */
    const char *parent; /* The field whose members are being checked, or NULL. */
    size_t index;       /* The place in that field, if it is a list. */
    struct wk_padded_id *padded;
};

/* The fields that an object or a query has, as bits of its shape. */
struct wk_given {
    uint32_t named;   /* They are there. */
    uint32_t present; /* They are not null. */
    uint32_t filled;  /* Nor are they blank, empty, 0 or false. */
};

/* check.c.  The message of a refusal begins with the field's path, which may be followed by a
 * place in its list. */
void wk_check_path(const struct wk_check *c, const char *name, char out[WK_CHECK_PATH_BYTES]);
bool wk_check_refuse(const struct wk_check *c, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Checks the required fields, and that a user who was meant to act is named. */
bool wk_check_needs(const struct wk_check *c, const struct wk_shape *shape, struct wk_given given,
                    const json_t *object);
/* Checks a number against the range of its field's kind and trait.  It answers nothing, and returns
 * the range in words if the number lies outside. */
const char *wk_check_range(const struct wk_check *c, const struct wk_field *f, enum wk_trait trait,
                           uint64_t number);

bool wk_check_body(struct wk_check *c);
bool wk_check_query(struct wk_check *c);

/* names.c: refuses or ignores a name that is none of the shape's. */
bool wk_check_unknown_field(const struct wk_check *c, const struct wk_shape *shape,
                            struct wk_given given, const json_t *object, const char *name);
bool wk_check_unknown_parameter(const struct wk_check *c, const char *name);
/* Finds a field without regard to case and punctuation. */
const struct wk_field *wk_check_find_loosely(const struct wk_shape *shape, const char *name);

/* ids.c: notes an id that has blanks at its ends.  `object` has the id, and is NULL for a query. */
bool wk_check_id(struct wk_check *c, const char *name, enum wk_trait trait, wkim_slice id,
                 const json_t *object);
/* Calls `then` once each of the noted ids has been found to exist, and otherwise answers. */
void wk_check_find_ids(const struct wk_check *c, void (*then)(struct wk_req *r));

#endif
