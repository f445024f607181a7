/* The message record: one encoding for the slot log, the stored row, fan-out between shards and
 * nodes, and API answers.  A message is encoded once, where it arrives, and travels as bytes.
 *
 * Layout, big-endian: u8 format (1) | u8 flags | u8 setting | u8 channel_type | i64 message_id |
 * u64 message_seq | u64 timestamp_ms | u32 expire_s | u32 client_seq |
 * str16 channel_id (as stored) | str16 from_uid | str16 client_msg_no | str16 topic |
 * str16 stream_no | payload (rest).
 * Format 2, of edited and recalled messages only, has before the payload: u64 version |
 * u64 updated_ms | str16 revoker | str16 original_digest.
 * From feature level 9, the format may have two more bits.  With WK_RECORD_LISTS_FILES, str16
 * file_ids stands right before the payload.  WK_RECORD_TIME_IN_DOUBT has no bytes.
 * From level 10, with WK_RECORD_ROUTED, str16 routing (routing.h) stands before those two.
 * message_seq and timestamp are patched at fixed offsets when the slot numbers the message. */
#ifndef WK_PROTO_RECORD_H
#define WK_PROTO_RECORD_H
#include "base/buf.h"
#include "base/error.h"

struct wk_record {
    uint8_t flags, setting, channel_type;
    int64_t message_id;
    uint64_t message_seq, timestamp_ms;
    uint32_t expire_s;
    uint32_t client_seq; /* of the SEND, and then at least 1; 0: a back-end sent it */
    wkim_slice channel_id, from_uid, client_msg_no, topic, stream_no, payload;
    uint64_t version, updated_ms; /* version 0: unchanged since it was sent */
    wkim_slice revoker;           /* empty: not recalled */
    wkim_slice original_digest;   /* of the payload as sent, to recognize a repeated SEND */
    wkim_slice file_ids;          /* that its sender has listed, with a blank between two */
    wkim_slice routing;           /* routing.h; it may be empty */
    bool time_in_doubt; /* The time of this version does not show that others have expired. */
};
#define WK_RECORD_LISTS_FILES 0x10
#define WK_RECORD_TIME_IN_DOUBT 0x20
#define WK_RECORD_ROUTED 0x40
#define WK_RECORD_SEQ_OFFSET 12
#define WK_RECORD_TIMESTAMP_OFFSET 20
void wk_record_encode(struct wk_buf *out, const struct wk_record *r);
size_t wk_record_size(const struct wk_record *r);
/* Slices are borrowed from `in`.  WKIM_OK, WKIM_EPROTO, WKIM_EVERSION. */
int wk_record_decode(struct wk_record *out, wkim_slice in);
/* Whether every RECV of r fits WK_FRAME_BYTES_MAX for clients up to version_max.  payload_n is the
 * size of the payload on the wire; `channel` is the channel id that clients see. */
bool wk_record_fits(const struct wk_record *r, wkim_slice channel, size_t payload_n, bool sealed,
                    uint8_t version_max);
void wk_record_patch(uint8_t *record, uint64_t message_seq, uint64_t timestamp_ms);
#endif
