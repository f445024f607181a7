/* Ports on which a node serves clients: TCP, TLS, WebSocket and WebSocket over TLS.  The node
 * accepts, reads and writes on its own threads; wkim_node_stop closes the ports, and may take two
 * seconds more for the closing handshakes of WebSockets.  The keys limits.* and
 * proxyProtocol.trusted apply.  Clients leave 1024 open files (at most a quarter of the limit,
 * which the library does not raise) to the rest of the process.
 *
 * Threads: any, but not during wkim_node_start or wkim_node_free.  These calls may wait for the
 * disk and for the thread that accepts. */
#ifndef WKIM_LISTEN_H
#define WKIM_LISTEN_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Texts are copied; NULL and "" mean the same. */
typedef struct wkim_listen_options {
    size_t size;
    /* PEM files for tls:// and wss://: the chain of certificates, and its key.  NULL: those of
     * tlsConfig or wssConfig in the configuration. */
    const char *cert_file;
    const char *key_file;
    const char *name; /* of this address in errors, such as your configuration key */
    /* 1: only bind, also before wkim_node_start, to learn early that the address is in use.
     * Clients are refused until wkim_node_listen_open. */
    int32_t deferred;
    int32_t reserved;
} wkim_listen_options;

/* address: "tcp://host:port", "tls://host:port", "ws://host:port" or "wss://host:port"; TCP without
 * a scheme.  host: an IPv4 address, "[IPv6]", "localhost", or empty for all IPv4 addresses.  With
 * port 0 the system chooses.  *port gets the port; opt and port may be NULL.  Call it once for each
 * address, best when wkim_node_wait_ready has returned: clients can connect from then on.
 *
 * WKIM_EINVAL: no such address; WKIM_EIO: in use or not permitted; WKIM_ECONFIG: certificate or key
 * cannot be used; WKIM_ESTOPPED: the node does not run; WKIM_ENOMEM. */
WKIM_API int wkim_node_listen(wkim_node *n, const char *address, const wkim_listen_options *opt,
                              uint16_t *port);
/* Opens the addresses that were `deferred`.  WKIM_EIO, WKIM_ESTOPPED, WKIM_ENOMEM as above. */
WKIM_API int wkim_node_listen_open(wkim_node *n);
/* Reads all certificates and keys again; connections keep theirs.  WKIM_ECONFIG: some cannot be
 * used and stay as they were; wkim_last_error tells of the first, as "key or option: why". */
WKIM_API int wkim_node_listen_reload(wkim_node *n);
/* Closes all ports; clients that are connected stay. */
WKIM_API void wkim_node_listen_close(wkim_node *n);

#ifdef __cplusplus
}
#endif
#endif
