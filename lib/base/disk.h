/* How much of a disk storage.reserve keeps free. */
#ifndef WK_BASE_DISK_H
#define WK_BASE_DISK_H
#include <stdint.h>

/* On a disk below 5 GiB it is at most a twentieth. */
__attribute__((unused)) static inline uint64_t wk_disk_reserve(uint64_t configured, uint64_t size)
{
    return size < (UINT64_C(5) << 30) && configured > size / 20 ? size / 20 : configured;
}

/* The part of that reserve which is left to compactions. */
__attribute__((unused)) static inline uint64_t wk_disk_floor(uint64_t reserve)
{
    return reserve < (UINT64_C(256) << 20) ? reserve / 2 : UINT64_C(128) << 20;
}
#endif
