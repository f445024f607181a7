/* Reads JSON without building a tree: Jansson's allocations would cost more than PostgreSQL's work.
 * Values are slices of the text, stored in one array in the order in which they start. */
#ifndef WKIM_MIRROR_JSON_H
#define WKIM_MIRROR_JSON_H

#include "buffer.h"

#include <stdbool.h>

struct value {
    const char *text; /* Its first character tells the type. */
    uint32_t size;
    uint32_t span; /* Array entries taken by this value and all that it contains */
};

/* Returns the outermost value, or NULL if the text is malformed. `text` must end with a NUL at
 * `size`. The result lives in `values`, whose contents it replaces, and points into `text`. */
const struct value *value_parse(struct buffer *values, const char *text, size_t size);

/* The functions below accept NULL, which stands for an absent value. */

/* The first element of an array if `previous` is NULL, otherwise the next. NULL after the last. */
const struct value *value_next(const struct value *array, const struct value *previous);
/* `name` must be one that JSON writes without escapes. */
const struct value *value_member(const struct value *object, const char *name);
bool value_equals(const struct value *string, const char *text);
/* An unsigned integer, a decimal string or a boolean. Anything else is 0. */
uint64_t value_number(const struct value *value);
/* These append the bytes of a string, or nothing for other types. False: invalid encoding. */
bool value_put_text(struct buffer *out, const struct value *string);
bool value_put_base64(struct buffer *out, const struct value *string);
/* Returns a string to free, or NULL if the value is not a valid string. */
char *value_copy(const struct value *string);

static inline bool value_starts(const struct value *value, char first)
{
    return value && *value->text == first;
}

static inline bool value_flag(const struct value *object, const char *name)
{
    return value_starts(value_member(object, name), 't');
}

#endif
