/* What a node knows about the unfilled secrets that it runs with (config/secrets.h). */
#ifndef WK_NODE_SETTINGS_UNFILLED_H
#define WK_NODE_SETTINGS_UNFILLED_H
#include <wkim/node.h>

#include "config/secrets.h"

/* Takes what the node's own configuration has.  WKIM_OK or WKIM_ENOMEM. */
int wk_node_unfilled_init(wkim_node *n);
/* Before the start: logs each unfilled secret.  WKIM_ECONFIG if one of them forbids the start. */
int wk_node_unfilled_start(wkim_node *n);
/* WKIM_ECONFIG if a node must not run with what cfg has for key i. */
int wk_node_unfilled_refuse(const wkim_config *cfg, int i);
/* Call when the node has begun to use what cfg has for key i.  Logs it if it is unfilled. */
void wk_node_unfilled_update(wkim_node *n, const wkim_config *cfg, int i);
/* The state of key i.  Any thread. */
enum wk_unfilled wk_node_unfilled_state(const wkim_node *n, int i);
#endif
