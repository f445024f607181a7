/* Paces the senders of a channel by its delivery.  @shard of the slot, which this node leads */
#ifndef WK_IM_DELIVER_PACE_H
#define WK_IM_DELIVER_PACE_H
#include "im/internal.h"

struct im_parcel;

/* A permitted SEND that is not in the log yet. */
struct im_pace_send {
    struct wk_call *call;
    int64_t message_id;
    struct wk_channel_key channel; /* without the command suffix */
    uint64_t receivers;
    const struct wk_quota *quota;
};

enum im_pace_verdict {
    IM_PACE_GOES,
    IM_PACE_WAITS, /* the call is kept, and later handled again or refused */
    IM_PACE_FULL   /* the memory for deliveries or for waiting SENDs is used up */
};
enum im_pace_verdict im_pace_check(struct im_slot *is, const struct im_pace_send *send);
/* The SEND goes into the log, and counts as backlog from now on. */
void im_pace_propose(struct im_slot *is, const struct im_pace_send *send);
/* A SEND was accepted or refused.  If it had waited, those behind it may follow. */
void im_pace_decided(struct im_slot *is, const struct wk_call *c);
/* A proposed SEND will not be delivered, because it is a duplicate. */
void im_pace_cancel(struct im_slot *is, const struct wk_call *c);

/* Call before the parcel goes out.  It is backlog until its `undelivered` is back at zero. */
void im_pace_deliver(struct im_slot *is, struct im_parcel *p);
/* Events cannot wait, so they are dropped when they would crowd out the channel's messages. */
bool im_pace_drops_event(const struct im_slot *is, const struct im_parcel *p);
uint64_t im_pace_bytes_max(const struct im *im); /* the node's memory for deliveries */

void im_pace_unlead(struct im_slot *is); /* waiting calls end with WKIM_ENOTLEADER */
/* Handles a SEND from the start after its wait, so that its permission is checked again. */
typedef enum wk_call_result (*im_pace_handler)(struct im_slot *is, struct wk_call *c);
int im_paces_new(struct im *im, uint64_t seed, im_pace_handler handle);
void im_paces_free(struct im *im);
#endif
