/* Base64 with the standard alphabet and padding. */
#ifndef WK_BASE_BASE64_H
#define WK_BASE_BASE64_H
#include "base/slice.h"

#define WK_BASE64_LEN(n) (((n) + 2) / 3 * 4)

/* `out` has WK_BASE64_LEN(n) bytes. */
void wk_base64_encode(char *out, const void *in, size_t n);
/* Strict: padding required, no white space (unused bits of the last digit are ignored).
 * Bytes written to out (at most n/4*3, also touched on failure) or WKIM_EPROTO. */
wkim_ssize wk_base64_decode(void *out, const void *in, size_t n);
/* The same, but it skips CR and LF as Go does, and fails with -1 - (offset of the bad byte). */
wkim_ssize wk_base64_decode_lines(uint8_t *out, wkim_slice text);

/* The portable code, which tests compare with the vectorized code. */
void wk_base64_encode_scalar(char *out, const uint8_t *in, size_t n);
wkim_ssize wk_base64_decode_scalar(uint8_t *out, const uint8_t *in, size_t n);
#endif
