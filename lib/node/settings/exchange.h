/* The exchange of settings between the members of a cluster.  Except for the tokens, all of it runs
 * on shard 0, or while the shard threads do not run. */
#ifndef WK_NODE_SETTINGS_EXCHANGE_H
#define WK_NODE_SETTINGS_EXCHANGE_H
#include <wkim/node.h>
#include "node/settings/shared.h"

struct wk_exchange;
struct wk_members;

/* A running member is heard within this time, which is longer than any pause between two dials. */
#define WK_EXCHANGE_CONTACT_MS 6000
#define WK_EXCHANGE_TICK_MS 1000

/* Runs at each tick, before the members are asked. */
typedef void wk_exchange_tick_fn(void *user, const struct wk_members *m, uint64_t now_ms);
/* `own` has this node's values.  Free *out also after a failure, which is WKIM_ENOMEM. */
int wk_exchange_start(struct wk_exchange **out, wkim_node *n, const uint64_t own[WK_SHARED_KEYS],
                      wk_exchange_tick_fn tick, void *user);
void wk_exchange_free(struct wk_exchange *x);

/* Changes one of this node's values.  The members hear of it at the next tick. */
void wk_exchange_set(struct wk_exchange *x, enum wk_shared key, uint64_t value);

/* Calls `each` for this node, and for every member that stores data and whose values are known.
 * Returns a member whose values are unknown or may be outdated, or 0 if there is none.  That is
 * this node while it is no member.  `each` must not call the exchange. */
typedef void wk_exchange_values_fn(void *user, uint16_t node,
                                   const uint64_t values[WK_SHARED_KEYS]);
uint16_t wk_exchange_collect(struct wk_exchange *x, const struct wk_members *m, uint64_t now_ms,
                             wk_exchange_values_fn each, void *user);

/* The generated managerTokens of the members (service/token.c).  Any thread. */

/* Whether a current member has this token. */
bool wk_exchange_has_token(struct wk_exchange *x, wkim_slice token);
void wk_exchange_set_token(struct wk_exchange *x, const struct wk_token *token);
/* Whether every member that is linked has told its values. */
bool wk_exchange_has_heard_all(struct wk_exchange *x);
/* Makes *token this node's for good.  If it `is_new`, and the node has never known another
 * member's, the cluster's token takes its place.  Returns whether *token has changed. */
bool wk_exchange_settle_token(struct wk_exchange *x, bool is_new, struct wk_token *token);
#endif
