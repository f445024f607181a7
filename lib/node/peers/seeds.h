/* The check of cluster.seed that needs no running node. */
#ifndef WK_NODE_PEERS_SEEDS_H
#define WK_NODE_PEERS_SEEDS_H

#include <wkim/config.h>

/* WKIM_OK, or WKIM_ECONFIG with the cause in wkim_last_error. */
int wk_seeds_check(const wkim_config *cfg);

#endif
