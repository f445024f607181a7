/* What is left of a group that may have lost its majority for good (R19).
 *
 * Raft alone cannot continue such a group.  An operator's recovery compares the surviving replicas,
 * and gives the best one a committed configuration in which it is the only voter.  That entry
 * begins a new era: the high half of its term counts the recoveries. */
#ifndef WK_RAFT_SURVIVOR_H
#define WK_RAFT_SURVIVOR_H
#include "base/cursor.h"
#include "raft/raft.h"

/* Of a term, and likewise of a version of the cluster metadata. */
#define WK_ERA_SHIFT 32
static inline uint64_t wk_era(uint64_t number)
{
    return number >> WK_ERA_SHIFT;
}
/* A term that is at least as late as both, also for code that keeps only its low half. */
uint64_t wk_raft_term_covering(uint64_t a, uint64_t b);
/* The first term of a recovery, in that era or a later one.  `known` covers the survivors'
 * terms. */
uint64_t wk_raft_term_of_recovery(uint64_t known, uint64_t era);

/* Nodes tell each other these numbers. */
enum wk_survivor_state {
    WK_SURVIVOR_RUNS,
    WK_SURVIVOR_COPIES,  /* it votes, but its rows are between two states; see last_index */
    WK_SURVIVOR_STOPPED, /* its core does not run now */
    WK_SURVIVOR_UNFIT,   /* its log is damaged, so it will not vote again */
    WK_SURVIVOR_BUSY,    /* it is about to change: ask again */
    WK_SURVIVOR_STATES
};

struct wk_raft_survivor {
    uint64_t member;
    uint8_t state; /* enum wk_survivor_state */
    bool leads, lossy;
    uint64_t term;
    uint64_t last_index, last_term; /* of its durable log, or of the snapshot that it copies */
    uint64_t commit, left_at;
    struct wk_raft_conf committed, newest; /* the members at `commit`, and at the end of the log */
};
/* Gives it the position of the snapshot that the core is installing. */
void wk_raft_survivor_copies(struct wk_raft_survivor *s, const struct wk_raft *r);
void wk_raft_survivor_encode(struct wk_buf *out, const struct wk_raft_survivor *s);
void wk_raft_survivor_decode(struct wk_raft_survivor *out, struct wk_cursor *in); /* sets in->bad */

/* The replica that has everything which any of them may have acknowledged.  One that copies counts
 * only if no other has an entry.  NULL if n is 0. */
const struct wk_raft_survivor *wk_raft_survivor_best(const struct wk_raft_survivor *all, size_t n);
/* Whether they can elect a leader and commit without any other member. */
bool wk_raft_survivors_suffice(const struct wk_raft_survivor *all, size_t n);
#endif
