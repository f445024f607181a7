/* With --moves 3 an operator keeps changing the replica count, and the real planner (lib/members)
 * places the slots.  The last count gives every node every slot again. */
#ifndef NODES_PLANNER_H
#define NODES_PLANNER_H
#include "members/members.h"
#include "members/step.h"
#include "world.h"

#define MOVES_PLANNED 3

struct planner *planner_new(struct world *w); /* NULL in other runs */
void planner_free(struct planner *p);
const struct wk_members_place *planner_place(const struct planner *p, uint32_t slot);
void planner_report(struct planner *p, uint32_t slot, const struct wk_step *step); /* its leader */
bool planner_is_full(const struct planner *p); /* every slot is assigned to every node */
#endif
