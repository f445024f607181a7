/* The requests that ask who is told of a message (told/README). */
#ifndef WK_IM_TOLD_REQUESTS_H
#define WK_IM_TOLD_REQUESTS_H
#include "im/level.h"
#include "im/request.h"

#define IM_TOLD_LEVEL 10        /* of these requests, and of the tags that came with them */
#define IM_TOLD_MESSAGES_MAX 64 /* A user's answer has a bit for each. */

/* clang-format off */
/* account_only: the channel is known to admit these users, so only their bans and blocks count.
 * messages: (im_told_item)*, newest first.  uids: (str uid)* */
#define IM_TOLD_FIELDS(X) \
    X(key, key) X(u8, outlet) X(flag, account_only) X(str, messages) X(bytes, uids)
IM_REQUEST(im_told, IM_TOLD_FIELDS)
#define IM_TOLD_ITEM_FIELDS(X) X(varint, seq) X(str, sender)
IM_REQUEST(im_told_item, IM_TOLD_ITEM_FIELDS)
/* A user who is told of the messages whose bits are set.  Only a reminder has `unread`. */
#define IM_TOLD_USER_FIELDS(X) X(str, uid) X(varint, messages) X(varint, unread)
IM_REQUEST(im_told_user, IM_TOLD_USER_FIELDS)

/* blocked: (u64 im_mention_sender)*, ascending.  items: (im_mentions_item)* */
#define IM_MENTIONS_FIRST_FIELDS(X) X(uid, uid) X(str, blocked) X(bytes, items)
IM_REQUEST(im_mentions_first, IM_MENTIONS_FIRST_FIELDS)
#define IM_MENTIONS_ITEM_FIELDS(X) X(key, key) X(varint, seen)
IM_REQUEST(im_mentions_item, IM_MENTIONS_ITEM_FIELDS)
/* clang-format on */

/* Whether every node understands them. */
static inline bool im_told_is_spoken(const struct im *im)
{
    return im->alone || im_level(im) >= IM_TOLD_LEVEL;
}
#endif
