/* Whether a bundle proves that a stored message was deleted in the old system.  Exports are cut at
 * unknown times and lack whole days, so a message's absence proves that only where the bundle is
 * known to have all messages of the chat:
 *
 *   - never before the manifest's since_ms;
 *   - from the chat's first message on, or from since_ms if that is exact;
 *   - not in a chat without any message, unless the bundle has all from the beginning;
 *   - if the source has a file for each day, only on days on which the chat has a message, and
 *     not for a reply whose root the bundle does not cover.
 *
 * The answer never depends on what an import writes, so a repeated one keeps the same messages. */
#include "node/api/import_plan.h"

#define SHORTEST_DAY_MS (23 * UINT64_C(3600000))
#define ZONE_STEP_MS (15 * UINT64_C(60000)) /* every zone's midnight is a multiple of it */

static bool cover_has_day(const struct import_plan *p, uint64_t ms, struct import_gap gap)
{
    const int64_t day = wk_bundle_day_of(p->i->bundle, ms);
    const int64_t before = gap.has_before ? wk_bundle_day_of(p->i->bundle, gap.before_ms) : -1;
    const int64_t after = gap.has_after ? wk_bundle_day_of(p->i->bundle, gap.after_ms) : -1;

    if (before >= 0 && after == before + 1)
        return true;
    return day >= 0 && (day == before || day == after);
}

/* Where the days are not stated, no missing day may fit around the message. */
static bool cover_fits_no_day(uint64_t ms, struct import_gap gap)
{
    if (gap.has_before && gap.has_after && gap.after_ms - gap.before_ms < SHORTEST_DAY_MS)
        return true;
    return (gap.has_before && gap.before_ms / ZONE_STEP_MS == ms / ZONE_STEP_MS) ||
           (gap.has_after && gap.after_ms / ZONE_STEP_MS == ms / ZONE_STEP_MS);
}

bool import_covers(const struct import_plan *p, uint64_t ms, bool lacks_root, struct import_gap gap)
{
    const struct wk_bundle_coverage *says = &p->coverage;
    const bool has_begun = (gap.has_before && gap.before_ms >= says->since_ms) ||
                           (gap.has_after && gap.after_ms == ms);

    if (ms < says->since_ms || !(has_begun || says->since_is_exact))
        return false;
    if (!gap.has_before && !gap.has_after && says->since_ms)
        return false;
    if (says->days == WK_BUNDLE_NO_DAYS)
        return true;
    if (lacks_root) /* exporters find replies through their roots */
        return false;
    if (says->days == WK_BUNDLE_UNSTATED_DAYS)
        return cover_fits_no_day(ms, gap);
    return cover_has_day(p, ms, gap);
}

/* Without a list, a converter takes those who wrote for the members, and gives nobody a role.  It
 * also takes those whom Slack's notices name, and they may have no message of their own. */
bool import_covers_members(const struct import_plan *p, const struct import_chat *c)
{
    if (p->coverage.members == WK_BUNDLE_UNSTATED_MEMBERS)
        return c->roles.n || (c->has_silent_member && !c->has_notices);
    return p->coverage.members == WK_BUNDLE_ALL_MEMBERS && !c->is_unlisted;
}
