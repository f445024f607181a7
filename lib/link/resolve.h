/* Resolves host names without blocking the caller. */
#ifndef WK_LINK_RESOLVE_H
#define WK_LINK_RESOLVE_H

#include "base/slice.h"
#include "peer/dial.h"

struct wk_resolver;
struct wk_shard;

int wk_resolver_new(struct wk_resolver **out);
void wk_resolver_free(struct wk_resolver *r); /* abandons the lookups in progress */

/* Finds up to WK_DIAL_ADDRESSES addresses for a space-separated list of host:port.
 *
 * Returns true if no lookup was started: `found` then holds *n addresses. Otherwise `done` is
 * called later, with n = 0 on failure. It runs on shard `s`. If s is NULL it runs on the lookup's
 * thread, must not use the resolver, and is never called after wk_resolver_free returns.
 * Its `found` is NULL if the name servers say that there is no such name. */
bool wk_resolve(struct wk_resolver *r, struct wk_shard *s, wkim_slice names,
                struct wk_peer_address *found, uint32_t *n, void *user,
                void (*done)(void *user, const struct wk_peer_address *found, uint32_t n));

#endif
