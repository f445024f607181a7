/* The current keys of clientJwt.jwks, and when to fetch them again.  It does no I/O: shards verify
 * and report unknown keys, and one other thread fetches (service/jwks.c). */
#ifndef WK_JWT_PROVIDER_H
#define WK_JWT_PROVIDER_H

#include "im/refusal.h"
#include "jwt/keyset.h"
#include "jwt/token.h"

#define WK_JWT_PROBLEM_BYTES 300

struct wk_jwt_provider;

bool wk_jwt_is_url(const char *location);
struct wk_jwt_provider *wk_jwt_provider_new(bool from_url); /* NULL: no memory */
void wk_jwt_provider_free(struct wk_jwt_provider *p);

/* Any thread. */
int wk_jwt_provider_verify(struct wk_jwt_provider *p, const struct wk_jwt *token);
uint64_t wk_jwt_provider_generation(struct wk_jwt_provider *p); /* changes with the keys */
json_t *wk_jwt_provider_report(struct wk_jwt_provider *p, uint64_t now_ms); /* of its key set */
/* Asks for a fetch on behalf of a token that no key has verified.  Returns JWT_PENDING or
 * JWT_PROVIDER, or IM_PERMITTED if the keys are recent enough to judge it: verify it again. */
enum im_refusal wk_jwt_provider_miss(struct wk_jwt_provider *p, const struct wk_jwt *token,
                                     bool id_is_known);
bool wk_jwt_provider_problem(struct wk_jwt_provider *p, char *text, size_t cap);
void wk_jwt_provider_refresh(struct wk_jwt_provider *p, uint64_t period_ms); /* and once now */
void wk_jwt_provider_stop(struct wk_jwt_provider *p);

/* The fetching thread.  Blocks until a fetch is due; false after the stop. */
bool wk_jwt_provider_begin(struct wk_jwt_provider *p);
/* Takes the keys, which replace the current ones unless there are none.  `problem` is empty after a
 * successful fetch. */
void wk_jwt_provider_end(struct wk_jwt_provider *p, struct wk_jwt_keyset *keys,
                         const char *problem);

#endif
