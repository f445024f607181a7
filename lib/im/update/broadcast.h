/* The event messages_changed, which carries changes to the viewers of a live channel, and to the
 * connections that show a group or a direct chat.  `channels` holds the state of a slot's leader.
 * @shard of the slot */
#ifndef WK_IM_UPDATE_BROADCAST_H
#define WK_IM_UPDATE_BROADCAST_H
#include "im/channel/revision.h"

/* Whether the channel is open, and every node knows the event. */
bool im_broadcast_to_room(struct im_slot *is, const struct wk_channel_key *key);
/* Whether the change of a group or a direct chat causes a page. */
bool im_broadcast_to_chat(struct im_slot *is, const struct im_announcement *a);
/* Sees to it that a page has this change.  False: there is no room for that. */
bool im_broadcast_change(struct im_slot *is, struct wk_map *channels,
                         const struct im_announcement *a);
void im_broadcasts_close(struct wk_map *channels);
#endif
