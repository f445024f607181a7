/* The rows of the outbox (outbox.c) and of the webhooks' queues (pending.c). */
#ifndef WK_IM_QUEUE_ROWS_H
#define WK_IM_QUEUE_ROWS_H
#include "im/stored_key.h"

/* clang-format off */
/* An im_effect_spec, which is followed by (str uid)*. */
#define IM_OUTBOX_HEAD_FIELDS(X) \
    X(u8, kind) X(u8, bits) X(u8, type) X(str, id) X(u64, read_seq) X(u64, now_ms)
IM_REQUEST(im_outbox_head, IM_OUTBOX_HEAD_FIELDS)

/* A row of msg.notify, msg.stream or msg.push.  The last is also used as an im_push_select, and
 * from level 10 it may have that request's `only`. */
#define IM_QUEUED_MESSAGE_FIELDS(X) X(u8, type) X(str, id) X(u64, seq)
IM_REQUEST(im_queued_message, IM_QUEUED_MESSAGE_FIELDS)
/* In a row of msg.offline, this follows the message.  The fields are those of im_send_head,
 * except with this bit of level 10: then `uids` are the users who have not acknowledged it. */
#define IM_QUEUED_UNACKED 128
/* With this one, also of level 10, `uids` is an im_queued_woken. */
#define IM_QUEUED_WOKEN 64
#define IM_QUEUED_RECEIVERS_FIELDS(X) X(u8, bits) X(bytes, uids)
IM_REQUEST(im_queued_receivers, IM_QUEUED_RECEIVERS_FIELDS)
/* Whom the end of a stream wakes, as (str uid)*, and the payload that they are told of. */
#define IM_QUEUED_WOKEN_FIELDS(X) X(str, uids) X(bytes, payload)
IM_REQUEST(im_queued_woken, IM_QUEUED_WOKEN_FIELDS)
/* A row of user.onlinestatus or of a group's change.  hook/body.c reads it too. */
#define IM_QUEUED_TEXT_FIELDS(X) X(u64, now_ms) X(bytes, text)
IM_REQUEST(im_queued_text, IM_QUEUED_TEXT_FIELDS)
/* clang-format on */
#endif
