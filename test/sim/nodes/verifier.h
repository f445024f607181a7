/* The real verifier of a node (cluster/verify.h), on virtual time. */
#ifndef NODES_VERIFIER_H
#define NODES_VERIFIER_H
#include "node.h"

void verifier_start(struct node *n); /* before its shards run */
/* Asks it to stop and gives it a turn.  False: it still waits for a shard. */
bool verifier_stop(struct node *n);
#endif
