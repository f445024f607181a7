/* Releases with different numbers of shared keys read each other's values.
 *
 * The bytes have no count, so the digests stand at a place that never moves: 15 values as u64, the
 * digests as a string, and then the values of all later keys.  A reader takes the values that it
 * knows, and ignores the rest.  The stored entries of early releases end before the digests. */
#include "node/settings/shared.h"

#include <string.h>

#include "base/cursor.h"
#include "base/error.h"

#define BEFORE_DIGESTS 15u
static_assert(WK_SHARED_EVENTS + 1 == BEFORE_DIGESTS, "a new shared key goes at the end");

void wk_shared_put(struct wk_buf *out, const uint64_t *values, size_t n, wkim_slice digests)
{
    WK_ASSERT(n >= BEFORE_DIGESTS);
    for (size_t k = 0; k < BEFORE_DIGESTS; k++)
        wk_buf_u64(out, values[k]);
    wk_buf_str(out, digests);
    for (size_t k = BEFORE_DIGESTS; k < n; k++)
        wk_buf_u64(out, values[k]);
}

static uint64_t shared_next_or_zero(struct wk_cursor *in)
{
    return wk_cursor_left(in) ? wk_cursor_u64(in) : 0;
}

bool wk_shared_get(wkim_slice bytes, uint64_t *values, size_t n, wkim_slice *digests)
{
    struct wk_cursor in = wk_cursor(bytes);

    WK_ASSERT(n >= BEFORE_DIGESTS);
    for (size_t k = 0; k < WK_SHARED_FILES; k++)
        values[k] = wk_cursor_u64(&in);
    for (size_t k = WK_SHARED_FILES; k < BEFORE_DIGESTS; k++)
        values[k] = shared_next_or_zero(&in);
    *digests = wk_cursor_left(&in) ? wk_cursor_str(&in) : WK_LIT("");
    for (size_t k = BEFORE_DIGESTS; k < n; k++)
        values[k] = shared_next_or_zero(&in);

    /* The entries that 0.9.0 stored have only the first of the two keys of retention.on. */
    values[WK_SHARED_NOT_OFF] |= values[WK_SHARED_ON];
    return !in.bad;
}

void wk_shared_set_token(uint64_t values[WK_SHARED_KEYS], wkim_slice token)
{
    WK_ASSERT(token.n <= WK_GENERATED_CHARS);
    memset(values + WK_SHARED_TOKEN, 0, WK_GENERATED_CHARS);
    for (size_t i = 0; i < token.n; i++)
        values[WK_SHARED_TOKEN + i / 8] |= (uint64_t)token.p[i] << (i % 8 * 8);
}

struct wk_token wk_shared_token(const uint64_t values[WK_SHARED_KEYS])
{
    struct wk_token token = { 0 };

    for (size_t i = 0; i < WK_GENERATED_CHARS; i++)
        token.text[i] = (char)(values[WK_SHARED_TOKEN + i / 8] >> (i % 8 * 8));
    return token;
}

bool wk_shared_token_is(const uint64_t values[WK_SHARED_KEYS], wkim_slice token)
{
    uint64_t given[WK_SHARED_KEYS], differs = 0;

    if (!values[WK_SHARED_TOKEN] || token.n > WK_GENERATED_CHARS)
        return false;
    wk_shared_set_token(given, token);
    for (size_t k = WK_SHARED_TOKEN; k < WK_SHARED_TOKEN + WK_SHARED_TOKEN_VALUES; k++)
        differs |= given[k] ^ values[k];
    return !differs;
}
