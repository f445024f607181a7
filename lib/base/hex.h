/* Bytes as hexadecimal digits. */
#ifndef WK_BASE_HEX_H
#define WK_BASE_HEX_H
#include <stddef.h>
#include <stdint.h>

/* Writes 2n characters, no NUL. */
static inline void wk_hex_lower(char *out, const uint8_t *p, size_t n)
{
    static const char hex[] = "0123456789abcdef";

    for (size_t i = 0; i < n; i++) {
        out[2 * i] = hex[p[i] >> 4];
        out[2 * i + 1] = hex[p[i] & 15];
    }
}
#endif
