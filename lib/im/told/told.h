/* The operations that ask who is told of a message; see the README. */
#ifndef WK_IM_TOLD_TOLD_H
#define WK_IM_TOLD_TOLD_H
#include "im/channel/gaps.h"
#include "im/message/audience.h"
#include "im/remind_requests.h"

/* user.c; @shard of the slot */
enum wk_call_result im_remind_readers_handle(struct im_slot *is, struct wk_call *c);

/* channel.c */
/* @shard of the slot */
enum wk_call_result im_told_handle(struct im_slot *is, struct wk_call *c);
/* Completes what a user's slot has answered with the facts of the channel.  Reader thread */
int im_told_recipient(const struct im_audience *a, const struct wk_row_channel *row,
                      enum im_outlet outlet, const struct im_remind_reader *reader,
                      struct im_recipient *out);
/* The count that the user's list of chats shows.  Reader thread */
int im_told_count(const struct im_gaps *history, wkim_slice uid, const struct im_recipient *r,
                  uint64_t *unread);

/* A call to another slot would wait for its leader, and hold up the users of all others. */
static inline bool im_told_reaches(const struct im *im, uint32_t slot)
{
    const uint16_t leader = wk_cluster_leader(im->opt.cluster, slot);

    return im->alone || leader == im->opt.node_id ||
           (leader && wk_cluster_linked(im->opt.cluster, leader));
}
#endif
