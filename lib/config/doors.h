/* The ways past a node's checks of who is calling.  Each is closed until its own key opens it. */
#ifndef WK_CONFIG_DOORS_H
#define WK_CONFIG_DOORS_H
#include <stdbool.h>
#include <wkim/config.h>

struct wk_door {
    const char *key;
    const char *effect; /* a sentence without its full stop, which guests of the console may read */
    bool (*is_open)(const wkim_config *c, const char *key);
};

/* The first door behind `after` that this configuration opens, or NULL.  Begin with NULL. */
const struct wk_door *wk_door_next_open(const wkim_config *c, const struct wk_door *after);
/* Whether the HTTP API is on, and has no managerToken or a published one. */
bool wk_door_api_lacks_token(const wkim_config *c);
/* Whether this is a cluster whose nodes know each other only by their addresses. */
bool wk_door_trusts_addresses(const wkim_config *c);
/* The same, and no key asks for that.  Then a node without data does not start. */
bool wk_door_cluster_needs_token(const wkim_config *c);
#endif
