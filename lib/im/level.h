/* The feature level as this node knows it.  Use it in handlers and timers, never in apply:
 * replicas learn of a new level at different moments, and a log is replayed after an upgrade.
 * The proposer decides instead, and records the decision in the command, as a new operation or as
 * a trailing field that it writes only from that level on. */
#ifndef WK_IM_LEVEL_H
#define WK_IM_LEVEL_H
#include "base/level.h"
#include "im/internal.h"

static inline uint32_t im_level(const struct im *im)
{
    return im->opt.level ? atomic_load(im->opt.level) : WK_LEVEL_NEWEST;
}
#endif
