/* Compares the settings that must be equal on all nodes.  Any thread.  Without a cluster, or before
 * the start, nothing differs. */
#ifndef WK_NODE_SETTINGS_COMPARE_H
#define WK_NODE_SETTINGS_COMPARE_H
#include <wkim/node.h>
#include "base/buf.h"

struct wk_members;

/* Call these two while the shard threads do not run. */
int wk_compare_start(wkim_node *n);
void wk_compare_free(wkim_node *n);

/* From now on, the node applies the value that cfg has for key i. */
void wk_compare_note(wkim_node *n, const wkim_config *cfg, int i);
/* Grows whenever the node's own digests change. */
uint64_t wk_compare_version(const wkim_node *n);
/* Appends the node's own digests, and takes those of a peer. */
void wk_compare_put(const wkim_node *n, struct wk_buf *out);
void wk_compare_take(wkim_node *n, uint16_t peer, wkim_slice digests);

struct wk_difference {
    const char *key;
    const char *compat_switch; /* which one, if the key is compat */
    uint16_t node, other_node;
    bool is_set, other_is_set; /* to anything but 0, false or nothing */
    bool pauses_webhooks;
};
typedef void wk_difference_fn(void *user, const struct wk_difference *d);
/* Calls `each` for every key, and the nodes that differ in it from the most others. */
void wk_compare_differences(const wkim_node *n, const struct wk_members *m, wk_difference_fn each,
                            void *user);

/* Decides what the webhooks do about the differences.  `wanted` has a bit for each event that some
 * member with data wants.  @shard 0 */
void wk_compare_update_webhooks(wkim_node *n, const struct wk_members *m, uint32_t wanted,
                                uint64_t now_ms);
/* Whether this node posts nothing, because another one has a different address. */
bool wk_compare_webhooks_are_paused(const wkim_node *n);
#endif
