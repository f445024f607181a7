/* The echo robot of the demo: an account that answers what people write to it, word by word, as
 * events on its message.  It is a client like any other, in this process: it signs in through a
 * session and calls what the public headers offer.
 *
 * Threads: the one that runs `base`. */
#ifndef WK_HTTP_ROBOT_H
#define WK_HTTP_ROBOT_H

#include <event2/event.h>
#include <wkim/node.h>

#define WK_ROBOT_UID "echo-robot"

struct wk_robot;

/* Signs in within some seconds, as soon as the node lets it, and again after a loss. */
int wk_robot_start(struct wk_robot **out, wkim_node *node, struct event_base *base);
/* If the robot is not signed in, it tries now.  Call when somebody opens the demo. */
void wk_robot_look(struct wk_robot *r);
void wk_robot_stop(struct wk_robot *r); /* before the node stops and the base goes; NULL allowed */

#endif
