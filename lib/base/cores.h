/* How a node spreads its work over the cores. */
#ifndef WK_BASE_CORES_H
#define WK_BASE_CORES_H
#include "base/host.h"

struct wk_thread_counts {
    uint32_t shards, streams, http, store_writers, compactions, readers;
};

/* The defaults for a host.  They add up to more than its cores, because a load keeps only some of
 * the roles busy. */
struct wk_thread_counts wk_thread_counts(struct wk_host host);

/* The shard that owns a slot; nodes need not agree on it.  A shard's first slot has its number.
 * Nodes get slots in turn, so with slot % shards each of three nodes would lead all its slots on
 * one of three shards.  Multiples of the golden ratio spread such strides, and ranges of slots too.
 */
static inline uint32_t wk_shard_of_slot(uint32_t slot, uint32_t shards)
{
    const uint32_t fraction = slot * 2654435769U;

    if (shards <= 2 || slot < shards)
        return slot % shards;
    return (uint32_t)((uint64_t)fraction * shards >> 32);
}

/* The next slot of the same shard. */
static inline uint32_t wk_slot_after(uint32_t slot, uint32_t shards)
{
    if (shards <= 2)
        return slot + shards;
    const uint32_t shard = wk_shard_of_slot(slot++, shards);
    while (wk_shard_of_slot(slot, shards) != shard)
        slot++;
    return slot;
}
#endif
