/* Blocking JSON requests to a registry, beside one watch: a response with one event per line. */
#ifndef WK_REGISTRY_REST_H
#define WK_REGISTRY_REST_H

#include "base/buf.h"
#include "registry/driver.h"

struct wk_rest {
    struct wk_curl_loop *loop;
    const char *url;
    const char *ca_file, *cert_file, *key_file; /* NULL or empty: not used */
    char *authorization;                        /* owned header line, or NULL */
    bool closing; /* requests run although the thread is stopping, with a short timeout */
    long status;  /* of the last response; 0: there was none */
    struct wk_curl call, watch;
};

/* Sets the Authorization header to scheme + token, or removes it if token is NULL. */
int wk_rest_authorize(struct wk_rest *r, const char *scheme, const char *token);
/* POST, or GET if body is NULL.  The caller owns *out, which is NULL after an error. */
int wk_rest_call(struct wk_rest *r, const char *path, const json_t *body, json_t **out);
/* Opens the watch unless it is still open, and waits until the server has accepted it. */
int wk_rest_watch(struct wk_rest *r, const char *path, const json_t *body);
/* Waits for events, at most `ms`.  Closes the watch if `is_last` is true for one of them. */
void wk_rest_wait(struct wk_rest *r, uint64_t ms, bool (*is_last)(const json_t *event));
/* Closes the watch and forgets the authorization. */
void wk_rest_reset(struct wk_rest *r);

#endif
