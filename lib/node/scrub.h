/* Scrubbing: removes from this node's log and table files everything that had been deleted in the
 * cluster when it started.  One thread at a time calls these functions. */
#ifndef WK_NODE_SCRUB_H
#define WK_NODE_SCRUB_H
#include <wkim/node.h>

struct wk_scrub;

struct wk_scrub_status {
    uint64_t started_ms, finished_ms; /* finished_ms 0: it is running */
    const char *error;                /* borrowed; NULL: none */
};

/* Scrubs the caller's own files.  Runs last, on the scrub's thread. */
typedef int (*wk_scrub_fn)(void *user, wkim_error *err);

/* NULL: no memory. */
struct wk_scrub *wk_scrub_start(wkim_node *n, wk_scrub_fn last_step, void *user);
struct wk_scrub_status wk_scrub_status(const struct wk_scrub *s); /* zeros for NULL */
void wk_scrub_free(struct wk_scrub *s); /* cancels it; before the node stops; NULL is allowed */
#endif
