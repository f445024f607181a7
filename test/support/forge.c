#include "forge.h"
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>
#include "base/error.h"

static size_t base64url(char *out, wkim_slice bytes)
{
    size_t n = (size_t)EVP_EncodeBlock((uint8_t *)out, bytes.p, (int)bytes.n);

    while (n && out[n - 1] == '=')
        n--;
    for (size_t i = 0; i < n; i++)
        out[i] = (char)(out[i] == '+' ? '-' : out[i] == '/' ? '_' : out[i]);
    out[n] = 0;
    return n;
}

char *forge_jwt(char *out, wkim_slice header, wkim_slice claims, const char *secret)
{
    uint8_t mac[32];
    size_t n = base64url(out, header);

    out[n++] = '.';
    n += base64url(out + n, claims);
    WK_ASSERT(HMAC(EVP_sha256(), secret, (int)strlen(secret), (uint8_t *)out, n, mac, NULL));
    out[n++] = '.';
    base64url(out + n, (wkim_slice){ mac, sizeof(mac) });
    return out;
}
