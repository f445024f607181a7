/* One lasting fault, drawn from the product of resource, manner and place. */
#ifndef NODES_DEFECT_H
#define NODES_DEFECT_H
#include "cluster/vitals.h"
#include "world.h"

#define DEFECT_LINK WK_RESOURCES /* beside those of enum wk_resource */

/* LOSSY: work waits for retries at random.  Only links fail BY_SIZE. */
enum manner { HUNG, SLOW, LOSSY, FLAPPING, BY_SIZE, MANNERS };

struct defect {
    struct world *world; /* NULL: there is none */
    struct wk_rng rng;
    enum wk_resource resource;
    enum manner manner;
    unsigned node, shard; /* from 0 */
    unsigned peers;       /* bits: the other ends of the links */
    bool all_links;
    bool resets; /* a link's ends hear of its failure */
    bool acts;   /* at this moment */
    struct wk_timer turn;
};

void defect_begin(struct defect *d, struct world *w);
/* Draws one fault and puts it on every node, or on every link.  all[i] is the part of node i, and
 * each needs defect_end.  In half of the runs, the parts come and go at the same moments. */
void defect_begin_shared(struct defect all[NODES_MAX], struct world *w);
void defect_end(struct defect *d);
#endif
