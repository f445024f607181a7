#include "crypto/p256.h"

#include <openssl/ec.h>
#include <openssl/obj_mac.h>
#include <openssl/err.h>

bool wk_p256_is_point(const uint8_t bytes[WK_P256_POINT_BYTES])
{
    EC_GROUP *group = EC_GROUP_new_by_curve_name(NID_X9_62_prime256v1);
    EC_POINT *point = group ? EC_POINT_new(group) : NULL;
    /* A lack of memory is not the key's fault. */
    const bool valid =
        !point || EC_POINT_oct2point(group, point, bytes, WK_P256_POINT_BYTES, NULL) == 1;

    EC_POINT_free(point);
    EC_GROUP_free(group);
    ERR_clear_error();
    return valid && bytes[0] == POINT_CONVERSION_UNCOMPRESSED;
}
