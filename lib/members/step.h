/* The leader of a slot moves the slot's Raft configuration towards what the document wants, one
 * step at a time.  Each step is found anew from what is there: whoever leads next goes on.
 *
 * A voter is added before another one is given up, and never so that those who answer are no
 * majority any more.  An even number of voters lasts only as long as the step after it can follow
 * at once: one more voter would stop the slot as one more that fails, and help nobody.  One
 * voter becomes three without ever being two (R17 in raft/README). */
#ifndef WK_MEMBERS_STEP_H
#define WK_MEMBERS_STEP_H
#include "members/note.h"
#include "raft/raft.h"

#define WK_STEP_BEHIND_MAX 256u /* entries that a replica may lack to count as caught up */

enum wk_step_kind {
    WK_STEP_NONE,     /* all is as wanted, or this node does not lead */
    WK_STEP_CONF,     /* propose `conf` (WK_RAFT_PROPOSE_CONF) */
    WK_STEP_TRANSFER, /* hand the leadership to `member` (WK_RAFT_TRANSFER) */
    WK_STEP_WAIT      /* ask again on the next tick */
};
struct wk_step {
    uint8_t kind;
    bool busy;         /* the configuration is not as wanted yet: struct wk_plan_slot */
    uint16_t arriving; /* node that is getting a replica; 0: none */
    uint8_t percent;   /* of it that is there */
    uint64_t member;
    struct wk_raft_conf conf;
    struct wk_note note; /* why, for people; of slot `slot`; not set with NONE */
};

/* wanted: wk_members_conf; leader: Raft member that should lead, 0: anybody. */
void wk_members_step(const struct wk_raft_status *now, const struct wk_raft_conf *wanted,
                     uint64_t leader, uint32_t slot, struct wk_step *out);
#endif
