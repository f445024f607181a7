/* Random commands about profiles and reports. */
#include "commands.h"

#include "im/flag_requests.h"
#include "im/profile.h"
#include "im/report_requests.h"

static wkim_slice word(struct commands *c)
{
    static const char *const words[] = { "", "u0", "u1", "u2", "g0", "g1" };

    return c->named.id.p && commands_roll(c, 2) ? c->named.id : wk_str(words[commands_roll(c, 6)]);
}

static struct wk_channel_key key(struct commands *c)
{
    const uint8_t type = (uint8_t)(1 + commands_roll(c, 2));

    return c->named.id.p ? c->named : (struct wk_channel_key){ type, word(c) };
}

void commands_send_ban(struct commands *c, struct wk_buf *out)
{
    struct im_send_ban ban = { .key = key(c), .now_ms = c->now_ms };

    ban.on = commands_roll(c, 2);
    ban.compare = commands_roll(c, 2);
    ban.expected = commands_roll(c, 3);
    im_send_ban_encode(out, &ban);
}

void commands_profile(struct commands *c, struct wk_buf *out)
{
    struct im_profile_change change = { .key = key(c) };

    change.actor = word(c);
    change.how = (uint8_t)commands_roll(c, 5);
    change.fields = (uint8_t)commands_roll(c, 32);
    if (commands_roll(c, 4)) {
        change.to.flags = (uint8_t)commands_roll(c, 32);
        change.to.token_ms = commands_roll(c, 9);
        change.to.name = word(c);
        change.to.avatar = word(c);
    }
    im_profile_change_encode(out, &change);
}

void commands_report(struct commands *c, struct wk_buf *out)
{
    struct im_reported r = { .key = key(c), .reported_ms = c->now_ms };

    r.reporter = word(c);
    r.from_uid = word(c);
    r.payload = word(c);
    im_report_put_encode(out, &(struct im_report_put){ .notify = commands_roll(c, 2) });
    im_reported_encode(out, &r);
}

void commands_reports_drop(struct commands *c, struct wk_buf *out)
{
    const wkim_slice ids[] = { word(c), WK_LIT("ffffffffffffffff0000000000000000") };

    im_reports_drop_encode(out, &(struct im_reports_drop){ .ids = { .n = 2, .array = ids } });
}
