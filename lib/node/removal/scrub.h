/* Scrubbing: removes from this node's log and table files everything that had been deleted in the
 * cluster when it started.  wkim_node_scrub starts it.  Any thread. */
#ifndef WK_NODE_REMOVAL_SCRUB_H
#define WK_NODE_REMOVAL_SCRUB_H
#include <stdbool.h>
#include <wkim/node.h>

struct wk_scrub;

struct wk_scrub_status {
    uint64_t started_ms, finished_ms; /* finished_ms 0: it is running */
    wkim_error error;
};

/* Scrubs the caller's own files.  Runs last, on the thread of the scrub's job. */
typedef int (*wk_scrub_fn)(void *user, wkim_error *err);

struct wk_scrubs {
    struct wk_scrub *latest; /* NULL: none */
    wk_scrub_fn last_step;   /* NULL: none */
    void *user;
    bool stopped;
};

void wk_scrub_set_last_step(wkim_node *n, wk_scrub_fn last_step, void *user);
struct wk_scrub_status wk_scrub_status(wkim_node *n); /* of the latest; zeros if there is none */
void wk_scrub_stop(wkim_node *n); /* cancels a running scrub, and refuses later ones */
#endif
