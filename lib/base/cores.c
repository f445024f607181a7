#include "base/cores.h"

#define HTTP_THREAD_HOST_BYTES (2ULL << 30) /* each thread has a memory budget of its own */
/* Each shard has an equal part of the clients' memory and a heap of its own.  With less memory for
 * each, a burst closes clients that do read, or exhausts the memory. */
#define SHARD_HOST_BYTES (128ULL << 20)
/* Concurrent inserts cost more CPU time, and one writer keeps up with fewer cores than this. */
#define PARALLEL_STORE_CORES 8
#define READER_HOST_BYTES (512ULL << 20)

static uint32_t cores_clamp(uint64_t n, uint32_t least, uint32_t most)
{
    return n < least ? least : n > most ? most : (uint32_t)n;
}

struct wk_thread_counts wk_thread_counts(struct wk_host host)
{
    const uint64_t cores = host.cpus;

    return (struct wk_thread_counts){
        .shards = cores_clamp(cores - 1, 1, cores_clamp(host.memory / SHARD_HOST_BYTES, 1, 256)),
        .streams = cores_clamp((cores + 1) / 2, 1, 16),
        .http = cores_clamp(cores / 2, 1, cores_clamp(host.memory / HTTP_THREAD_HOST_BYTES, 1, 4)),
        .store_writers = cores < PARALLEL_STORE_CORES ? 1 : cores_clamp(cores - 1, 1, 16),
        .compactions = cores_clamp(cores / 4, 2, 4),
        /* One of them is left to quick reads.  Each may hold a page of history, so memory counts.
         */
        .readers =
            cores_clamp(cores / 2 + 1, 2, cores_clamp(host.memory / READER_HOST_BYTES, 2, 16)),
    };
}
