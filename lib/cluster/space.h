/* The free space of the node's disk, and what the node gives up as it shrinks (README). */
#ifndef WK_CLUSTER_SPACE_H
#define WK_CLUSTER_SPACE_H
#include <pthread.h>
#include "cluster/cluster.h"

enum wk_space_level { /* peers tell each other these numbers */
                      WK_SPACE_ENOUGH,
                      WK_SPACE_SCARCE,   /* inside the reserve: new data is refused */
                      WK_SPACE_EXHAUSTED /* the rest is for compactions: followers decline new data
                                            too */
};

struct wk_space_usage {
    uint64_t free, total, reserve; /* total 0: unknown */
    uint64_t unflushed;            /* log bytes that no flush is known to cover */
    uint64_t log_budget;           /* the log is emptied when it has grown by so much */
    uint64_t flush_budget;         /* the most unflushed bytes; not above log_budget */
    uint64_t surplus;              /* what can be taken without coming close to a refusal */
};

struct wk_space {
    pthread_mutex_t lock; /* one measurement at a time */
    _Atomic int level;
    _Atomic uint32_t drops; /* how often the level has become worse */
    _Atomic uint64_t free_bytes;
    _Atomic uint64_t flushed, measure_at; /* in bytes that the log has written */
    _Atomic uint64_t unapplied; /* log bytes that were not applied when the last flush began */
    /* Appends that were accepted and are not measured yet, and their limit; 0: none. */
    _Atomic uint64_t incoming, incoming_max;
    uint64_t measured; /* the log's bytes_written at the last measurement */
    uint64_t decay_us; /* when `incoming` next decays */
    /* Until when a peer counts as scarce or exhausted, and any peer does. */
    _Atomic uint64_t peer_ms[WK_NODES_MAX][WK_SPACE_EXHAUSTED], any_ms[WK_SPACE_EXHAUSTED];
};

/* Asks the file system and sets the level.  Not on a shard. */
struct wk_space_usage wk_space_measure(struct wk_cluster *c);
/* After a round of the log writer.  True: the maintenance should run now. */
bool wk_space_log_grew(struct wk_cluster *c);
/* Whether a follower has room for an append, in the log and in a table.  When it catches up, all
 * slots get theirs between two measurements. */
bool wk_space_takes(struct wk_cluster *c, uint64_t bytes);

/* Any thread. */
void wk_space_heard(struct wk_cluster *c, uint16_t node, uint8_t level, uint64_t until_ms);
bool wk_space_any_peer(const struct wk_cluster *c, enum wk_space_level level, uint64_t now_ms);

/* @shard */
bool wk_space_member_is(const struct wk_slot *s, uint64_t member, enum wk_space_level level);
#endif
