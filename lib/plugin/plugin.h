/* The plugin host of a service.
 *
 * Threads: new, start, close and free by the service's thread; everything else by any thread. */
#ifndef WK_PLUGIN_PLUGIN_H
#define WK_PLUGIN_PLUGIN_H

#include <stdbool.h>
#include <wkim/node.h>

#include "base/limits.h"

struct wk_out_tls;
struct wk_plugins;

/* Before the node starts.  Borrows node and cfg.  Call wk_plugins_free also after a failure. */
int wk_plugins_new(struct wk_plugins **out, wkim_node *node, const wkim_config *cfg,
                   struct wk_out_tls *tls);
/* Once the node is ready.  WKIM_EAGAIN: installed plugins are still starting, so call it again; it
 * gives them 3 seconds in all.  An unusable socket or folder is logged and is no failure. */
int wk_plugins_start(struct wk_plugins *h, int wait_ms);
/* Before the node stops.  Ends the operations below; hooks go on.  NULL is allowed. */
void wk_plugins_close(struct wk_plugins *h);
/* After the node has stopped and before it is freed.  Ends the processes.  NULL is allowed. */
void wk_plugins_free(struct wk_plugins *h);

enum wk_plugins_op {
    WK_PLUGINS_LIST = 1,      /* in: "ai" or nothing; out: a JSON array */
    WK_PLUGINS_CONFIGURE = 2, /* in: a JSON object */
    WK_PLUGINS_UNINSTALL = 3,
    WK_PLUGINS_ROUTE = 4 /* in: HttpRequest; out: HttpResponse */
};
/* Runs an operation on a node (0: this one), following the call rules of wkim/node.h. */
int wk_plugins_call(struct wk_plugins *h, uint64_t node_id, enum wk_plugins_op op, wkim_slice no,
                    wkim_slice in, wkim_queue *q, uint64_t tag);
/* Reads a successful reply: `out` is the output, or describes the failure.  WKIM_ENOTFOUND: the
 * plugin is unknown; WKIM_ESTOPPED: it is offline; WKIM_ETIMEOUT, WKIM_EPROTO: it hangs, or fails.
 */
int wk_plugins_result(const wkim_reply *reply, wkim_slice *out);

/* Why the plugins with a Send hook make this node refuse messages. */
enum wk_filter_trouble {
    WK_FILTERS_WELL,
    WK_FILTERS_UNKNOWN, /* the records are unreadable */
    WK_FILTER_REQUIRED,
    WK_FILTER_ABSENT,
    WK_FILTER_FAILING
};
struct wk_filter_state {
    enum wk_filter_trouble trouble;
    char no[WK_PLUGIN_NO_BYTES_MAX + 1]; /* the first plugin that has it */
};
struct wk_filter_state wk_plugins_filters(struct wk_plugins *h); /* h NULL: all is well */
const char *wk_filter_trouble_text(enum wk_filter_trouble trouble);

enum wk_plugins_stat {
    WK_PLUGINS_RUNNING,
    WK_PLUGINS_RESTARTS,
    WK_PLUGINS_SEND_FAILURES,
    WK_PLUGINS_DROPPED,
    WK_PLUGINS_STATS
};
uint64_t wk_plugins_stat(const struct wk_plugins *h, enum wk_plugins_stat stat); /* h NULL: 0 */

#endif
