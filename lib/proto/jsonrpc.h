/* JSON-RPC form of the client protocol.  Pure. */
#ifndef WK_PROTO_JSONRPC_H
#define WK_PROTO_JSONRPC_H
#include "base/json_write.h"
#include "base/mem.h"
#include "proto/packet.h"

/* How the frames to a client differ from those of WuKongIM 2. */
enum wk_json_dialect {
    /* The results of connect and send also have their members in snake_case.  A header has
     * redDot also when it is false, since Android's EasySDK takes an absent one for true. */
    WK_JSON_SNAKE_TWINS = 1,
    /* As in WuKongIM 3: a payload that is a JSON object is sent as one, a refused send is an error,
     * the system account's chat has a channelId, and connect returns serverKey and salt. */
    WK_JSON_VERSION_3 = 2,
    /* `setting` has `stream` also when it is false. */
    WK_JSON_ALWAYS_STREAM = 4,
    /* For one RECV: wk_json_is_payload_object has passed its payload. */
    WK_JSON_OBJECT_PAYLOAD = 8,
    /* The system account's fromUid is its uid, and not empty. */
    WK_JSON_NAMED_SYSTEM_SENDER = 16
};

enum wk_json_kind {
    WK_JSON_PACKET,      /* packet is filled */
    WK_JSON_ERROR        /* answer with wk_json_error(id, code, text); the object is consumed */
};
struct wk_json_in {
    uint8_t kind;
    bool has_id;         /* request: the answer carries id (may be empty: "" counts as a request) */
    wkim_slice id;
    struct wk_packet packet;
    bool generated_client_msg_no; /* SEND without clientMsgNo: the session makes one */
    bool snake_case;     /* CONNECT that has a member only under its name in snake_case */
    int32_t code;        /* ERROR: JSON-RPC code (-32700 ...) */
    bool fatal;          /* ERROR: the end of the object is unknown, close after the answer */
    char text[200];
};

/* Find and decode one object at the start of `in` (blanks before it are skipped).
 * > 0: bytes used (blanks included), *out filled; all slices live in `arena`.
 *   0: more bytes are needed.
 * < 0: WKIM_ETOOBIG (object over len_max or values_max, nested too deep, or over
 *      WK_JSON_PARSED_BYTES_MAX without its base64 payload), WKIM_ENOMEM.
 *
 * *scan remembers how far the text was read; zero it at the start of each object.  Each byte is
 * read once, however the stream is split.  Text that can never become an object is refused at
 * once. */
struct wk_json_scan {
    size_t at;
    uint32_t depth, objects; /* bit i: the bracket of depth i + 1 is an object's */
    uint32_t values, values_max; /* in objects and arrays; the caller sets the limit, 0: none */
    uint8_t expect;
    bool in_string, escaped, started;
};
wkim_ssize wk_json_decode(struct wk_json_in *out, wkim_slice in, struct wk_json_scan *scan,
                          size_t len_max, struct wk_arena *arena);

/* Bytes of the object at the start of `in` (blanks before it included); 0 when it is not whole. */
size_t wk_json_extent(wkim_slice in);

/* Append one compact object: answers (CONNACK, SENDACK, PONG, and DISCONNECT acknowledgement) with
 * id, notifications (RECV, EVENT, DISCONNECT) without.  WKIM_OK; WKIM_EUNSUPPORTED when the packet
 * has no JSON form; WKIM_ETOOBIG over WK_JSON_OUT_BYTES_MAX; WKIM_ENOMEM.  On failure nothing is
 * appended. */
int wk_json_encode(struct wk_buf *out, const struct wk_packet *p, bool has_id, wkim_slice id,
                   unsigned dialect);
int wk_json_error(struct wk_buf *out, bool has_id, wkim_slice id, int32_t code, const char *text);
#endif
