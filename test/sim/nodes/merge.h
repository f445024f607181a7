/* With --merge 2, a run ends with replicas that lose rows and are merged under faults. */
#ifndef NODES_MERGE_H
#define NODES_MERGE_H
#include "world.h"

#define MERGE_ON 2
#define MERGE_FAULTS_MS 15000 /* lossy replicas may abstain from elections for 10 s */

void merge_play(struct world *w); /* when all is healed and at rest */
#endif
