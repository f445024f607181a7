/* Any bytes as a plugin's frame. An accepted frame survives encoding, and its body is tried as
 * the protobuf messages that plugins send. */
#include "base/error.h"
#include "plugin/wire.h"

static const ProtobufCMessageDescriptor *const types[] = {
    &pdk__plugin_info__descriptor,      &pdk__send_packet__descriptor,
    &pdk__send_req__descriptor,         &pdk__channels__descriptor,
    &pdk__history_batch__descriptor,    &pdk__http_response__descriptor,
    &pdk__forward_http_req__descriptor, &pdk__stream_write_req__descriptor,
};

static bool same(wkim_slice a, wkim_slice b)
{
    return a.n == b.n && (!a.n || memcmp(a.p, b.p, a.n) == 0);
}

static void check_body(const ProtobufCMessageDescriptor *type, wkim_slice body)
{
    struct wk_arena arena;
    struct wk_buf packed = { 0 };
    const ProtobufCMessage *message = plugin_unpack(&arena, type, body);

    if (message)
        plugin_pack(&packed, message);
    wk_arena_fini(&arena);
    if (packed.n) {
        WK_ASSERT(plugin_unpack(&arena, type, wk_slice(packed.p, packed.n)));
        wk_arena_fini(&arena);
    }
    wk_buf_fini(&packed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct plugin_frame f, again;
    struct wk_buf out = { 0 };
    const int64_t n = plugin_frame_size(wk_slice(data, size));

    WK_ASSERT(n != 0 || size < PLUGIN_HEAD_BYTES);
    for (size_t cut = 0; cut < size && cut <= PLUGIN_HEAD_BYTES; cut++) {
        const int64_t early = plugin_frame_size(wk_slice(data, cut));

        WK_ASSERT(early == 0 || early == n);
    }
    if (n <= 0 || n > (int64_t)size || !plugin_frame_decode(&f, wk_slice(data, (size_t)n)))
        return 0;
    plugin_frame_encode(&out, &f);
    WK_ASSERT(plugin_frame_size(wk_slice(out.p, out.n)) == (int64_t)out.n);
    WK_ASSERT(plugin_frame_decode(&again, wk_slice(out.p, out.n)));
    WK_ASSERT(again.type == f.type && again.id == f.id && again.code == f.code);
    WK_ASSERT(again.timestamp == f.timestamp);
    WK_ASSERT(same(again.name, f.name) && same(again.body, f.body));
    wk_buf_fini(&out);
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
        check_body(types[i], f.body);
    return 0;
}
