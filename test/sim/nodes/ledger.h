/* The writes of a run with --recover 2, and which of them must outlast a recovery.
 *
 * book.h cannot judge such a run, in which acknowledged messages may be lost and numbers
 * skipped. */
#ifndef NODES_LEDGER_H
#define NODES_LEDGER_H
#include "node.h"

struct ledger;
struct ledger *ledger_new(struct world *w); /* it sends through all nodes that are up */
void ledger_free(struct ledger *l);         /* after the nodes have ended */
void ledger_pause(struct ledger *l, bool pauses);

/* Nodes are about to be lost: from now on, only the next two calls make a write binding. */
void ledger_begin_loss(struct ledger *l);
/* Every acknowledged write that this node has in its rows or its log. */
void ledger_keep_those_of(struct ledger *l, const struct node *n);
/* While this holds, so is every write that is sent and acknowledged. */
void ledger_trust(struct ledger *l, bool trusts);
/* Deletes some messages of a node that is down, and marks its replica as lossy. */
void ledger_damage(struct ledger *l, struct node *n, uint32_t slot);
/* Every replica has the binding writes under their numbers.  A slot outside `recovered`, which has
 * a bit for each, has all acknowledged ones. */
void ledger_check(struct ledger *l, uint32_t recovered);
#endif
