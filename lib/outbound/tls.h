/* What a service's outgoing connections share: certificates and the DNS cache. Certificates are
 * parsed once, because parsing the system's CA bundle takes far longer than a request.
 *
 * Threads: new, reload and free by the service's thread, the others by any. */
#ifndef WK_OUTBOUND_TLS_H
#define WK_OUTBOUND_TLS_H

#include <curl/curl.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <wkim/config.h>

#include "base/logger.h"

struct wk_out_tls;

/* Borrows cfg and log. Free *out also after an error, whose text begins with the key. */
int wk_out_tls_new(struct wk_out_tls **out, const wkim_config *cfg, const struct wk_log *log);
/* Reads the files again, for new connections. After an error the previous certificates stay. */
int wk_out_tls_reload(struct wk_out_tls *tls);
void wk_out_tls_free(struct wk_out_tls *tls); /* NULL allowed */
struct wk_names *wk_out_names(const struct wk_out_tls *tls);

/* Makes a libcurl handle verify servers with the shared CAs. */
void wk_out_tls_apply(struct wk_out_tls *tls, CURL *easy);

bool wk_grpc_tls_on(const wkim_config *cfg);
/* A client session that requires a certificate for `name`, a host name or an IP address. */
SSL *wk_grpc_tls_session(struct wk_out_tls *tls, const char *name);

#endif
