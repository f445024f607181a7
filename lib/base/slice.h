/* Borrowed byte slices. */
#ifndef WK_BASE_SLICE_H
#define WK_BASE_SLICE_H
#include <stdbool.h>
#include <string.h>
#include <wkim/types.h>

static inline wkim_slice wk_slice(const void *p, size_t n)
{
    return (wkim_slice){ (const uint8_t *)p, n };
}
static inline wkim_slice wk_str(const char *s)
{
    return (wkim_slice){ (const uint8_t *)s, s ? strlen(s) : 0 };
}
#define WK_LIT(s) ((wkim_slice){ (const uint8_t *)(s), sizeof(s) - 1 })
static inline bool wk_slice_eq(wkim_slice a, wkim_slice b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}
/* By unsigned bytes; the shorter comes first where one begins the other. */
static inline int wk_slice_cmp(wkim_slice a, wkim_slice b)
{
    const size_t n = a.n < b.n ? a.n : b.n;
    const int order = n ? memcmp(a.p, b.p, n) : 0;

    return order ? order : (a.n > b.n) - (a.n < b.n);
}
static inline bool wk_slice_ends_with(wkim_slice a, wkim_slice tail)
{
    return a.n >= tail.n && (tail.n == 0 || memcmp(a.p + a.n - tail.n, tail.p, tail.n) == 0);
}
bool wk_slice_blank(wkim_slice a);                   /* empty or only Unicode/ASCII white space */
/* wk_slice_eq in constant time, for tokens and digests. */
bool wk_slice_eq_ct(wkim_slice a, wkim_slice b);
bool wk_slice_has_any(wkim_slice a, const char *set); /* contains one byte of set */
/* Length (1..4) of the well-formed UTF-8 sequence at p, 0 when it is not one. */
size_t wk_utf8_length(const uint8_t *p, size_t n);
bool wk_slice_is_utf8(wkim_slice s);
static inline int wk_slice_order(const void *a, const void *b) /* for qsort and bsearch */
{
    return wk_slice_cmp(*(const wkim_slice *)a, *(const wkim_slice *)b);
}
#endif
