/* What the manifest says of a bundle and its files, for the writer and the reader alike. */
#include "bundle/bundle.h"
#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <unistd.h>

int wk_bundle_sum(int fd, struct wk_bundle_sum *out)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    uint8_t block[32768], sum[32];
    bool ok = ctx && EVP_DigestInit_ex(ctx, EVP_sha256(), NULL);

    *out = (struct wk_bundle_sum){ .bytes = 0 };
    for (ssize_t n; ok && (n = pread(fd, block, sizeof(block), (off_t)out->bytes)) != 0;) {
        ok = n > 0 ? EVP_DigestUpdate(ctx, block, (size_t)n) : errno == EINTR;
        out->bytes += n > 0 ? (uint64_t)n : 0;
    }
    ok = ok && EVP_DigestFinal_ex(ctx, sum, NULL);
    EVP_MD_CTX_free(ctx);
    for (size_t i = 0; ok && i < sizeof(sum); i++)
        snprintf(out->sha256 + 2 * i, 3, "%02x", sum[i]);
    return ok ? WKIM_OK : WKIM_EIO;
}

const char *wk_bundle_scope_name(unsigned scope)
{
    static const char *const names[] = { "full", "node", "delta", "chats" };

    return scope <= WK_BUNDLE_CHATS ? names[scope] : NULL;
}
