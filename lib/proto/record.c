#include "proto/record.h"
#include "base/be64.h"
#include "base/cursor.h"
#include "base/limits.h"
#include "proto/codec.h"

enum { RECORD_FORMAT = 1, RECORD_FORMAT_EDITED = 2, RECORD_FIXED_BYTES = 36 };

void wk_record_encode(struct wk_buf *out, const struct wk_record *r)
{
    const unsigned bits = (r->file_ids.n ? WK_RECORD_LISTS_FILES : 0) |
                          (r->routing.n ? WK_RECORD_ROUTED : 0) |
                          (r->time_in_doubt ? WK_RECORD_TIME_IN_DOUBT : 0);

    wk_buf_u8(out, (uint8_t)(bits | (r->version ? RECORD_FORMAT_EDITED : RECORD_FORMAT)));
    wk_buf_u8(out, r->flags);
    wk_buf_u8(out, r->setting);
    wk_buf_u8(out, r->channel_type);
    wk_buf_u64(out, (uint64_t)r->message_id);
    wk_buf_u64(out, r->message_seq);
    wk_buf_u64(out, r->timestamp_ms);
    wk_buf_u32(out, r->expire_s);
    wk_buf_u32(out, r->client_seq);
    wk_buf_str16(out, r->channel_id);
    wk_buf_str16(out, r->from_uid);
    wk_buf_str16(out, r->client_msg_no);
    wk_buf_str16(out, r->topic);
    wk_buf_str16(out, r->stream_no);
    if (r->version) {
        wk_buf_u64(out, r->version);
        wk_buf_u64(out, r->updated_ms);
        wk_buf_str16(out, r->revoker);
        wk_buf_str16(out, r->original_digest);
    }
    if (r->routing.n)
        wk_buf_str16(out, r->routing);
    if (r->file_ids.n)
        wk_buf_str16(out, r->file_ids);
    wk_buf_bytes(out, r->payload.p, r->payload.n);
}

size_t wk_record_size(const struct wk_record *r)
{
    return RECORD_FIXED_BYTES + 5 * 2 + r->channel_id.n + r->from_uid.n + r->client_msg_no.n +
           r->topic.n + r->stream_no.n + r->payload.n + (r->file_ids.n ? 2 + r->file_ids.n : 0) +
           (r->routing.n ? 2 + r->routing.n : 0) +
           (r->version ? 2 * 8 + 2 * 2 + r->revoker.n + r->original_digest.n : 0);
}

int wk_record_decode(struct wk_record *out, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    const uint8_t first = wk_cursor_u8(&c);
    const unsigned format =
        first & ~(unsigned)(WK_RECORD_LISTS_FILES | WK_RECORD_TIME_IN_DOUBT | WK_RECORD_ROUTED);
    if (c.bad)
        return WKIM_EPROTO;
    if (format != RECORD_FORMAT && format != RECORD_FORMAT_EDITED)
        return WKIM_EVERSION;
    out->flags = wk_cursor_u8(&c);
    out->setting = wk_cursor_u8(&c);
    out->channel_type = wk_cursor_u8(&c);
    out->message_id = (int64_t)wk_cursor_u64(&c);
    out->message_seq = wk_cursor_u64(&c);
    out->timestamp_ms = wk_cursor_u64(&c);
    out->expire_s = wk_cursor_u32(&c);
    out->client_seq = wk_cursor_u32(&c);
    out->channel_id = wk_cursor_str16(&c);
    out->from_uid = wk_cursor_str16(&c);
    out->client_msg_no = wk_cursor_str16(&c);
    out->topic = wk_cursor_str16(&c);
    out->stream_no = wk_cursor_str16(&c);
    out->version = out->updated_ms = 0;
    out->revoker = out->original_digest = wk_slice(NULL, 0);
    if (format == RECORD_FORMAT_EDITED) {
        out->version = wk_cursor_u64(&c);
        out->updated_ms = wk_cursor_u64(&c);
        out->revoker = wk_cursor_str16(&c);
        out->original_digest = wk_cursor_str16(&c);
        c.bad |= out->version == 0;
    }
    out->time_in_doubt = first & WK_RECORD_TIME_IN_DOUBT;
    out->file_ids = out->routing = wk_slice(NULL, 0);
    if (first & WK_RECORD_ROUTED) {
        out->routing = wk_cursor_str16(&c);
        c.bad |= out->routing.n == 0;
    }
    if (first & WK_RECORD_LISTS_FILES) {
        out->file_ids = wk_cursor_str16(&c);
        c.bad |= out->file_ids.n == 0;
    }
    out->payload = wk_cursor_rest(&c);
    return c.bad ? WKIM_EPROTO : WKIM_OK;
}

void wk_record_patch(uint8_t *record, uint64_t message_seq, uint64_t timestamp_ms)
{
    wk_put_be64(record + WK_RECORD_SEQ_OFFSET, message_seq);
    wk_put_be64(record + WK_RECORD_TIMESTAMP_OFFSET, timestamp_ms);
}

bool wk_record_fits(const struct wk_record *r, wkim_slice channel, size_t payload_n, bool sealed,
                    uint8_t version_max)
{
    static const uint8_t key_room[32];
    const size_t strings = channel.n + 2 * r->from_uid.n + r->client_msg_no.n + r->topic.n;

    if (payload_n + strings + 128 <= WK_FRAME_BYTES_MAX) /* nearly always; saves the exact size */
        return true;
    const struct wk_packet p = {
        .type = WK_PACKET_RECV,
        .u.recv = { .setting = wk_recv_setting(r->setting, version_max, sealed),
                    .msg_key = wk_slice(key_room, sealed ? sizeof(key_room) : 0),
                    .from_uid = r->from_uid,
                    .channel_id = channel.n > r->from_uid.n ? channel : r->from_uid,
                    .client_msg_no = r->client_msg_no,
                    .topic = r->topic,
                    .payload = wk_slice(r->payload.p, payload_n) },
    };
    return wk_packet_size(&p, version_max) > 0;
}
