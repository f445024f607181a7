/* What a service needs to start its node on a full disk, and to interrupt a long start. */
#ifndef WK_NODE_SERVICE_START_H
#define WK_NODE_SERVICE_START_H
#include <stdbool.h>
#include <wkim/node.h>

/* If the disk is full, frees the space that the node has kept for its start. */
void wk_node_make_room(const char *data_dir);

/* Called again and again, from another thread, while the start converts the tables of an earlier
 * release.  If it returns false, the start fails with WKIM_ESTOPPED. */
struct wk_start_watch {
    bool (*goes_on)(void *user);
    void *user;
};

/* wkim_node_start; `watch` may be NULL. */
int wk_node_start_watched(wkim_node *n, const struct wk_start_watch *watch);
#endif
