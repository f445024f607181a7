#include "plugin/wire.h"

#include <wkim/error.h>

#include "base/cursor.h"

#define MAGIC "WUKONG"
#define MAGIC_BYTES 6
#define UNPACKED_EXTRA ((size_t)64 << 20) /* bounds what a list of empty items can allocate */

/* The frame's length is big-endian, but all integers inside it are little-endian. */
static uint64_t wire_get(struct wk_cursor *c, size_t width)
{
    const wkim_slice bytes = wk_cursor_bytes(c, width);
    uint64_t value = 0;

    for (size_t i = 0; i < bytes.n; i++)
        value |= (uint64_t)bytes.p[i] << 8 * i;
    return value;
}

static void wire_put(struct wk_buf *out, uint64_t value, size_t width)
{
    const uint64_t little = htole64(value);

    wk_buf_bytes(out, &little, width);
}

int64_t plugin_frame_size(wkim_slice head)
{
    struct wk_cursor c = wk_cursor(head);

    if (head.n && memcmp(head.p, MAGIC, head.n < MAGIC_BYTES ? head.n : MAGIC_BYTES) != 0)
        return -1;
    (void)wk_cursor_bytes(&c, MAGIC_BYTES);
    if (wk_cursor_u8(&c) == PLUGIN_HEARTBEAT)
        return MAGIC_BYTES + 1;
    const int64_t length = wk_cursor_u32(&c);
    return c.bad ? 0 : PLUGIN_HEAD_BYTES + length;
}

bool plugin_frame_decode(struct plugin_frame *f, wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    (void)wk_cursor_bytes(&c, MAGIC_BYTES);
    *f = (struct plugin_frame){ .type = wk_cursor_u8(&c) };
    if (f->type == PLUGIN_HEARTBEAT || f->type < PLUGIN_CONNECT || f->type > PLUGIN_MESSAGE)
        return !c.bad;
    (void)wk_cursor_u32(&c);
    f->id = wire_get(&c, 8);
    if (f->type == PLUGIN_CONNECT || f->type == PLUGIN_REQUEST)
        f->name = wk_cursor_bytes(&c, wire_get(&c, 2));
    else
        f->code = (uint32_t)wire_get(&c, f->type == PLUGIN_MESSAGE ? 4 : 1);
    if (f->type == PLUGIN_CONNECT)
        (void)wk_cursor_bytes(&c, wire_get(&c, 2)); /* an unused token */
    if (f->type == PLUGIN_RESPONSE || f->type == PLUGIN_MESSAGE)
        f->timestamp = wire_get(&c, 8);
    f->body = wk_cursor_bytes(&c, wire_get(&c, 4));
    return !c.bad;
}

void plugin_frame_encode(struct wk_buf *out, const struct plugin_frame *f)
{
    wk_buf_bytes(out, MAGIC, MAGIC_BYTES);
    wk_buf_u8(out, f->type);
    if (f->type == PLUGIN_HEARTBEAT)
        return;
    wk_buf_u32(out, 0);
    const size_t start = out->n;
    wire_put(out, f->id, 8);
    if (f->type == PLUGIN_CONNECT || f->type == PLUGIN_REQUEST) {
        wire_put(out, f->name.n, 2);
        wk_buf_bytes(out, f->name.p, f->name.n);
    } else {
        wire_put(out, f->code, f->type == PLUGIN_MESSAGE ? 4 : 1);
    }
    if (f->type == PLUGIN_CONNECT)
        wire_put(out, 0, 2);
    if (f->type == PLUGIN_RESPONSE || f->type == PLUGIN_MESSAGE)
        wire_put(out, f->timestamp, 8);
    wire_put(out, f->body.n, 4);
    wk_buf_bytes(out, f->body.p, f->body.n);
    const uint32_t length = htobe32((uint32_t)(out->n - start));
    if (!out->oom)
        memcpy(out->p + start - sizeof(length), &length, sizeof(length));
}

void plugin_pack(struct wk_buf *out, const ProtobufCMessage *message)
{
    if (wk_buf_reserve(out, protobuf_c_message_get_packed_size(message) + 1) == WKIM_OK)
        out->n += protobuf_c_message_pack(message, out->p + out->n);
    else
        out->oom = true;
}

static void *wire_alloc(void *arena, size_t n)
{
    return wk_arena_alloc(arena, n);
}

static void wire_keep(void *arena, void *p)
{
    (void)arena;
    (void)p;
}

/* protobuf-c takes field number 0 in an overlong tag, and packs it so that nobody can read it. */
static bool wire_has_field_0(const ProtobufCMessage *m)
{
    for (unsigned i = 0; m && i < m->n_unknown_fields; i++) {
        if (m->unknown_fields[i].tag == 0)
            return true;
    }
    for (unsigned i = 0; m && i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const void *member = (const char *)m + f->offset;
        const ProtobufCMessage *const *inner = member;
        size_t n = f->type == PROTOBUF_C_TYPE_MESSAGE;

        if (n && f->label == PROTOBUF_C_LABEL_REPEATED) {
            memcpy(&n, (const char *)m + f->quantifier_offset, sizeof(n));
            memcpy(&inner, member, sizeof(inner));
        }
        while (n--) {
            if (wire_has_field_0(inner[n]))
                return true;
        }
    }
    return false;
}

void *plugin_unpack(struct wk_arena *arena, const ProtobufCMessageDescriptor *type,
                    wkim_slice bytes)
{
    ProtobufCAllocator allocator = { wire_alloc, wire_keep, arena };

    wk_arena_init(arena, bytes.n + UNPACKED_EXTRA);
    ProtobufCMessage *message = protobuf_c_message_unpack(type, &allocator, bytes.n, bytes.p);
    return wire_has_field_0(message) ? NULL : message;
}
