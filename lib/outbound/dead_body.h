/* The body of a dead letter, with its messages as they are now. */
#ifndef WK_OUTBOUND_DEAD_BODY_H
#define WK_OUTBOUND_DEAD_BODY_H

#include "outbound/dead.h"

/* As wk_dead_get, but it blocks until the slots' leaders have answered (WKIM_ENOLEADER if one does
 * not).  letter->items is 0 if nothing is left to send.  *body is NULL after an error. */
int wk_dead_get_current(struct wk_dead *d, wkim_node *node, uint64_t id,
                        struct wk_dead_item *letter, char **body);

#endif
