/* The lease on logins.
 *
 * A gateway node decides by itself whether a connection may send, from what the leader of the
 * user's slot has told it.  A gateway that stalls or loses its link can miss a ban.  So it takes
 * SENDs only while it holds a lease on the slot's logins (owner/renewal.c), and the leader answers
 * a ban or a sign-out once the gateway has confirmed it, or the lease has ended (user/lease.c).
 *
 * What always holds:
 * - The gateway counts from its request, and the leader from the later moment at which it handles
 *   the request.  So the lease ends on the gateway first.
 * - A majority confirms the leader before a grant leaves.  So every lease of an earlier leader
 *   began before the present one took over.
 * - A lease that has ended is never revived: its connections are closed before another begins.
 *
 * Reads have no lease. */
#ifndef WK_IM_LEASE_H
#define WK_IM_LEASE_H
#include "im/internal.h"
#include "im/request.h"

/* It is shorter than the time after which a leader writes a node off (holder/gather.c). */
#define IM_LEASE_MS 12000
/* The leader allows for a gateway whose clock runs slower. */
#define IM_LEASE_GRANTED_MS (IM_LEASE_MS + IM_LEASE_MS / 64)

#define IM_LEASE_FIELDS(X) X(u16, node)
IM_REQUEST(im_lease, IM_LEASE_FIELDS)

/* The shard's own time is that of the round's beginning, and stands still during a suspension. */
static inline uint64_t im_lease_now_ms(const struct im *im, const struct wk_shard *s)
{
    return im->opt.boot_ms ? im->opt.boot_ms() : s->now_ms;
}
#endif
