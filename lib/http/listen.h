/* Listening sockets from "host:port" texts. */
#ifndef WK_HTTP_LISTEN_H
#define WK_HTTP_LISTEN_H

#include <netinet/in.h>
#include <stdbool.h>
#include <wkim/error.h>

/* Several sockets of this process may listen on one address, one per thread.  The first is opened
 * without SO_REUSEPORT to find out whether another program listens there: with it, any program of
 * the same user could share the address. */
enum wk_listen_how { WK_LISTEN_ALONE, WK_LISTEN_FIRST, WK_LISTEN_NEXT };

/* Non-blocking listening socket on the value of `key`; -1 with err filled when it cannot be had. */
int wk_listen_open(const char *key, const char *address, enum wk_listen_how how, wkim_error *err);

struct wk_http_peer {
    struct sockaddr_in6 address; /* or a sockaddr_in */
    char text[INET6_ADDRSTRLEN];
    /* Both ends of the connection are loopback addresses.  The peer alone says too little, because
     * a service mesh forwards strangers from 127.0.0.6 to the pod's address. */
    bool is_loopback;
};

/* Reads a client's address, also as text.  Returns a number that all hosts of its network share. */
uint8_t wk_listen_peer(struct wk_http_peer *out, const struct sockaddr *sa, int fd);

#endif
