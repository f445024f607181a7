/* The requests about the life of a stream (event/life.c), from feature level 6. */
#ifndef WK_IM_STREAM_REQUESTS_H
#define WK_IM_STREAM_REQUESTS_H
#include "im/request.h"

/* clang-format off */
/* Also the row of IM_TABLE_OPEN_STREAM, whose key is the first two fields.  written_ms: about when
 * the last event came; 0 deletes the row.  push: the message's notification waits for the end of
 * its answer; once a row has that, only the end takes it away. */
#define IM_STREAM_OPEN_FIELDS(X) \
    X(key, key) X(u64, message_id) X(u64, written_ms) X(flag, push) X(str, client_msg_no)
IM_REQUEST(im_stream_open, IM_STREAM_OPEN_FIELDS)

/* answered: this event ends the answer.  webhook: with a row for msg.stream.  goes_on: other lanes
 * stay open.  put: the request of IM_EVENT_PUT.  From level 10, woken is an im_queued_woken for a
 * row of msg.offline. */
#define IM_STREAM_END_FIELDS(X) \
    X(key, key) X(u64, message_id) X(u64, seq) X(tag1_str, woken) X(flag, answered) \
    X(flag, webhook) X(flag, goes_on) X(bytes, put)
IM_REQUEST(im_stream_end, IM_STREAM_END_FIELDS)
/* clang-format on */
#endif
