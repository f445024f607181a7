/* The event messages_changed, which carries changes to the viewers of a live channel.
 * `channels` holds the state of a slot's leader.  @shard of the slot */
#ifndef WK_IM_UPDATE_BROADCAST_H
#define WK_IM_UPDATE_BROADCAST_H
#include "im/channel/revision.h"

/* Whether the channel is open, and every node knows the event. */
bool im_broadcast_applies(struct im_slot *is, const struct wk_channel_key *key);
/* Sees to it that the viewers get this change. */
void im_broadcast_change(struct im_slot *is, struct wk_map *channels,
                         const struct im_announcement *a);
void im_broadcasts_close(struct wk_map *channels);
#endif
