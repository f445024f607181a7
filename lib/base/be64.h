/* Numbers in keys and fixed headers. */
#ifndef WK_BASE_BE64_H
#define WK_BASE_BE64_H
#include "base/slice.h"

/* Stores v in big-endian order, and returns those bytes. */
static inline wkim_slice wk_put_be64(uint8_t *out, uint64_t v)
{
    for (int i = 0; i < 8; i++)
        out[i] = (uint8_t)(v >> (56 - 8 * i));
    return wk_slice(out, 8);
}
#endif
