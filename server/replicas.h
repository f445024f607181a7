#ifndef WK_SERVER_REPLICAS_H
#define WK_SERVER_REPLICAS_H
#include <jansson.h>
#include <wkim/config.h>

/* Exit code 0: done, 1: refused, 2: no answer. */
int wk_replicas(const wkim_config *cfg, unsigned count);
/* One line on the replica count and the failures survived, from /cluster/status. */
void wk_replicas_print(const json_t *status);
#endif
