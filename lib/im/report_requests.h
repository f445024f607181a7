/* Reported messages (people/README). */
#ifndef WK_IM_REPORT_REQUESTS_H
#define WK_IM_REPORT_REQUESTS_H
#include "im/request.h"

#define IM_REPORT_SLOT 0
#define IM_REPORT_ID_BYTES 32 /* hexadecimal digits; the key of its row */
#define IM_REPORT_PAYLOAD_MAX 65536

/* A row of IM_TABLE_REPORT.  stream_data: from level 5.  files: from level 10, the ids that it
 * holds, one after the other. */
/* clang-format off */
#define IM_REPORTED_FIELDS(X) \
    X(key, key) X(uid, reporter) X(str, reason) X(u64, reported_ms) X(u64, message_id) \
    X(varint, seq) X(varint, version) X(str, from_uid) X(u64, timestamp_ms) X(tag1_str, files) \
    X(flag, truncated) X(str, payload) X(bytes, stream_data)
/* clang-format on */
IM_REQUEST(im_reported, IM_REPORTED_FIELDS)

/* notify: cause the webhook.  The leader clears it if that is not wanted. */
#define IM_REPORT_PUT_FIELDS(X) X(flag, notify) X(bytes, row)
IM_REQUEST(im_report_put, IM_REPORT_PUT_FIELDS)

#define IM_LEFT_AT_FIELDS(X) X(u64, left_ms)
IM_REQUEST(im_left_at, IM_LEFT_AT_FIELDS)

#define IM_REPORTS_FIELDS(X) X(str, from) X(u32, limit)
IM_REQUEST(im_reports, IM_REPORTS_FIELDS)

#define IM_REPORTS_DROP_FIELDS(X) X(strs, ids)
IM_REQUEST(im_reports_drop, IM_REPORTS_DROP_FIELDS)
#endif
