/* Random commands about single devices.  Few users and ids make them meet each other. */
#include "commands.h"
#include "im/device_rows.h"

static wkim_slice devices_uid(struct commands *c)
{
    static const char *const uids[] = { "u0", "u1", "u2" };

    return wk_str(uids[commands_roll(c, 3)]);
}

static wkim_slice devices_id(struct commands *c)
{
    return wk_slice("a long device id", 3 + commands_roll(c, 4));
}

void commands_device_set(struct commands *c, struct wk_buf *out)
{
    uint8_t digest[IM_TOKEN_DIGEST_BYTES];
    const wkim_slice uid = devices_uid(c);
    struct im_device d = { .id = devices_id(c), .signed_in_ms = c->now_ms };

    d.flag = commands_roll(c, 4);
    d.level = (uint8_t)commands_roll(c, 2);
    d.digest = im_token_digest(digest, d.id);
    im_device_change_put(out, uid, &d, WK_LIT(""));
}

void commands_device_out(struct commands *c, struct wk_buf *out)
{
    const wkim_slice uid = devices_uid(c);
    struct im_device d = { .id = devices_id(c), .revoked_ms = c->now_ms };

    d.flag = commands_roll(c, 4) ? commands_roll(c, 4) : IM_ANY_FLAG;
    d.state = commands_roll(c, 2) ? IM_DEVICE_BARRED : IM_DEVICE_SIGNED_OUT;
    im_device_change_put(out, uid, &d, WK_LIT("\x20lost"));
}

void commands_device_seen(struct commands *c, struct wk_buf *out)
{
    struct im_device_seen seen = { .uid = devices_uid(c), .now_ms = c->now_ms, .is_signed = true };

    seen.id = devices_id(c);
    seen.flag = (uint8_t)commands_roll(c, 4);
    seen.issued_ms = c->now_ms - commands_roll(c, 5000);
    im_device_seen_encode(out, &seen);
}
