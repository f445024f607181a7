/* Whether a connection's socket has taken what it was given.  @shard */
#ifndef WK_IM_DELIVER_WRITTEN_H
#define WK_IM_DELIVER_WRITTEN_H
#include "im/internal.h"

#define IM_WRITTEN_SLOW_MS 1000 /* a client whose socket is full is waited for this long */

enum im_receipt { IM_RECEIPT_PENDING, IM_RECEIPT_WRITTEN, IM_RECEIPT_MISSED };

/* Whether the leader can count on the login's node to deliver. */
static inline bool im_login_is_reachable(const struct im_login *l)
{
    return !l->holder || l->holder->here || l->holder->whole;
}

/* Whether the leader waits for a delivery to this login, instead of counting it as missed.  A
 * login that arrived after its node stopped answering shows that the node is back. */
static inline bool im_login_is_awaited(const struct im_login *l)
{
    return im_login_is_reachable(l) || l->admitted_ms > l->holder->silent_ms;
}

/* The event tells nobody of the message because of this login (push/unacked_check.c). */
static inline void im_written_rely(struct im_login *l, enum im_away_event event, uint64_t stored_ms)
{
    if (l->written.relied_ms[event] < stored_ms)
        l->written.relied_ms[event] = stored_ms;
}

/* Whether this login keeps its user out of msg.offline. */
bool im_report_counts_login(const struct im *im, const struct im_login *l);

/* For a message that was stored at stored_ms and is marked for msg.push.  answered: the slot has
 * answered its IM_DELIVER. */
enum im_receipt im_written_receipt(struct im_slot *is, struct im_login *l, uint64_t stored_ms,
                                   bool answered);
enum wk_call_result im_written_handle(struct im *im, struct wk_call *c);
#endif
