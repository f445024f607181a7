/* Decides whether this node's disk is far slower than its peers'.  Pure.
 *
 * A disk becomes slow after several slow samples in a row.  It recovers after a longer run of good
 * ones, measured against stricter limits, and that run doubles with each relapse. */
#ifndef WK_CLUSTER_SLOW_H
#define WK_CLUSTER_SLOW_H
#include <stdbool.h>
#include <stdint.h>

struct wk_slow {
    bool is;
    uint32_t own_us, peers_us; /* the sample that made it slow */
    uint32_t score;            /* samples that speak for a change */
    uint32_t needed;           /* good samples until it recovers */
    uint64_t recovered_ms;     /* 0: never */
};

/* At most one a second: the mean time of this node's syncs, and the typical one of its peers. */
void wk_slow_sample(struct wk_slow *s, uint32_t own_us, uint32_t peers_us, uint64_t now_ms);
#endif
