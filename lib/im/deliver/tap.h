/* Shows an observer each message that this node delivers as the leader of its channel, stored or
 * not, together with its recipients. */
#ifndef WK_IM_DELIVER_TAP_H
#define WK_IM_DELIVER_TAP_H

#include <stdatomic.h>

#include "base/map.h"
#include "proto/record.h"

struct im;
struct im_parcel;
struct im_slot;

struct im_tap {
    _Atomic bool on;
    /* Runs on the shards and must not block.  It owns `message`: im_tap_release. */
    void (*observe)(struct im_tap *tap, struct im_parcel *message);
};

void im_tap_install(struct im *im, struct im_tap *tap); /* borrowed until the node has stopped */
void im_tap_offer(struct im_tap *tap, struct im_slot *is, struct im_parcel *message); /* @shard */

/* These may be called on any thread. */
const struct wk_record *im_tap_record(const struct im_parcel *message);
/* Calls `found` for each entry of `uids` that is a recipient other than the sender. */
void im_tap_match(const struct im_parcel *message, const struct wk_map *uids,
                  void (*found)(void *user, struct wk_map_entry *entry), void *user);
void im_tap_release(struct im_parcel *message);

#endif
