/* With --recover 2: a cluster loses a majority, and an operator recovers it in place. */
#ifndef NODES_RECOVERY_H
#define NODES_RECOVERY_H
#include "world.h"

#define RECOVER_ON 2

void recovery_play(struct world *w); /* in place of the usual run */
/* What a range of seeds has never met, or NULL. */
const char *recovery_missed(const struct tally *sum);
#endif
