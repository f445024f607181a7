/* The barrier: it is passed when the cluster has finished all that it had been asked before. */
#ifndef WK_NODE_HEALTH_BARRIER_H
#define WK_NODE_HEALTH_BARRIER_H

#include "node/cluster.h"

/* Begin with zeros, and with room for a mark for each slot. */
struct wk_barrier {
    uint64_t *marks; /* the log indexes that this pass waits for; borrowed */
    bool has_marks;
    uint32_t passes; /* that are complete */
};

enum wk_barrier_state {
    WK_BARRIER_WAITS,    /* ask the members again after a pause */
    WK_BARRIER_ADVANCES, /* ask them again at once */
    WK_BARRIER_PASSED
};

/* barrier_report.c: the work that this node has left, as a list in the form of `waits`.  An entry
 * with an `index` stems from that entry of its slot's log.  It reads the store, so it may block.
 * Owned; NULL after a failure. */
json_t *wk_barrier_report(wkim_node *n);

/* barrier.c: judges one round of answers, all of which were asked for after the last call.
 * answers: [{node_id, status, body}], where a body is that of GET /cluster/status with the node's
 * report as `unfinished`.  Appends what is missing to `waits`.  Any thread. */
enum wk_barrier_state wk_barrier_step(struct wk_barrier *b, wkim_node *n, const struct wk_status *s,
                                      const json_t *answers, json_t *waits);

#endif
