/* Reads JSON with Jansson, including what Go and JavaScript accept and Jansson refuses. */
#ifndef WK_BASE_JSON_H
#define WK_BASE_JSON_H
#include <jansson.h>

#include "base/json_write.h"

enum wk_json_mend {
    WK_JSON_UNICODE = 1,    /* invalid UTF-8 and lone surrogates become U+FFFD */
    WK_JSON_NUL_KEYS = 2,   /* so does \u0000 in a key */
    WK_JSON_HUGE = 4,       /* a number beyond int64 or double becomes an object with its digits */
    WK_JSON_HUGE_LOSSY = 8, /* such a number becomes 0.5, which no integer field accepts */
    WK_JSON_BLANKS = 16     /* white space between tokens is removed */
};
/* Returns the changes among `wanted` that the text needs.  Unless that is 0, the changed text is
 * appended to out.  Syntax errors are left for the parser. */
unsigned wk_json_mend(struct wk_buf *out, wkim_slice text, unsigned wanted);
/* The length, with quotes, of the string that begins at p; n if it does not end. */
size_t wk_json_string_length(const uint8_t *p, size_t n);

/* json_loadb for text that users or their programs wrote.  Strings may contain NUL. */
json_t *wk_json_load(wkim_slice text, size_t flags, json_error_t *error);
/* The string under that key; empty for anything else. */
static inline wkim_slice wk_json_member(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);

    return wk_slice(json_string_value(value), json_string_length(value));
}
/* The digits of a number that WK_JSON_HUGE wrapped; empty for any other value. */
wkim_slice wk_json_huge(const json_t *value);
/* Appends compact JSON, with wrapped numbers as they were written.  A NULL value sets out->oom. */
void wk_json_dump(struct wk_buf *out, const json_t *value, size_t flags);
/* The same as a string, or NULL.  Owned: wk_free.  That of json_dumps belongs to Jansson's
 * allocator, which the embedding program may have replaced. */
char *wk_json_dup(const json_t *value);
#endif
