/* The requests by which a message without RECVACK reaches msg.offline and msg.push.  They are sent
 * from feature level 10; push/README has the whole path. */
#ifndef WK_IM_UNACKED_REQUESTS_H
#define WK_IM_UNACKED_REQUESTS_H
#include "im/request.h"

/* clang-format off */
/* A connection, with the messages that it has not acknowledged: (im_unacked_message)*. */
#define IM_UNACKED_CHECK_FIELDS(X) \
    X(uid, uid) X(u64, conn) X(u8, device_flag) X(str, device_id) X(bytes, messages)
IM_REQUEST(im_unacked_check, IM_UNACKED_CHECK_FIELDS)

/* named: its sender listed the recipients.  offline, push: it is for that event. */
#define IM_UNACKED_MESSAGE_FIELDS(X) \
    X(key, key) X(varint, seq) X(varint, stored_ms) X(flag, named) X(flag, offline) X(flag, push)
IM_REQUEST(im_unacked_message, IM_UNACKED_MESSAGE_FIELDS)

/* Who has missed a message.  uids: (str uid)* for msg.offline.  devices: (str im_push_target)*,
 * without their JSON, for msg.push. */
#define IM_UNACKED_FIELDS(X) X(key, key) X(varint, seq) X(flag, named) X(str, uids) X(str, devices)
IM_REQUEST(im_unacked, IM_UNACKED_FIELDS)
/* clang-format on */
#endif
