/* Sends the live events of a message to those who may read it.  @shard of the channel's slot */
#ifndef WK_IM_MESSAGE_TELL_H
#define WK_IM_MESSAGE_TELL_H
#include "im/internal.h"

/* The message that an event is about. */
struct im_subject {
    struct wk_channel_key key;
    uint64_t seq; /* 0: it is not stored */
    /* Without seq, the members at its first event stand in for join positions.  The caller keeps
     * this counted list, which starts as NULL. */
    struct im_members **first_members;
    /* An event of a stream has the message's sender here, and reaches only those members of an
     * agent group whom a message with this routing would.  Any other event reaches all. */
    wkim_slice streamer, routing;
};

/* only: a uid, or empty for all readers.  Returns whether members were left out. */
bool im_tell_readers(struct im_slot *is, const struct im_subject *about, wkim_slice only,
                     const struct wk_event *e);
#endif
