/* The credentials that this node has accepted of late, as keyed digests in a table of 1 MiB.
 *
 * An entry grants nothing.  It only tells that the token's holder is no stranger, so that work may
 * begin beside the check of the token (short_path.c).  An entry ends when its token fails or a
 * newer one takes its place, and a lost entry costs one round trip.  Any thread. */
#ifndef WK_HTTP_CLIENT_ACCEPTED_H
#define WK_HTTP_CLIENT_ACCEPTED_H
#include <stdbool.h>
#include <stdint.h>
#include <wkim/types.h>

struct wk_accepted;

int wk_accepted_new(struct wk_accepted **out);
void wk_accepted_free(struct wk_accepted *t); /* NULL is allowed */
uint64_t wk_accepted_digest(const struct wk_accepted *t, wkim_slice uid, uint8_t device_flag,
                            wkim_slice token);
bool wk_accepted_has(const struct wk_accepted *t, uint64_t digest);
void wk_accepted_add(struct wk_accepted *t, uint64_t digest);
void wk_accepted_drop(struct wk_accepted *t, uint64_t digest);
#endif
