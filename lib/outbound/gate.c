#include "outbound/gate.h"

#include <stdatomic.h>

/* Less than half of the HTTP connections to one host, which two targets may share. */
#define ACTIVE_MAX 48

void wk_out_gate_put(struct wk_out_gate *g, struct wk_out_job *job)
{
    job->next = NULL;
    *(g->first ? &g->last->next : &g->first) = job;
    g->last = job;
}

struct wk_out_job *wk_out_gate_next(struct wk_out_gate *g)
{
    struct wk_out_job *job = g->first;

    if (!job || atomic_load(&g->active) == ACTIVE_MAX)
        return NULL;
    g->first = job->next;
    atomic_fetch_add(&g->active, 1);
    return job;
}

bool wk_out_gate_leave(struct wk_out_gate *g)
{
    return atomic_fetch_sub(&g->active, 1) == ACTIVE_MAX;
}
