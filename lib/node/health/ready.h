/* Whether clients should be sent to this node, and those that it has turned away.  Any thread. */
#ifndef WK_NODE_HEALTH_READY_H
#define WK_NODE_HEALTH_READY_H
#include <stdbool.h>
#include <wkim/node.h>

/* A service keeps clients away while it prepares its other parts, and when it begins to close. */
enum wk_node_phase { WK_NODE_OPEN, WK_NODE_PREPARING, WK_NODE_CLOSING };
void wk_node_set_phase(wkim_node *n, enum wk_node_phase phase);

/* The rule of /readyz and wkim_node_check_ready.  NULL if the node is ready, else a static text
 * that completes "the node ...". */
const char *wk_node_unready(wkim_node *n);
/* The same kind of text, if the node also refuses requests and logins at once so that a proxy tries
 * another node.  Such a node is always unready.  retried: a proxy has promised to try another one,
 * so this node also refuses what it might serve. */
const char *wk_node_refusal(wkim_node *n, bool retried);
/* WuKongIM's /health: clients can connect, and no slot lacks a leader. */
bool wk_node_serves_all(const wkim_node *n);
/* What a health check asks.  wk_health_check_of is the only list of their paths. */
enum wk_health_check {
    WK_HEALTH_NONE, /* it is not a health path */
    WK_HEALTH_ALIVE,
    WK_HEALTH_READY,     /* wk_node_unready */
    WK_HEALTH_SERVES_ALL /* wk_node_serves_all */
};
enum wk_health_check wk_health_check_of(wkim_slice path);
/* The HTTP status for a health check of this path; 0: it is not a health path. */
int wk_node_health_status(wkim_node *n, wkim_slice path);
/* A starting node has reached every slot that can have a leader, so it may accept clients although
 * wkim_node_ready is still 0. */
bool wk_node_reaches_enough(wkim_node *n);

/* Clients that are logged in have all of limits.maxConnections. */
bool wk_node_is_full(const wkim_node *n);
bool wk_node_has_other_members(wkim_node *n); /* which a proxy could try instead */

enum wk_refusal_kind {
    WK_REFUSED_FULL,        /* limits.maxConnections, or no file descriptor */
    WK_REFUSED_UNAVAILABLE, /* the user's slot could not take the login */
    WK_REFUSED_LIMIT,       /* another key of limits.* */
    WK_REFUSED_LOGIN,       /* a wrong token, a ban */
    WK_REFUSED_KINDS
};
void wk_node_refused(const wkim_node *n, uint64_t out[WK_REFUSED_KINDS]);
uint64_t wk_node_failed_sends(const wkim_node *n); /* of clients */
#endif
