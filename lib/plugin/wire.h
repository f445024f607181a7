/* The plugin protocol without I/O: frames, and helpers for the protobuf messages inside them. */
#ifndef WK_PLUGIN_WIRE_H
#define WK_PLUGIN_WIRE_H

#include <pdk.pb-c.h>

#include "base/buf.h"
#include "base/mem.h"

#define PLUGIN_HEAD_BYTES 11

enum plugin_frame_type {
    PLUGIN_CONNECT = 1,
    PLUGIN_CONNACK = 2,
    PLUGIN_REQUEST = 3,
    PLUGIN_RESPONSE = 4,
    PLUGIN_HEARTBEAT = 5,
    PLUGIN_MESSAGE = 6
};
enum plugin_status { PLUGIN_OK = 0, PLUGIN_ERROR = 1, PLUGIN_NOT_FOUND = 2 };
enum plugin_message_type { PLUGIN_MESSAGE_PERSIST_AFTER = 2, PLUGIN_MESSAGE_RECEIVE = 3 };

struct plugin_frame {
    uint8_t type;
    uint32_t code; /* the status of a connack or response, or the type of a message */
    uint64_t id, timestamp;
    wkim_slice name; /* the plugin number of a connect, or the path of a request */
    wkim_slice body;
};

/* The size of the frame that starts with `head`; 0 if more bytes are needed, -1 if it is none. */
int64_t plugin_frame_size(wkim_slice head);
/* Borrows from `bytes`, one whole frame.  A frame of an unknown type has only its type set. */
bool plugin_frame_decode(struct plugin_frame *f, wkim_slice bytes);
void plugin_frame_encode(struct wk_buf *out, const struct plugin_frame *f);

/* Appends.  Two encodings in a row are one message with the list items of both. */
void plugin_pack(struct wk_buf *out, const ProtobufCMessage *message);
/* Initializes `arena`, which holds the result and must be finished.  NULL: malformed. */
void *plugin_unpack(struct wk_arena *arena, const ProtobufCMessageDescriptor *type,
                    wkim_slice bytes);

static inline wkim_slice plugin_slice(ProtobufCBinaryData data)
{
    return wk_slice(data.len ? data.data : (const uint8_t *)"", data.len);
}

static inline ProtobufCBinaryData plugin_bytes(wkim_slice s)
{
    const union {
        const uint8_t *given;
        uint8_t *unqualified; /* packing only reads it */
    } p = { s.p };

    return (ProtobufCBinaryData){ s.n, p.unqualified };
}

/* For optional strings: Go rejects a whole message if one of its strings is not UTF-8. */
static inline ProtobufCBinaryData plugin_text(wkim_slice s)
{
    return plugin_bytes(wk_slice_is_utf8(s) ? s : WK_LIT(""));
}

#endif
