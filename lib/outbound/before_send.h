/* The msg.before_send webhook: the stage (node/send/stages.h) that asks the back-end about each
 * message.  It has its own thread and connections, so a backlog of other webhooks does not delay
 * it.
 *
 * Threads: start and stop by one thread.  Start before wkim_node_start, stop after wkim_node_stop
 * and before wkim_node_free. */
#ifndef WK_OUTBOUND_BEFORE_SEND_H
#define WK_OUTBOUND_BEFORE_SEND_H

#include <wkim/node.h>

#include "base/logger.h"

struct wk_out_tls;
struct wk_before_send;

/* *out stays NULL unless the webhook is enabled; stop it even if this fails.  log is borrowed. */
int wk_before_send_start(struct wk_before_send **out, wkim_node *node, const wkim_config *cfg,
                         const struct wk_log *log, struct wk_out_tls *tls, wkim_error *err);
void wk_before_send_stop(struct wk_before_send *hook); /* NULL allowed */

#endif
