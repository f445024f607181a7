/* What the leader of a live channel knows: how many viewers each shard of each node has.
 * @shard of the slot */
#ifndef WK_IM_DELIVER_LIVE_H
#define WK_IM_DELIVER_LIVE_H
#include "im/internal.h"
#include "im/live_requests.h"

struct im_parcel;

/* Each has a delivery budget of its own, so a flood by users stops no announcement or recall. */
enum im_live_traffic {
    IM_LIVE_USERS,
    IM_LIVE_STAFF,
    IM_LIVE_EVENTS,
    IM_LIVE_CHANGES,
    IM_LIVE_TRAFFICS
};

/* Changes whenever a viewer may have lost access. */
static inline uint64_t im_live_version(const struct im_channel *ch)
{
    return ch->row.open && !ch->row.disband ? ch->row.members_version + 1 : 0;
}
int im_live_lease(struct im_slot *is, const struct im_channel *ch, const struct im_live_renew *r);
uint64_t im_live_viewers(const struct im_slot *is, wkim_slice channel_id);
bool im_live_has_budget(const struct im_slot *is, wkim_slice channel_id, enum im_live_traffic of);
/* Its length alone would overdraw a full budget, and so block other senders. */
bool im_live_is_too_long(const struct im_slot *is, wkim_slice channel_id, size_t bytes);
void im_live_charge(struct im_slot *is, wkim_slice channel_id, enum im_live_traffic of,
                    size_t bytes);
/* Charges an event of this size.  False: the budget is used up, and it counts as skipped. */
bool im_live_admit_event(struct im_slot *is, wkim_slice channel_id, size_t bytes);
void im_live_send(struct im_slot *is, const struct im_channel *ch, const struct im_parcel *p);
/* After a change of a room's settings or profile: makes the nodes with viewers renew at once, which
 * tells them the new state.  Other channels are ignored. */
void im_live_announce(struct im_slot *is, const struct wk_channel_key *key);
enum wk_call_result im_live_copy_handle(struct im *im, struct wk_call *c);
void im_live_unlead(struct im_slot *is);
#endif
