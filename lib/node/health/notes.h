/* The controller's notes, as far as they agree with a status.  Any thread. */
#ifndef WK_NODE_HEALTH_NOTES_H
#define WK_NODE_HEALTH_NOTES_H

#include "node/cluster.h"

/* Appends what wk_control_waits does, without the notes that `s` has outdated. */
void wk_notes_reconcile(const wkim_node *n, const struct wk_status *s, struct wk_buf *out);

#endif
