/* Two nodes without a connection keep their link through a third one that has both.
 *
 * This is the layer between the transport and wire.c, which cannot tell a tunnel from a connection:
 * it has a link number, keeps the order within a class, and ends when it loses a frame.  survey.c
 * decides when to open one, and through whom.  Any thread. */
#ifndef WK_CLUSTER_TUNNEL_H
#define WK_CLUSTER_TUNNEL_H
#include "cluster/cluster.h"

struct wk_tunnels;

/* The layer above.  Both may be called under the lock of the tunnels, and only post. */
struct wk_tunnel_events {
    void (*link)(struct wk_cluster *c, uint16_t node, uint32_t link);
    int (*frame)(struct wk_cluster *c, uint16_t node, struct wk_blob *frame);
    enum wk_standing (*standing)(const struct wk_cluster *c, uint16_t node);
};

/* opt and events are borrowed.  NULL: no memory. */
struct wk_tunnels *wk_tunnels_new(struct wk_cluster *c, const struct wk_cluster_options *opt,
                                  const struct wk_tunnel_events *events);
void wk_tunnels_free(struct wk_tunnels *t);
/* Like opt->transport, for links of both kinds. */
const struct wk_transport *wk_tunnels_transport(const struct wk_tunnels *t);

/* Whether connections are probed (path.h).  Then a new one is held back until its tunnel is closed;
 * otherwise it replaces the tunnel at once. */
bool wk_tunnels_are_probed(const struct wk_tunnels *t);
/* What the transport reports. */
void wk_tunnels_connected(struct wk_tunnels *t, uint16_t node, uint32_t link);
int wk_tunnels_receive(struct wk_tunnels *t, uint16_t from, struct wk_blob *frame);

uint32_t wk_tunnels_connection(const struct wk_tunnels *t,
                               uint16_t node); /* in use or held; or 0 */
bool wk_tunnels_is_direct(const struct wk_tunnels *t, uint16_t node);
uint16_t wk_tunnel_relay(const struct wk_tunnels *t, uint16_t node); /* 0: no tunnel is open */

/* Only the node with the lower id opens.  Does nothing during an earlier attempt, and returns
 * false then.  The attempt may fail silently.  `replace`: also in place of a connection. */
bool wk_tunnel_open(struct wk_tunnels *t, uint16_t node, uint16_t relay, bool replace);
void wk_tunnel_close(struct wk_tunnels *t, uint16_t node);
/* Ends attempts and tunnels that have been silent for WK_TUNNEL_SILENT_TICKS calls. */
#define WK_TUNNEL_SILENT_TICKS 16
void wk_tunnels_tick(struct wk_tunnels *t);
#endif
