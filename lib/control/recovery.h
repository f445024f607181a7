/* Recovers a lost majority in place (recovery.c), and tells `status` whether that would work. */
#ifndef WK_CONTROL_RECOVERY_H
#define WK_CONTROL_RECOVERY_H
#include "control/control.h"
#include "members/recovery.h"

struct wk_recovery_request {
    struct wk_node_set named;
    bool lossy, dry_run;
    uint64_t epoch; /* later than every content epoch that this node knows */
    /* Comes exactly once, on a shard or in wk_control_stop.
     * plan: as wk_recovery_json; borrowed. */
    void (*done)(void *user, const struct wkim_error *result, wkim_slice plan);
    void *user;
};
/* WKIM_OK or WKIM_ENOMEM.  Any thread */
int wk_control_recover(struct wk_control *k, const struct wk_recovery_request *request);

/* What a dry run has found a few seconds ago, for the members that were missing.  It runs while
 * some group has no leader, and on an empty node that waits to replace its data. */
struct wk_recovery_outlook {
    enum wk_recovery_verdict verdict;
    struct wk_node_set named;
    uint16_t survivor; /* a node that would take the command */
    bool begun;
    struct wkim_error refusal;
};
struct wk_recovery_outlook wk_control_outlook(struct wk_control *k); /* any thread */
static inline bool wk_outlook_lacks_majority(const struct wk_recovery_outlook *o)
{
    return o->verdict == WK_RECOVERY_POSSIBLE || o->verdict == WK_RECOVERY_NEEDS_LOSSY;
}

/* The controller's check of `discard`, with what this node sees.  Any thread */
bool wk_control_may_discard(struct wk_control *k, const struct wk_members *m, uint16_t node);
/* Whether a recovery has given up the directory that makes this claim.  Any thread */
bool wk_control_gave_up(struct wk_control *k, const struct wk_members_claim *c);
/* wk_members_refuser.  A node without metadata can only go by the ids.  Any thread */
uint16_t wk_control_refuser(struct wk_control *k, uint16_t dialled,
                            const struct wk_members_claim *c, struct wkim_error *why);
#endif
