/* The cluster's time on this node.  Every stamp and age check reads it instead of the system clock.
 *
 * It runs on the monotonic clock, so a step of the system clock has no effect until it has been
 * compared with the clocks of the other nodes:
 *   - If a majority agrees, their time counts: this node's own, if it is one of them.
 *   - Without one, the time runs on.  A node that starts takes it from a peer that has it.
 *   - If nobody has it, the node guesses and deletes nothing by age.
 * When the time itself leaps forward, as on a single node whose clock is stepped, deletion by age
 * keeps to the old time for a while.  A step far back is followed only after a while, and
 * remembered (setbacks.h).
 *
 * No I/O: clocks_probe.c brings the peers' readings.  Any thread. */
#ifndef WK_CLUSTER_CLOCKS_H
#define WK_CLUSTER_CLOCKS_H
#include "base/buf.h"
#include "base/clock.h"
#include "base/cursor.h"
#include "base/logger.h"
#include "cluster/setbacks.h"

/* What a node passes to its peers, and to its own next start. */
struct wk_clocks_state {
    uint64_t time_us; /* Unix time; 0: unknown */
    uint64_t lag_us;  /* deletion by age is so far behind ... */
    uint64_t left_us; /* ... for so long */
    bool stepped;     /* the lag comes from a step, not from the gap between two runs */
};
void wk_clocks_state_put(struct wk_buf *out, const struct wk_clocks_state *s);
/* This file in the data directory begins with the state and its CRC-32C (node/peers/clock.c). */
#define WK_CLOCKS_FILE "CLOCK"
void wk_clocks_file_begin(struct wk_buf *empty, const struct wk_clocks_state *s);
bool wk_clocks_state_take(struct wk_cursor *in, struct wk_clocks_state *out); /* false: damaged */

#define WK_CLOCKS_SAVE_MS 30000
#define WK_CLOCKS_UNSAVED_MS                                                                       \
    (2 * (uint64_t)WK_CLOCKS_SAVE_MS) /* a run can outlast its file so long */
struct wk_clocks_options {
    const struct wk_clock *system; /* borrowed; NULL: the real one */
    const struct wk_log *log;
    const _Atomic uint64_t *delay_ms; /* the longest that a leap delays deletion; borrowed */
    const _Atomic uint64_t *cluster_delay_ms; /* applies instead if it is longer; may be NULL */
    struct wk_clocks_state last;              /* of the previous run */
    struct wk_setbacks setbacks;              /* likewise */
    bool closed;                              /* that run made no timestamp after storing them */
    void (*save)(void *user);                 /* it is time for wk_clocks_store.  May be NULL */
    /* Stores these for the next run, and may block.  Calls do not overlap, and must not use the
     * clocks.  A step back is stored before anybody sees it, on the thread that makes it, because
     * after a crash nothing else would show that its timestamps are too early.  May be NULL. */
    void (*write)(void *user, const struct wk_clocks_state *state,
                  const struct wk_setbacks *setbacks, bool closed);
    void *user;
};
struct wk_clocks;
int wk_clocks_new(struct wk_clocks **out, const struct wk_clocks_options *opt);
void wk_clocks_free(struct wk_clocks *k);
const struct wk_clock *wk_clocks_clock(const struct wk_clocks *k); /* lock-free */
/* False: the time is only a guess so far. */
bool wk_clocks_is_settled(const struct wk_clocks *k);
void wk_clocks_state(struct wk_clocks *k, struct wk_clocks_state *out);
/* Passes the present state and `closed` to options.write. */
void wk_clocks_store(struct wk_clocks *k, bool closed);

/* The nodes of which a majority has to agree, with this one.  Until then nothing is settled. */
void wk_clocks_set_members(struct wk_clocks *k, uint32_t count);
/* The system clock in a hello. */
void wk_clocks_hello(struct wk_clocks *k, uint16_t node, uint64_t clock_ms);
/* Only linked members count. */
void wk_clocks_link(struct wk_clocks *k, uint16_t node, bool up);
void wk_clocks_answer(struct wk_clocks *k, struct wk_buf *out);
/* A peer's answer to the probe that left at asked_us on the monotonic clock. */
void wk_clocks_heard(struct wk_clocks *k, uint16_t node, uint64_t asked_us, wkim_slice answer);
void wk_clocks_tick(struct wk_clocks *k); /* every second, from one thread */

struct wk_clocks_status {
    int64_t offset_ms;        /* the system clock is so far ahead of the time in use */
    bool wrong;               /* by enough, and for long enough, to report it */
    uint16_t rival;           /* a node whose clock differs while nobody can tell which is right */
    uint64_t rival_ms;        /* by how much */
    uint64_t lag_ms, left_ms; /* as in wk_clocks_state; 0: too short a gap to report */
    bool stepped;
};
void wk_clocks_status(struct wk_clocks *k, struct wk_clocks_status *out);
#endif
