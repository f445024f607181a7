/* Addresses as text: listeners, peers, trusted proxies. */
#ifndef WK_NET_NET_H
#define WK_NET_NET_H

#include <netinet/in.h>
#include <stddef.h>
#include <sys/socket.h>
#include <wkim/config.h>
#include <wkim/error.h>

#define WK_ADDR_TEXT 64 /* "[v6]:port" and a NUL */

/* "scheme://host:port" or "host:port" cut in two; an empty or "*" host becomes 0.0.0.0.  0 or -1.
 */
int wk_net_split(const char *text, char *host, size_t cap, unsigned *port);
/* Address to bind to.  A host name is resolved, which may block; IPv4 is preferred.  0 or -1. */
int wk_net_sockaddr(const char *text, struct sockaddr_storage *out, socklen_t *len);
/* What the host 0.0.0.0 listens on.  An empty host, "*" and "[::]" always take IPv4 and IPv6. */
enum wk_net_zeros { WK_NET_ZEROS_IPV4, WK_NET_ZEROS_BOTH };
/* A non-blocking socket for a listen address, to be bound to *at.  -1 with errno. */
int wk_net_socket(const char *text, enum wk_net_zeros zeros, struct sockaddr_storage *at,
                  socklen_t *len);
/* "ip:port" of a socket address; IPv4 mapped into IPv6 is shown as IPv4.  out has WK_ADDR_TEXT. */
void wk_net_text(const struct sockaddr *sa, char *out);
/* The IP address in the "ip:port" of a PROXY header, which has no brackets.  0 or -1. */
int wk_net_source(const char *text, struct sockaddr_storage *out);

/* The IPv4 address by which others reach this machine; 127.0.0.1 when it has no other.  cap is at
 * least INET_ADDRSTRLEN. */
void wk_net_own_ip(char *out, size_t cap);

/* Proxies that may name the address of their client: items of proxyProtocol.trusted. */
struct wk_cidr {
    unsigned char bytes[16]; /* IPv4 as mapped IPv6 */
    unsigned bits;
};
struct wk_trust {
    struct wk_cidr *items; /* owned */
    size_t n;              /* 0: everybody is trusted */
};
/* With the caller's allocator.  WKIM_OK or WKIM_ENOMEM. */
int wk_trust_init(struct wk_trust *t, const wkim_config *cfg, void *(*calloc_fn)(size_t, size_t));
void wk_trust_fini(struct wk_trust *t, void (*free_fn)(void *));
int wk_trust_sockaddr(const struct wk_trust *t, const struct sockaddr *sa); /* 1 or 0 */
/* The same for the peer of a socket; out (WK_ADDR_TEXT) gets its "ip:port". */
int wk_trust_peer(const struct wk_trust *t, int fd, char *out);
/* Whether the list names `ip`, which may be in brackets.  An empty list and a range of all
 * addresses trust everybody, but name no proxy. */
int wk_trust_names(const struct wk_trust *t, wkim_slice ip);
/* Whether `ip`, which may be in brackets, is on loopback or in a range for private networks. */
int wk_net_is_private(wkim_slice ip);
/* The client by the header lines of a request from a trusted peer: the last address of
 * X-Forwarded-For (without it: X-Real-IP) that is no trusted proxy, the first one when all are
 * trusted.  1 and the address in out (INET6_ADDRSTRLEN), or 0. */
int wk_trust_forwarded(const struct wk_trust *t, wkim_slice headers, char *out);

#define WK_FILES_RESERVED 1024 /* for everything but clients; a quarter where there are few */
int wk_net_client_files(void); /* the limit of open files without the reserved ones */

/* Why `address`, the value of `key`, cannot be listened on (an errno), and what helps. */
void wk_net_bind_error(wkim_error *err, const char *key, const char *address, int e);

#endif
