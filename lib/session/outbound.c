/* Encodes the server's packets into the output queue. */
#include "session/state.h"
#include "base/error.h"
#include "proto/hints.h"
#include "proto/json_check.h"

enum { VERDICT_NONE, VERDICT_OBJECT, VERDICT_OTHER }; /* of wk_session_recv_copy */
enum { LENGTH_MARK = 0, LENGTH_BYTES = 1 + sizeof(uint32_t) };

/* ---- queue ----------------------------------------------------------------------------------- */

/* Drops consumed bytes when they are at least half of the buffer, so that the bytes to move are
 * never more than those that were written. */
void wk_session_out_make_room(struct wk_session *s)
{
    if (s->out_head && !s->unsealed && s->out_head >= s->out.n - s->out_head) {
        wk_buf_consume(&s->out, s->out_head);
        s->out_head = 0;
    }
}

/* Called when the queue is empty.  A client in a conversation keeps a small buffer, so that answers
 * cost no allocation; most clients are idle most of the time, and keep none. */
static void outbound_out_release(struct wk_session *s)
{
    if (s->idle || s->out.cap > WK_SESSION_OUT_KEPT_MAX)
        wk_buf_fini(&s->out);
    wk_buf_clear(&s->out);
    s->out_head = 0;
}

void wk_session_discard(struct wk_session *s)
{
    wk_session_sealed(s);
    outbound_out_release(s);
    s->state = WK_SESSION_CLOSING;
}

int wk_session_queue_check(struct wk_session *s)
{
    if (s->out.n - s->out_head <= s->outbound_bytes_max)
        return WKIM_OK;
    wk_session_discard(s); /* the client does not read */
    return WKIM_EBUSY;
}

/* Scanning for the end of a frame would read an object payload again for each copy.  So in the
 * queue, such a frame follows its length, which is not sent. */
static int outbound_encode_with_length(struct wk_session *s, const struct wk_packet *p, bool has_id,
                                       wkim_slice id, unsigned dialect)
{
    const size_t start = s->out.n;

    wk_buf_u8(&s->out, LENGTH_MARK);
    wk_buf_u32(&s->out, 0);
    const int rc = s->out.oom ? WKIM_ENOMEM : wk_json_encode(&s->out, p, has_id, id, dialect);
    if (rc != WKIM_OK) {
        s->out.n = start;
        s->out.oom = false;
        return rc;
    }
    const uint32_t n = (uint32_t)(s->out.n - start - LENGTH_BYTES);
    memcpy(s->out.p + start + 1, &n, sizeof(n));
    return WKIM_OK;
}

static size_t outbound_take_json_length(struct wk_session *s)
{
    const wkim_slice rest = wk_session_out(s);
    uint32_t n;

    if (rest.p[0] != LENGTH_MARK)
        return wk_json_extent(rest);
    memcpy(&n, rest.p + 1, sizeof(n));
    s->out_head += LENGTH_BYTES;
    return n;
}

static int outbound_queue(struct wk_session *s, const struct wk_packet *p, bool has_id,
                          wkim_slice id, unsigned dialect)
{
    if (s->state == WK_SESSION_CLOSING)
        return WKIM_ESTOPPED;
    wk_session_out_make_room(s);
    const size_t start = s->out.n;
    const bool has_length =
        s->wire == WK_WIRE_JSON && s->framed && dialect & WK_JSON_OBJECT_PAYLOAD;
    int rc;

    if (has_length)
        rc = outbound_encode_with_length(s, p, has_id, id, dialect);
    else if (s->wire == WK_WIRE_JSON)
        rc = wk_json_encode(&s->out, p, has_id, id, dialect);
    else
        rc = wk_packet_encode(&s->out, p, s->version);
    if (rc && s->out.n == s->out_head)
        outbound_out_release(s);
    if (rc)
        return rc;
    s->idle = p->type == WK_PACKET_CONNACK || p->type == WK_PACKET_PONG;
    wk_session_count_out(s, p->type, s->out.n - start - (has_length ? LENGTH_BYTES : 0));
    return wk_session_queue_check(s);
}

int wk_session_queue(struct wk_session *s, const struct wk_packet *p, bool has_id, wkim_slice id)
{
    return outbound_queue(s, p, has_id, id, s->dialect);
}

int wk_session_next_frame(struct wk_session *s, wkim_slice *frame)
{
    const wkim_slice rest = wk_session_out(s);
    if (rest.n == 0) {
        outbound_out_release(s);
        *frame = rest;
        return 0;
    }
    const size_t n = s->wire == WK_WIRE_JSON ? outbound_take_json_length(s) : wk_frame_extent(rest);
    WK_ASSERT(n > 0 && n <= s->out.n - s->out_head);
    *frame = wk_slice(s->out.p + s->out_head, n);
    s->out_head += n;
    return 1;
}

wkim_slice wk_session_out(const struct wk_session *s)
{
    wk_session_sealed(s);
    const size_t n = s->out.n - s->out_head;
    return wk_slice(n ? s->out.p + s->out_head : NULL, n);
}

void wk_session_out_consume(struct wk_session *s, size_t n)
{
    WK_ASSERT(n <= s->out.n - s->out_head);
    s->out_head += n;
    if (s->out_head == s->out.n)
        outbound_out_release(s);
}

/* ---- RECV ------------------------------------------------------------------------------------ */

/* Writes the frame with room for the sealed payload and msgKey.  The sealer fills the room later;
 * without a sealer it is filled at once. */
static int outbound_recv_sealed(struct wk_session *s, struct wk_recv *r, wkim_slice plain,
                                uint8_t flags)
{
    static const char key_room[32];
    if (plain.n > WK_FRAME_BYTES_MAX)
        return WKIM_ETOOBIG;
    wk_session_out_make_room(s);
    size_t key_at;
    r->msg_key = wk_slice(key_room, sizeof(key_room));
    const size_t start = s->out.n, sealed_n = WK_SEALED_LEN(plain.n);
    int rc = wk_recv_encode_head(&s->out, r, flags, s->version, sealed_n, &key_at);
    if (rc == WKIM_OK && s->sealer) {
        const size_t sealed_at = s->out.n;
        s->out.n += sealed_n;
        wk_sealer_add(s->sealer, s, sealed_at, key_at, plain, r);
        wk_session_count_out(s, WK_PACKET_RECV, s->out.n - start);
        return wk_session_queue_check(s);
    }
    if (rc == WKIM_OK) {
        struct wk_recv_prefix prefix;
        wk_recv_prefix_make(&prefix, r);
        struct wk_seal_job job = { .cipher = &s->cipher,
                                   .plain = plain,
                                   .prefix = prefix.parts,
                                   .n_prefix = WK_RECV_PREFIX_PARTS,
                                   .sealed = (char *)s->out.p + s->out.n };
        rc = wk_seal_many(s->crypto, &job, 1);
        if (rc == WKIM_OK) {
            memcpy(s->out.p + key_at, job.msg_key, sizeof(job.msg_key));
            s->out.n += sealed_n;
            wk_session_count_out(s, WK_PACKET_RECV, s->out.n - start);
            return wk_session_queue_check(s);
        }
    }
    s->out.n = start;
    if (s->out.n == s->out_head)
        outbound_out_release(s);
    return rc;
}

void wk_session_expect(struct wk_session *s, size_t bytes)
{
    wk_session_out_make_room(s);
    (void)wk_buf_reserve(&s->out, WK_SEALED_LEN(bytes)); /* the RECVs report a lack of memory */
}

/* Threads that come at the same moment both check, and store the same verdict. */
static bool outbound_is_object(wkim_slice payload, _Atomic uint8_t *verdict)
{
    uint8_t known = atomic_load_explicit(verdict, memory_order_relaxed);

    if (known == VERDICT_NONE) {
        known = wk_json_is_payload_object(payload) ? VERDICT_OBJECT : VERDICT_OTHER;
        atomic_store_explicit(verdict, known, memory_order_relaxed);
    }
    return known == VERDICT_OBJECT;
}

int wk_session_recv(struct wk_session *s, const struct wk_record *r, wkim_slice from_uid,
                    wkim_slice channel_id, uint8_t flags)
{
    _Atomic uint8_t verdict = VERDICT_NONE;

    return wk_session_recv_copy(s, r, from_uid, channel_id, flags, &verdict);
}

int wk_session_recv_copy(struct wk_session *s, const struct wk_record *r, wkim_slice from_uid,
                         wkim_slice channel_id, uint8_t flags, _Atomic uint8_t *verdict)
{
    if (s->state != WK_SESSION_OPEN)
        return WKIM_ESTOPPED;
    s->idle = false;
    const bool stream = (r->setting & WKIM_SETTING_STREAM) != 0;
    const bool json = s->wire == WK_WIRE_JSON, sealed = s->encrypt && !json;
    struct wk_packet p = {
        .type = WK_PACKET_RECV,
        .flags = flags,
        .u.recv = { .setting = json ? r->setting
                                    : wk_recv_setting(r->setting, s->version, sealed),
                    .channel_type = r->channel_type,
                    .expire = r->expire_s,
                    .timestamp = (int32_t)(r->timestamp_ms / 1000),
                    .message_id = r->message_id,
                    .message_seq = r->message_seq,
                    .from_uid = from_uid,
                    .channel_id = channel_id,
                    .client_msg_no = r->client_msg_no,
                    .stream_no = stream ? r->stream_no : wk_slice(NULL, 0),
                    .topic = r->topic,
                    .routing = r->routing,
                    .payload = r->payload },
    };
    if (sealed)
        return outbound_recv_sealed(s, &p.u.recv, r->payload, flags);
    unsigned dialect = s->dialect;
    if (dialect & WK_JSON_VERSION_3 && outbound_is_object(r->payload, verdict))
        dialect |= WK_JSON_OBJECT_PAYLOAD;
    return outbound_queue(s, &p, false, wk_slice(NULL, 0), dialect);
}

/* ---- others ---------------------------------------------------------------------------------- */

int wk_session_event(struct wk_session *s, const struct wk_event *e)
{
    if (s->state != WK_SESSION_OPEN)
        return WKIM_ESTOPPED;
    if (s->wire == WK_WIRE_BINARY && !wk_packet_understood(WK_PACKET_EVENT, s->version))
        return WKIM_EUNSUPPORTED;
    struct wk_packet p = { .type = WK_PACKET_EVENT, .u.event = *e };
    if (!wk_hints_admit(&p.u.event, s->hints, s->shown))
        return WKIM_EUNSUPPORTED;
    return wk_session_queue(s, &p, false, wk_slice(NULL, 0));
}

void wk_session_warn(struct wk_session *s, uint8_t reason, wkim_slice text)
{
    const struct wk_packet p = { .type = WK_PACKET_DISCONNECT, .u.disconnect = { reason, text } };

    if (s->state == WK_SESSION_OPEN)
        (void)wk_session_queue(s, &p, false, wk_slice(NULL, 0));
}

void wk_session_disconnect(struct wk_session *s, uint8_t reason, wkim_slice text)
{
    wk_session_warn(s, reason, text);
    s->state = WK_SESSION_CLOSING;
}
