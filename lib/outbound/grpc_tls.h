/* TLS for connections to the gRPC receiver (webhook.grpcTls). */
#ifndef WK_OUTBOUND_GRPC_TLS_H
#define WK_OUTBOUND_GRPC_TLS_H

#include <openssl/ssl.h>
#include <wkim/config.h>
#include <wkim/error.h>

/* *out stays NULL if TLS is off. The caller frees it, also after an error. */
int wk_grpc_tls_load(SSL_CTX **out, const wkim_config *cfg, wkim_error *err);
/* A client session that requires a certificate for `name`, a host name or an IP address. */
SSL *wk_grpc_tls_session(SSL_CTX *tls, const char *name);

#endif
