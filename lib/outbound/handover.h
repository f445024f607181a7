/* A leaving node moves its dead letters to an active one.  It removes a
 * letter only after the other node has synced it, so a failure can duplicate letters but loses
 * none.
 *
 * A request to WK_RELAY_LETTERS is a batch of letters.  An empty one asks whether the node can be
 * removed: WKIM_ECONFLICT if it is leaving and has letters that it could not hand over.
 *
 * Threads: one at a time, while the node runs. */
#ifndef WK_OUTBOUND_HANDOVER_H
#define WK_OUTBOUND_HANDOVER_H

#include <pthread.h>

#include "base/list.h"
#include "outbound/dead.h"

struct wk_letter_handover {
    wkim_node *node;
    struct wk_dead *dead;
    const struct wk_log *log;
    uint64_t bytes_max;       /* webhook.deadMaxBytes */
    pthread_mutex_t *writing; /* held from adding letters until their sync */
    int wake_fd;              /* an eventfd, signalled when wk_handover_run has work */
    _Atomic bool stop;
    /* Private: */
    pthread_mutex_t lock;
    struct wk_list requests; /* under lock */
    uint64_t next_warning_ms;
    bool
        unwritable; /* moved letters could not be removed: another try would only copy them again */
};

void wk_handover_open(struct wk_letter_handover *h);
void wk_handover_run(struct wk_letter_handover *h); /* blocks; call it at least once a second */
void wk_handover_close(struct wk_letter_handover *h);

#endif
