/* WebSocket connections that arrive on a port of another module. */
#ifndef WK_LISTEN_HAND_OVER_H
#define WK_LISTEN_HAND_OVER_H

#include <wkim/node.h>

/* Takes fd, whose upgrade request is still unread, and serves it like a connection to a ws:// port.
 * It is closed if no such port has opened yet, or the node is stopping.  Any thread. */
void wk_listen_hand_over(wkim_node *n, int fd);

#endif
