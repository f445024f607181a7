/* Viewers of open live channels, and the back-end that sends to them and denies some. */
#ifndef NODES_LIVE_H
#define NODES_LIVE_H
#include "node.h"

#define VIEWERS_MAX 64

/* NULL if the plan has no viewers; the others then do nothing.  Free it with free(). */
struct live *live_new(struct world *w);
void live_node_starts(struct node *n);
void live_node_ends(struct node *n);
/* After the healing: checks delivery, counts and a denial, and closes all connections. */
void live_finish(struct world *w);
#endif
