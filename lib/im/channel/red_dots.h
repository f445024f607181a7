/* A run of consecutive messages of a channel, none of which is quiet (im_is_quiet).  An unread
 * count within the run need not read them.  Only a recall ends a run, and that drops the channel's
 * summary, which holds it. */
#ifndef WK_IM_CHANNEL_RED_DOTS_H
#define WK_IM_CHANNEL_RED_DOTS_H
#include <stdint.h>

struct im_red_dots {
    uint64_t after, last; /* the run begins above `after`; zeros: none is known */
};

/* Joins two runs that touch.  Otherwise it keeps the newer one. */
static inline void im_red_dots_add(struct im_red_dots *run, uint64_t after, uint64_t last)
{
    if (after > run->last) {
        *run = (struct im_red_dots){ after, last };
    } else if (last >= run->after) {
        run->after = after < run->after ? after : run->after;
        run->last = last > run->last ? last : run->last;
    }
}
#endif
