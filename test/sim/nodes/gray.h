/* Lasting faults of links, disks and threads, with --gray 2.  Within 15 s of each:
 *   served    every ready node serves every slot that has a connected majority
 *   ready     a node is ready if it reaches all others directly or through one relay, and at every
 *             moment of a fault that all nodes share
 *   verdict   every node names the fault, and nothing else
 *   tolerance no majority counts on a node that hangs
 *   leaders   a slow node leads nothing, and leaders stay put if all are slow */
#ifndef NODES_GRAY_H
#define NODES_GRAY_H
#include "world.h"

#define GRAY_ON 2

/* Before the ordinary faults, which then meet a relayed link in half of the runs. */
void gray_begin(struct world *w);
/* After them, when the cluster is whole and idle. */
void gray_play(struct world *w);
#endif
