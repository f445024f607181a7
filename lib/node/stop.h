/* What the start and the end of a node (node.c) share with its stop. */
#ifndef WK_NODE_STOP_H
#define WK_NODE_STOP_H
#include "node/node.h"

/* WKIM_OK once cond holds, or WKIM_ETIMEOUT.  A negative timeout_ms means no limit. */
int wk_node_wait_until(const wkim_node *n, int (*cond)(const wkim_node *n), int timeout_ms);
/* The threads have ended: runs the work that is still queued on their shards. */
void wk_node_drain_shards(wkim_node *n);
/* A forked child has none of the threads, and shares the descriptors with its parent. */
bool wk_node_is_inherited(const wkim_node *n);
#endif
