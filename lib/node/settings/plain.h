/* What a node without a service does about the service's keys. */
#ifndef WK_NODE_SETTINGS_PLAIN_H
#define WK_NODE_SETTINGS_PLAIN_H
#include <stdbool.h>
#include <wkim/node.h>

/* Before the start: warns of keys that have no effect, and starts webhook.before_send. */
int wk_plain_start(wkim_node *n, wkim_error *err);
void wk_plain_stop(wkim_node *n); /* after the stop; may be repeated */
/* Whether a plain node applies the key. */
bool wk_plain_applies(const wkim_node *n, const char *key);

/* Defined in outbound/moderator.c, which libwkim-node lacks.  Stop it even if the start fails. */
struct wk_moderator;
int wk_moderator_start(struct wk_moderator **out, wkim_node *n, wkim_error *err);
void wk_moderator_stop(struct wk_moderator *m);
#endif
