/* What goes wrong in a run.  A plan has a number of faults; each draws its kind, its moment and its
 * length from a generator of its own, and ends by itself. */
#ifndef NODES_FAULT_H
#define NODES_FAULT_H
#include "world.h"

struct fault;
struct fault *faults_new(struct world *w);
void faults_free(struct fault *f);
/* After the healing, the same kinds hit once more, within MERGE_FAULTS_MS. */
void faults_again(struct world *w);
void faults_heal(struct world *w); /* all end now, and every node starts */
#endif
