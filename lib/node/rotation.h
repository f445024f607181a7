/* managerToken and webhook.secret, each with the previous value that counts while it changes.
 * Any thread. */
#ifndef WK_NODE_ROTATION_H
#define WK_NODE_ROTATION_H

#include "node/node.h"

void wk_rotation_init(struct wkim_node *n);
void wk_rotation_fini(struct wkim_node *n);
bool wk_rotation_includes(const char *key);
/* Takes one key from cfg, and leaves the other of its pair. */
int wk_rotation_set_key(struct wkim_node *n, const wkim_config *cfg, const char *key);
/* Takes all keys from cfg, those of a pair at the same instant. */
int wk_rotation_set_all(struct wkim_node *n, const wkim_config *cfg);

#endif
