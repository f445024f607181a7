/* What the node that runs a recovery (recovery.c) asks of each survivor (survivor.c).
 *
 * A request of WK_CONTROL_RECOVER is u8 step, u64 ballot, and what the step names.  None of this is
 * stored. */
#ifndef WK_CONTROL_SURVIVOR_H
#define WK_CONTROL_SURVIVOR_H
#include "control/internal.h"

enum wk_recovery_step {
    /* u64 version of the asker's metadata.  The answer: uuid, u64 version, the set of nodes that it
     * sees, str metadata if it knows a newer one, and then from each shard u64 term, u32 count, and
     * as many of u32 slot, wk_raft_survivor.  A dry run has ballot 0. */
    WK_STEP_SURVEY = 1,
    WK_STEP_CLAIM = 2, /* the same; and from now on, steps of other ballots get WKIM_ECONFLICT */
    WK_STEP_ADOPT = 3, /* the metadata of the new era */
    WK_STEP_FORCE = 4, /* u64 term, then for each slot u32 slot, u8 wk_recovery_rows, str members */
    WK_STEP_CONTROL = 5 /* nothing: the node begins the controller's group anew */
};

enum wk_call_result wk_survivor_handle(struct wk_control *k, struct wk_call *c); /* @home */
/* A recovery is about to replace the metadata, so the controller must not change it.  @home */
bool wk_survivor_is_claimed(const struct wk_control *k);
/* The leader of a slot gives it the content epoch of the last recovery.  True: it has not got it
 * yet.  @shard */
bool wk_survivor_mark(struct wk_control_shard *p, struct wk_slot *s);

/* recovery.c.  @home */
void wk_recovery_beat(struct wk_control *k);
void wk_recovery_stop(struct wk_control *k);
#endif
