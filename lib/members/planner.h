/* What the parts of the planner share: a copy of all places, in which nodes are named by their
 * position in the document. */
#ifndef WK_MEMBERS_PLANNER_H
#define WK_MEMBERS_PLANNER_H
#include "members/internal.h"
#include "members/plan.h"

#define WK_PLANNER_NONE 0xffffu

struct wk_planner_node {
    bool takes;   /* may get replicas now */
    bool holds;   /* may have replicas */
    bool goes;    /* leaves or is gone */
    bool awaited; /* gets replicas of new slots, as the last */
    bool joins;   /* will hold replicas soon: no slot shrinks meanwhile */
    bool lost;
    uint16_t zone;   /* the first node in it; a node without a zone is alone in one */
    uint32_t weight; /* at least 1 */
    uint32_t copies; /* places that name it */
    uint32_t leads;
    uint32_t arriving;
};

struct wk_planner_slot {
    uint16_t wanted[WK_MEMBERS_REPLICAS_MAX];
    uint8_t n;
    uint16_t leader;
    bool fresh;  /* does not exist yet: anything may change */
    bool fixed;  /* its nodes do not change now */
    bool placed; /* nor for balance */
    bool led;    /* nor its leader, unless it has to */
    bool open;   /* whoever leads becomes the first of `wanted`: all can vote */
    bool crowded; /* it could be spread better over the zones */
};

struct wk_planner {
    const struct wk_members *m;
    uint32_t n_nodes, n_slots;
    uint32_t members; /* nodes that hold replicas, or will */
    bool zones;       /* some nodes share one */
    struct wk_planner_node *nodes;
    struct wk_planner_slot *slots;
    struct wk_planner_slot control;
};

/* Whether one thing less here and one more there brings loads closer to the weights; 0: neither. */
static inline int wk_planner_gain(uint32_t from, uint32_t from_weight, uint32_t to,
                                  uint32_t to_weight)
{
    const uint64_t less = (2 * (uint64_t)from - 1) * to_weight;
    const uint64_t more = (2 * (uint64_t)to + 1) * from_weight;

    return less > more ? 1 : less < more ? -1 : 0;
}

void wk_planner_repair(
    struct wk_planner *p); /* replace.c: who goes, who is missing, who is too many */
void wk_planner_balance(struct wk_planner *p); /* balance.c */
int wk_planner_lead(struct wk_planner *p);     /* lead.c; WKIM_OK or WKIM_ENOMEM */
bool wk_planner_has(const struct wk_planner_slot *s, uint16_t node);
/* Replicas of the slot in the node's zone, besides `except`. */
uint32_t wk_planner_near(const struct wk_planner *p, const struct wk_planner_slot *s, uint16_t node,
                         uint16_t except);
#endif
