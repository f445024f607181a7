/* Several whole nodes in one process: each is a struct cl with a store, a log and shards of its
 * own, and a network in memory lies between them.  The test cuts links, holds and delays frames and
 * ends nodes.
 *
 * The clock is the test's and stands still while anybody has something to do: a slow machine causes
 * no elections.  Every function ends the process with a message when it cannot do its part. */
#ifndef TEST_NODES_H
#define TEST_NODES_H
#include "base/clock.h"
#include "cluster.h"

#define NODES_MAX 5

struct nodes_frame;
struct nodes_end {
    struct nodes *all;
    unsigned node;
    struct wk_transport transport;
};
struct nodes_link {
    bool down;
    bool held;       /* its frames wait, in this direction only */
    uint32_t number; /* as both ends were told; 0: there is none */
    /* Frames on their way, by class: those of a class keep their order, others overtake them. */
    struct nodes_frame *first[WK_LINK_CLASSES], **last[WK_LINK_CLASSES];
};
struct nodes {
    struct cl node[NODES_MAX]; /* node[i] has the id i + 1 */
    bool up[NODES_MAX];
    bool held[NODES_MAX];      /* its frames, in and out, wait; nobody is told */
    bool mute[NODES_MAX];      /* its frames of class RAFT, in and out, are lost */
    unsigned slow[NODES_MAX];  /* its clock takes so many steps for one; 0: it is right */
    unsigned late_ms[NODES_MAX]; /* so much more is taken by its frames of class CALL */
    unsigned n;
    unsigned delay_ms;         /* the most that a frame takes; 0 */
    unsigned loss;             /* one of so many frames of class RAFT is lost; 0: none */
    bool relays;               /* a third node may relay for a link that is cut; false */
    uint64_t now_ms, steps;
    uint32_t links;            /* made so far */
    uint64_t sent[WK_LINK_CLASSES]; /* bytes, over all links */
    struct wk_rng rng;
    bool (*meet)(unsigned a, unsigned b); /* whether a wants a link to b; NULL: it does */
    struct nodes_end end[NODES_MAX];
    struct nodes_link link[NODES_MAX][NODES_MAX]; /* from, to */
};

/* All of them are founders.  opt as for cl_new; at return every slot serves on some node. */
void nodes_new(struct nodes *n, unsigned count, const struct cl_options *opt, uint64_t seed);
/* The same without starting any of them. */
void nodes_prepare(struct nodes *n, unsigned count, const struct cl_options *opt, uint64_t seed);
void nodes_free(struct nodes *n);

/* The process dies; wipe: with all rows that were not flushed.  Links to it go down. */
void nodes_kill(struct nodes *n, unsigned node, bool wipe);
/* Of a node that is down: entries of some slots are gone, with others behind them. */
void nodes_damage_log(struct nodes *n, unsigned node);
void nodes_start(struct nodes *n, unsigned node);
/* Frames on their way are lost and both ends hear of it; join: both hear that it is there. */
void nodes_cut(struct nodes *n, unsigned a, unsigned b);
void nodes_join(struct nodes *n, unsigned a, unsigned b);
/* Like a cable that is out: neither side is told, and what was sent arrives when it is in again. */
void nodes_hold(struct nodes *n, unsigned node, bool hold);

/* One round of some shard, or a frame arrives.  Time stands still. */
void nodes_step(struct nodes *n);
void nodes_deliver(struct nodes *n); /* all frames that are due arrive; no shard runs */
void nodes_rest(struct nodes *n); /* until nobody has anything to do at this moment */
void nodes_pass(struct nodes *n, unsigned ms);
/* Time passes until cond holds; gives up after a minute of it. */
void nodes_until(struct nodes *n, bool (*cond)(struct nodes *n, void *arg), void *arg);
/* Every node that is up has applied all that is committed, and as much as the others. */
void nodes_even(struct nodes *n);

int nodes_leader(struct nodes *n, uint32_t slot); /* the node that serves it; -1: none */
int nodes_wait_leader(struct nodes *n, uint32_t slot); /* until there is one */
void nodes_hand_over(struct nodes *n, int leader, uint32_t slot); /* to any other voter */
/* Asks a node.  Waits. */
struct cl_answer nodes_do(struct nodes *n, unsigned node, uint16_t op, uint32_t slot,
                          struct wk_buf *in_take);
#endif
