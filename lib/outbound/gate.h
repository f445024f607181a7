/* Limits the jobs of visitors that a transport carries, so that it has room for those of users.
 *
 * Threads: one thread owns a gate.  Any thread may call wk_out_gate_leave. */
#ifndef WK_OUTBOUND_GATE_H
#define WK_OUTBOUND_GATE_H

#include <stdbool.h>

#include "outbound/job.h"

struct wk_out_gate {
    struct wk_out_job *first, *last; /* waiting */
    _Atomic unsigned active;
};

void wk_out_gate_put(struct wk_out_gate *g, struct wk_out_job *job);
/* The oldest waiting job, or NULL if there is none or no room.  Call leave when the job ends. */
struct wk_out_job *wk_out_gate_next(struct wk_out_gate *g);
/* True if the gate was full: the caller must wake its owner. */
bool wk_out_gate_leave(struct wk_out_gate *g);

#endif
