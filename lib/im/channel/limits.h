/* Limits of channels that are asleep.
 *
 * 0.9.0 stored a channel's limits also while retention was off, and did nothing with them.  They
 * must not begin to delete because the default has changed.  So limits apply by default only if
 * they carry WK_KEEP_AWAKE, which they get when they are set while retention is not off.  With
 * retention.on: true, all of them apply.
 *
 * history/keeper_survey.c finds out which kinds a slot has. */
#ifndef WK_IM_CHANNEL_LIMITS_H
#define WK_IM_CHANNEL_LIMITS_H

#include "im/internal.h"

/* Whether they would delete something, but only under retention.on: true.  Any thread */
bool im_limits_may_sleep(const struct wk_keep *own);
/* Whether they delete something by default.  Any thread */
bool im_limits_are_awake(const struct wk_keep *own);
/* Call this in apply when a channel's limits change.  It stores nothing. */
void im_limits_note(struct im_slot *is, const struct wk_keep *before, const struct wk_keep *after);

#endif
