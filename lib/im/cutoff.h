/* A cutoff limits which clients are closed for messages that cannot be delivered: those that were
 * let in at or before it.  Later clients get these messages when they sync.  For the same reason a
 * message that is repeated goes only to clients up to its cutoff: a later one may belong to a user
 * who has since lost the right to read it.
 *
 * It is a time on this node's monotonic clock and travels between nodes as an age.  A delay on the
 * way moves it later, which closes more clients, never fewer. */
#ifndef WK_IM_CUTOFF_H
#define WK_IM_CUTOFF_H
#include "base/clock.h"
#include "im/internal.h"

#define IM_CUTOFF_ALL UINT64_MAX

static inline uint64_t im_cutoff_now(const struct im *im)
{
    return wk_clock_now_us(im->opt.clock);
}

static inline uint64_t im_cutoff_ago(const struct im *im, uint64_t age_us)
{
    const uint64_t now = im_cutoff_now(im);

    return age_us < now ? now - age_us : 0;
}

static inline uint64_t im_cutoff_age_us(const struct im *im, uint64_t cutoff)
{
    const uint64_t now = im_cutoff_now(im);

    return cutoff < now ? (now - cutoff) / 64 * 63 : 0; /* the other clock may run slower */
}

/* The last field of a request.  Without it, all clients are closed. */
static inline void im_cutoff_put(struct wk_buf *out, const struct im *im, uint64_t cutoff)
{
    if (cutoff < im_cutoff_now(im))
        wk_buf_u64(out, im_cutoff_age_us(im, cutoff));
}

static inline uint64_t im_cutoff_take(struct wk_cursor *in, const struct im *im)
{
    if (wk_cursor_left(in) < sizeof(uint64_t))
        return IM_CUTOFF_ALL;
    return im_cutoff_ago(im, wk_cursor_u64(in));
}
#endif
