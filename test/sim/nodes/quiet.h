/* Quiet groups (lib/cluster/quiet.c): what must hold for replicas that get no ticks. */
#ifndef NODES_QUIET_H
#define NODES_QUIET_H
#include "node.h"

struct quiet *quiet_new(void);
void quiet_free(struct quiet *q);
void quiet_look(struct node *n, const struct wk_shard *sh); /* after a round of the shard */
bool quiet_is_led_by(const struct node *n);                 /* it leads a quiet group */
bool quiet_is_complete(const struct world *w);              /* every replica that can be quiet is */
#endif
