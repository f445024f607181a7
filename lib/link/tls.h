/* TLS of one connection as a machine without a socket.  One thread at a time; the files are shared.
 */
#ifndef WK_LINK_TLS_H
#define WK_LINK_TLS_H
#include "link/internal.h"

/* Authority, certificate and key, all PEM; read anew when one of them changes. */
struct wk_link_tls_files;
int wk_link_tls_files_new(struct wk_link_tls_files **out, const struct wk_link_certificates *c,
                          const struct wk_log *log, struct wkim_error *err);
void wk_link_tls_files_free(struct wk_link_tls_files *f);

struct wk_link_tls;
int wk_link_tls_new(struct wk_link_tls **out, struct wk_link_tls_files *f, bool dials,
                    uint64_t now_ms); /* WKIM_OK or WKIM_ENOMEM */
void wk_link_tls_free(struct wk_link_tls *t);

/* Bytes that came; then read until *n is 0.  An error ends the connection. */
int wk_link_tls_take(struct wk_link_tls *t, wkim_slice in, struct wkim_error *err);
int wk_link_tls_read(struct wk_link_tls *t, void *out, size_t cap, size_t *n,
                     struct wkim_error *err);
/* How much of `in` was taken: 0 before both have agreed.  What it becomes is in _out. */
int wk_link_tls_write(struct wk_link_tls *t, wkim_slice in, size_t *n, struct wkim_error *err);
/* Whether the other side speaks TLS, and one of the two has rejected the handshake. */
bool wk_link_tls_is_rejected(const struct wk_link_tls *t);
/* To be sent next; borrowed until the next call.  Then tell how much was. */
wkim_slice wk_link_tls_out(struct wk_link_tls *t);
void wk_link_tls_sent(struct wk_link_tls *t, size_t n);
#endif
