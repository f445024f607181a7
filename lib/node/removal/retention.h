/* The settings that delete data, as they apply to the whole cluster (retention.c).  Any thread. */
#ifndef WK_NODE_REMOVAL_RETENTION_H
#define WK_NODE_REMOVAL_RETENTION_H
#include <stdbool.h>
#include <wkim/node.h>

struct im_deletion;
struct wk_exchange;
struct wk_members;

/* Runs on a shard whenever the warnings may have changed. */
typedef void (*wk_retention_updated_fn)(wkim_node *n, const struct wk_members *m);
/* Call these two while the shard threads do not run.  They do nothing without a cluster. */
int wk_retention_start(wkim_node *n, wk_retention_updated_fn updated, wkim_error *err);
void wk_retention_free(wkim_node *n);
/* The exchange of settings, which starts and ends with these two.  NULL without a cluster. */
struct wk_exchange *wk_retention_exchange(const wkim_node *n);

/* Whether the file says retention.on: true.  Only then do the node's own limits apply, and those
 * that channels got while retention was off. */
bool wk_retention_is_asked_for(const wkim_config *cfg);
/* For im_options.on_deletion: replaces this node's limits in *d by the cluster's. */
void wk_retention_apply(void *node, struct im_deletion *d);
/* The same for retention.on alone. */
bool wk_retention_is_on(const wkim_node *n);
/* The same for retention.forgetAfter alone; 0: nothing may be forgotten now. */
uint64_t wk_retention_forget_ms(const wkim_node *n);
/* The same for files.deleteAfter.  WKIM_EAGAIN, with 0: a member's settings are unknown. */
int wk_retention_file_ms(const wkim_node *n, uint64_t *ms);
/* Whether the built-in files.deleteAfter has yet to pass since an upgrade brought it. */
bool wk_retention_spares_files(const wkim_node *n);

/* Calls `warn` for each key that differs between members, and if deletion is paused. */
#define WK_RETENTION_PAUSED "retention" /* the key of the latter */
typedef void (*wk_retention_warn_fn)(void *user, const char *key, const char *text);
void wk_retention_warnings(const wkim_node *n, wk_retention_warn_fn warn, void *user);
#endif
