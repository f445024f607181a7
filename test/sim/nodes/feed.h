/* A consumer of the change feed, in some of the runs. */
#ifndef NODES_FEED_H
#define NODES_FEED_H
#include "node.h"

/* Limits that are small enough for cursors to expire. */
struct im_feed_options feed_options(const struct world *w);
/* Reads one page from the acknowledged cursor, checks it and acknowledges it. */
void feed_consume(struct node *n, uint32_t slot);
#endif
