#include "quota/shares.h"

/* The default sizes of the caches assume this much memory. */
#define USUAL_MIB 1024
#define USUAL_BYTES ((uint64_t)USUAL_MIB << 20)

/* A burst also fills buffers that nobody counts, and a small node has little room for them beside
 * its caches. So clients get less of the first GiB than of the rest. */
static uint64_t shares_for_clients(uint64_t limit)
{
    if (limit <= USUAL_BYTES)
        return limit / 8;
    return USUAL_BYTES / 8 + (limit - USUAL_BYTES) / 4;
}

/* The part for input is small, because the log, replication and the store each copy a message. */
struct wk_shares wk_shares_of(uint64_t limit)
{
    return (struct wk_shares){ .clients = shares_for_clients(limit),
                               .input = limit / 32,
                               .http = limit / 12 };
}

uint64_t wk_share_of_cache(uint64_t limit, uint64_t bytes)
{
    const uint64_t mib = limit >> 20;

    return mib >= USUAL_MIB ? bytes : bytes / USUAL_MIB * mib;
}
