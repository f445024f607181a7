/* Checks the public keys of Web Push subscriptions. */
#ifndef WK_CRYPTO_P256_H
#define WK_CRYPTO_P256_H
#include <stdbool.h>
#include <stdint.h>

#define WK_P256_POINT_BYTES 65

/* Whether this is an uncompressed point on the curve. */
bool wk_p256_is_point(const uint8_t bytes[WK_P256_POINT_BYTES]);
#endif
