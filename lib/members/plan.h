/* The planner: where every slot should live and who should lead it, from the document and from what
 * the leader of the controller sees.  It changes only the document (WK_MEMBERS_PLACE); the leaders
 * of the slots follow step by step (step.h).  It is asked again whenever something has changed and
 * says nothing when all is well.
 *
 *   - nodes that leave, were removed or have been silent for long are replaced where another node
 * can take over; without one, who is silent keeps its place
 *   - a slot changes one replica at a time, and a node receives few at once
 *   - the replicas of a slot, and the controller's, are spread over the zones as evenly as they can
 *   - within that limit, replicas and leaders are spread by weight: of nodes with the same weight
 *     and zone none has two more than another
 *   - with two members a slot has one voter, which stays where it is: a second one would make the
 *     slot stop with either node */
#ifndef WK_MEMBERS_PLAN_H
#define WK_MEMBERS_PLAN_H
#include "members/members.h"
#include "members/note.h"

#define WK_PLAN_ARRIVALS_MAX 2u   /* replicas that a node receives at once */
#define WK_PLAN_SILENT_MS 600000u /* then others take over for a node */

struct wk_plan_node {
    bool answers; /* heard in the last seconds */
    bool lost;    /* silent for WK_PLAN_SILENT_MS */
    bool unlinked; /* which shows a crash sooner than silence does */
    bool refuses;  /* it runs, but one side refuses the link */
    bool just_left; /* silent so briefly that a leader which needs its vote may still lead */
};
struct wk_plan_slot {
    bool leads;        /* a leader is known and has told what follows */
    bool busy;         /* its Raft configuration is not yet what the document wants */
    uint16_t arriving; /* node that is getting a replica; 0: none */
    uint8_t percent;   /* of it that is there */
};
struct wk_plan_view {
    const struct wk_plan_node *nodes; /* as in the document */
    const struct wk_plan_slot *slots;
    struct wk_plan_slot control;
    /* Groups, the controller's too, of which no leader has said that they are as the document
     * wants.  A node that the document no longer names may still vote in them. */
    uint32_t changing;
    bool planning; /* a plan is on its way into the document */
};

/* Whether a command may enter the log now: what wk_members_apply cannot see in the document.
 * Whatever gives up a copy of the data needs a majority and a whole replica of every slot: discard,
 * a JOIN that replaces a member (unless forced), LEAVE, and a lower replica count.  A slot without
 * a whole replica is passed as one that nobody leads.
 * WKIM_OK, WKIM_EDENIED with the reason, or WKIM_EBUSY: it is too early to judge a replacement. */
int wk_members_permit(const struct wk_members *m, const struct wk_plan_view *v, wkim_slice command,
                      struct wkim_error *err);

/* Appends a command when something should change.  WKIM_OK or WKIM_ENOMEM (nothing appended).  The
 * same document and view give the same command. */
int wk_members_plan(const struct wk_members *m, const struct wk_plan_view *v, struct wk_buf *out);

/* What nodes and slots wait for; slots only as far as there is room, the last note counts the rest.
 */
void wk_members_waits(const struct wk_members *m, const struct wk_plan_view *v,
                      struct wk_notes *out);
#endif
