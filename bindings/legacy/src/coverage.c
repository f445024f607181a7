/* The coverage of a conversation list is now a time and used to be a token.  Programs may have
 * stored tokens, so the format is the old one: base64 of a kind byte, the CRC-32C of the uid, the
 * time (both big-endian) and ten zero bytes. */
#include "adapter.h"
#include <endian.h>
#include <openssl/evp.h>
#include <string.h>

enum { TOKEN_KIND = 2, CHECKSUM_OFFSET = 1, TIME_OFFSET = 5, TOKEN_BYTES = 23 };

uint32_t wkim_legacy_uid_checksum(wkim_slice uid)
{
    uint32_t crc = UINT32_MAX;

    for (size_t i = 0; i < uid.n; i++) {
        crc ^= uid.p[i];
        for (int bit = 0; bit < 8; bit++)
            crc = (crc >> 1) ^ (crc & 1 ? 0x82f63b78u : 0);
    }
    return ~crc;
}

void wkim_legacy_coverage_encode(char out[COVERAGE_TOKEN_LENGTH + 1], uint32_t uid_checksum,
                                 uint64_t ms)
{
    uint8_t bytes[TOKEN_BYTES] = { TOKEN_KIND };

    uid_checksum = htobe32(uid_checksum);
    ms = htobe64(ms);
    memcpy(bytes + CHECKSUM_OFFSET, &uid_checksum, sizeof(uid_checksum));
    memcpy(bytes + TIME_OFFSET, &ms, sizeof(ms));
    EVP_EncodeBlock((uint8_t *)out, bytes, TOKEN_BYTES);
}

bool wkim_legacy_coverage_decode(wkim_slice token, uint32_t uid_checksum, uint64_t *ms)
{
    uint8_t bytes[COVERAGE_TOKEN_LENGTH];
    char expected[COVERAGE_TOKEN_LENGTH + 1];

    if (token.n != COVERAGE_TOKEN_LENGTH ||
        EVP_DecodeBlock(bytes, token.p, COVERAGE_TOKEN_LENGTH) < TOKEN_BYTES)
        return false;
    memcpy(ms, bytes + TIME_OFFSET, sizeof(*ms));
    *ms = be64toh(*ms);
    wkim_legacy_coverage_encode(expected, uid_checksum, *ms);
    return memcmp(expected, token.p, token.n) == 0;
}
