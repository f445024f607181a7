/* Wrong clocks.  When the seed modulo 4 is 2, one node's clock goes wrong for good, or for a part
 * of the run, and retention is on with an age that no message reaches.  The book then finds any
 * message that disappears before its true time. */
#ifndef NODES_CLOCK_H
#define NODES_CLOCK_H
#include "node.h"

struct clock_fault *clock_fault_new(struct world *w); /* after the nodes */
bool clock_goes_wrong(const struct world *w);         /* in this run */
struct im_retention clock_retention(const struct world *w);

void clock_start(struct node *n); /* before its shards */
void clock_logged(const struct node *n, const char *event, const char *fields);
/* When all is healed: the wrong node says so, and all nodes have the true time. */
void clock_check(struct world *w);
#endif
