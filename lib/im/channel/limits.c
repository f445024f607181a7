#include "im/channel/limits.h"

static bool limits_can_delete(const struct wk_keep *own)
{
    return own->set && (own->age_s || own->messages || own->bytes);
}

bool im_limits_are_awake(const struct wk_keep *own)
{
    return limits_can_delete(own) && own->set & WK_KEEP_AWAKE;
}

bool im_limits_may_sleep(const struct wk_keep *own)
{
    return limits_can_delete(own) && !im_limits_are_awake(own);
}

void im_limits_note(struct im_slot *is, const struct wk_keep *before, const struct wk_keep *after)
{
    is->keep.has_awake |= im_limits_are_awake(after);
    is->keep.recount |= im_limits_may_sleep(before) != im_limits_may_sleep(after);
}
