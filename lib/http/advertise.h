/* Addresses this node tells its callers: what external.* says, otherwise the port of a listener on
 * a host by which it can be reached: external.ip, else the address the listener is bound to, else
 * the host by which the caller came, else this machine's own address.
 *
 * Threads: read and fini by one, wk_advertise by any. */
#ifndef WK_HTTP_ADVERTISE_H
#define WK_HTTP_ADVERTISE_H

#include "net/net.h"

struct wk_req;

enum wk_advertised {
    WK_ADVERTISED_TCP,
    WK_ADVERTISED_WS,
    WK_ADVERTISED_WSS,
    WK_ADVERTISED_MANAGER,
    WK_ADVERTISED_API
};
#define WK_ADVERTISED 5

struct wk_advertise_options {
    char *host;                     /* external.ip; "": not set */
    char *set[WK_ADVERTISED];       /* external.*; "": to be made */
    char *listener[WK_ADVERTISED];  /* "": not served */
    char *intranet;                 /* intranet.tcpAddr; "": to be made */
    struct wk_trust proxies;        /* whose X-Forwarded-Host counts; none: nobody's */
};

int wk_advertise_read(struct wk_advertise_options *o, const wkim_config *cfg); /* or WKIM_ENOMEM */
void wk_advertise_fini(struct wk_advertise_options *o);

/* The addresses for the caller of r, "": not served; they live as long as the request.  `is_page`:
 * only the browser that asks will use them, so a host name that no other machine can resolve is
 * good enough. */
void wk_advertise(struct wk_req *r, int is_page, const char *out[WK_ADVERTISED]);
/* The same without a caller; they live in `room` or in o. */
#define WK_ADVERTISED_BYTES 300
void wk_advertise_own(const struct wk_advertise_options *o,
                      char room[WK_ADVERTISED][WK_ADVERTISED_BYTES],
                      const char *out[WK_ADVERTISED]);
/* The TCP address for load generators and others beside this machine; it lives as the above. */
const char *wk_advertise_intranet(struct wk_req *r);

#endif
