/* Whether stored messages of a channel have changed since some time. */
#include "im/history/summaries.h"
#include "im/channel/expiring.h"
#include "im/channel/revision.h"

#define DUE_MAX 10000 /* rows of the expiry index that one job reads */

/* Whether a message that is still stored has expired since then.  A false match only repeats a
 * conversation.  1, 0 or an error. */
static int revised_by_expiry(struct im_slot *is, struct im_revised_scan *due,
                             const struct wk_channel_key *key, uint64_t since_ms)
{
    if (im_expiring_from(is, key) > due->now_ms)
        return 0;
    if (!due->loaded) {
        const int rc = im_expiring_load(is->im, wk_slot_id(is->slot), DUE_MAX);
        if (rc < 0)
            return rc;
        due->loaded = true;
        due->complete = rc == 0;
    }
    return !due->complete || im_expiring_latest(is, key) >= since_ms;
}

int im_revised_read(struct im_slot *is, struct im_revised_scan *s, const struct wk_channel_key *key,
                    bool never_folded, uint64_t since_ms)
{
    uint64_t revision = 0;
    const int rc = never_folded ? im_revision_unfolded(is, key, &revision)
                                : im_revision_stored(is, key, &revision);

    if (rc != WKIM_OK)
        return rc;
    if (revision / 1000 >= since_ms)
        return 1;
    return revised_by_expiry(is, s, key, since_ms);
}
