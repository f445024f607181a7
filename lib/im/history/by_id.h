/* Finds a message of a channel by its id, without an index row per message.
 *
 * Ids carry their time, so a binary search usually ends next to the message.  Queues, clock skew
 * and imports can put it anywhere, though.  A search that misses therefore reads the channel from
 * its end, and caches the lowest and highest id of each run of messages (a zone map).  Later
 * searches read only the zones that can hold their id, and what has been appended since.  A zone
 * stays true, because messages keep their ids and none is inserted among older ones. */
#ifndef WK_IM_HISTORY_BY_ID_H
#define WK_IM_HISTORY_BY_ID_H
#include "im/channel/bounds.h"

/* *seq is 0 if no message within the bounds has the id.  Any thread. */
int im_find_id(struct im_slot *is, const struct wk_channel_key *key, const struct im_bounds *bounds,
               int64_t id, uint64_t *seq);
#endif
