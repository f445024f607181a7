/* Test your application against faults: a cluster of real nodes in your thread, on virtual time,
 * disks and network.  With one version of the library, the same seed and the same calls give the
 * same run, down to message ids and timestamps; only encryption keys and measured durations differ.
 * See examples/simulate.c.
 *
 * The nodes are ordinary wkim_node objects: calls, events, hooks and sessions (wkim/session.h) work
 * as usual.  Time passes only inside wkim_sim_run, wkim_sim_next, wkim_sim_node_new,
 * wkim_node_wait_ready, wkim_node_stop and wkim_node_free.  Never block on a queue: nothing comes.
 *
 * Not simulated, and refused with WKIM_EUNSUPPORTED: sockets, import, backup, and
 * wkim_node_cluster with its changes.  The members are fixed, and each has every slot.  A
 * bucket (files.s3) is simulated: it gets no real request, and every deletion in it succeeds.
 *
 * Threads: one thread uses a simulation and all its nodes; callbacks run on it, inside those calls.
 * Only a line of the log may come from the thread of a background job, while yours waits for it.
 * Memory: all data stay in memory.  When the simulator itself has none, the process aborts.
 * Errors: WKIM_EINVAL for an argument out of range; wkim_last_error says which. */
#ifndef WKIM_SYS_SIM_H
#define WKIM_SYS_SIM_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_sim wkim_sim;

/* 1 to 5 hosts with empty disks, numbered from 1.  Owned: wkim_sim_free. */
WKIM_API int wkim_sim_new(wkim_sim **out, uint64_t seed, uint32_t hosts);
/* Also frees the nodes that are left; close their sessions first.  NULL allowed. */
WKIM_API void wkim_sim_free(wkim_sim *s);
/* As wkim_node_new, on a host whose disk has what its last node left; takes 125 ms.  Go on with
 * wkim_node_start.  The host's number is the node's id; folders and addresses in cfg are not used;
 * limits.shards is 1 unless set, at most 4.  WKIM_EBUSY: the last node is not freed yet. */
WKIM_API int wkim_sim_node_new(wkim_node **out, wkim_sim *s, uint32_t host, const wkim_config *cfg);

WKIM_API void wkim_sim_run(wkim_sim *s, uint32_t ms);
/* As wkim_queue_next, but waits in virtual time.  WKIM_OK or WKIM_EAGAIN. */
WKIM_API int wkim_sim_next(wkim_sim *s, wkim_queue *q, wkim_reply **out, uint32_t timeout_ms);
WKIM_API uint64_t wkim_sim_now_ms(const wkim_sim *s); /* since wkim_sim_new */
/* 0 .. n-1 from the seed, for the choices of your test; 0 when n is 0. */
WKIM_API uint32_t wkim_sim_random(wkim_sim *s, uint32_t n);

enum wkim_sim_fault_kind {
    /* These two stop the node at once: free it and make a new one.  Its calls under way are
     * answered by then; one that failed may or may not have taken effect. */
    WKIM_SIM_KILL = 1,
    WKIM_SIM_POWER_CUT = 2, /* what was not synced is lost, kept or torn; others notice late */
    /* These last until wkim_sim_heal. */
    WKIM_SIM_CUT = 3,       /* no link to host `value`; 0: to any */
    WKIM_SIM_MUTE = 4,      /* what it sends to host `value` does not arrive; 0: to any */
    WKIM_SIM_SLOW_DISK = 5, /* a sync takes about `value` ms */
    WKIM_SIM_FULL_DISK = 6,
    /* These happen once. */
    WKIM_SIM_PAUSE = 7,     /* the node stands still for `value` ms, as by SIGSTOP */
    /* The wall clock jumps by `value` ms; only this may be negative.  Nodes follow a majority's
     * clocks within 3 s, unless they go back by over 12 h; see also retention.clockStepDelay. */
    WKIM_SIM_CLOCK_STEP = 8
};
WKIM_API int wkim_sim_fault(wkim_sim *s, uint32_t host, int kind, int32_t value);
WKIM_API void wkim_sim_heal(wkim_sim *s); /* all links and disks work again */

#ifdef __cplusplus
}
#endif
#endif
