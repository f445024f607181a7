/* The node's memory budget: the default size of each part follows from the one limit of its host or
 * container. A key that is set takes the place of its part. */
#ifndef WK_QUOTA_SHARES_H
#define WK_QUOTA_SHARES_H
#include <stdint.h>

struct wk_shares {
    /* This is output that clients have not read or acknowledged (limits.clientMemory). */
    uint64_t clients;

    /* This is input that the shards have not answered. The transports may queue as much again. */
    uint64_t input;

    /* HTTP requests may take this much, and so may the responses to reads. */
    uint64_t http;
};

struct wk_shares wk_shares_of(uint64_t limit);

/* Returns `bytes`, or less in proportion if the limit is under 1 GiB. */
uint64_t wk_share_of_cache(uint64_t limit, uint64_t bytes);
#endif
