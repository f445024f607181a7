/* Decides whether a resource (a disk, the shards, a path) is far slower than its peers.  Pure.
 *
 * It becomes slow after several slow samples in a row, or after stalls that keep returning.  It
 * recovers after a longer run of good samples, measured against stricter limits, and that run
 * doubles with each relapse.  The worst sample of each recent second is kept, so that a node can
 * tell its peers how the resource has been doing, and compare itself with them. */
#ifndef WK_CLUSTER_SLOW_H
#define WK_CLUSTER_SLOW_H
#include <stdbool.h>
#include <stdint.h>

#define WK_SLOW_FACTOR 5U
#define WK_SLOW_FAILED UINT32_MAX /* as a sample: the work failed */
#define WK_SLOW_RECENT_S 15U

struct wk_slow_limits {
    uint32_t slow_us, stall_us; /* the least sample of each kind */
    uint32_t proof_max;         /* the most good samples that a recovery takes */
};

struct wk_slow {
    bool is;
    bool lost;                 /* stalled_ms includes a loss */
    uint32_t own_us, peers_us; /* the sample that made it slow */
    uint32_t score;            /* samples that speak for a change */
    uint32_t stalled_ms;       /* lately; good samples wear it down */
    uint32_t peak_us;          /* of the peers, lately */
    uint32_t needed;           /* good samples until it recovers */
    uint64_t sampled_ms;
    uint64_t began_ms;                    /* when it became slow */
    uint64_t recovered_ms;                /* 0: never */
    uint32_t recent_us[WK_SLOW_RECENT_S]; /* by second, up to that of sampled_ms */
};

/* About one a second: how long the work took here, and how long it typically takes elsewhere. */
void wk_slow_sample(struct wk_slow *s, const struct wk_slow_limits *limits, uint32_t own_us,
                    uint32_t peers_us, uint64_t now_ms);
bool wk_slow_is_doubted(const struct wk_slow *s); /* it is slow, or looks so */
/* Before the sample of a lost connection.  An outage gives no samples, so a second one decides. */
void wk_slow_lose(struct wk_slow *s);
void wk_slow_excuse(struct wk_slow *s); /* the latest samples had another cause */
/* The same for all samples from since_ms on, also if they have made it slow. */
void wk_slow_withdraw(struct wk_slow *s, uint64_t since_ms);
void wk_slow_pardon_relapses(struct wk_slow *s); /* the next recovery is as short as a first one */
/* The worst sample of the last `seconds`, which are at most WK_SLOW_RECENT_S. */
uint32_t wk_slow_worst_us(const struct wk_slow *s, uint32_t seconds, uint64_t now_ms);
#endif
