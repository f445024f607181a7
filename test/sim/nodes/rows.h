/* A hash of the rows of each slot, kept as the store of a node changes (wk_sim_store_events). */
#ifndef NODES_ROWS_H
#define NODES_ROWS_H
#include "node.h"

void rows_changing(void *node, struct wk_store *rows, const struct wk_op *op, wkim_slice key,
                   wkim_slice value);
void rows_written(void *node, struct wk_store *rows); /* tells replicas.h */
#endif
