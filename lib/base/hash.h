/* Checksums and hashes. */
#ifndef WK_BASE_HASH_H
#define WK_BASE_HASH_H
#include "base/slice.h"

uint32_t wk_crc32_ieee(wkim_slice s);                             /* slot of a key, person ids */
uint32_t wk_crc32c(uint32_t crc, const void *p, size_t n);        /* start with 0; wal records */
uint32_t wk_crc32c_table(uint32_t crc, const void *p, size_t n); /* same, by table on any CPU */
uint64_t wk_fnv1a64(wkim_slice s);                                /* temp command channel ids */
/* Fast, and stable across versions.  Who knows the seed can make bytes with any hash: where they
 * come from outside, the seed is random, or a match is only a candidate. */
uint64_t wk_hash64(const void *p, size_t n, uint64_t seed);
#endif
