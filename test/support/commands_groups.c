#include "commands.h"
#include "im/agent_requests.h"
#include "im/channel/roles.h"

#define roll(n) commands_roll(c, n)

static wkim_slice any_uid(struct commands *c)
{
    return wk_slice(&"u0u1u2u3u4"[2 * roll(5)], 2);
}

/* Makes some ADDs a JOIN, and some SETTINGS the start or end of an invitation.  r borrows from
 * *bytes. */
static void groups_invitation(struct im_group_change *r, struct wk_buf *bytes)
{
    const wkim_slice code =
        wk_slice(&"0123456789abcdef0123456789abcdef0"[r->role == 1], IM_INVITE_CODE_BYTES);

    if (r->action == WKIM_GROUP_ADD && r->actor.n && r->who_adds) {
        wk_buf_str(bytes, r->actor);
        r->action = WKIM_GROUP_JOIN;
        r->uids = wk_buf_slice(bytes);
        r->code = code;
    } else if (r->action == WKIM_GROUP_SETTINGS && r->who_adds) {
        const struct im_invite invite = { .approval = r->ban,
                                          .expires_s = r->mute_until,
                                          .code = code };
        im_invite_encode(bytes, &invite);
        r->action = r->who_sends ? WKIM_GROUP_INVITE : WKIM_GROUP_END_INVITE;
        r->invite = wk_buf_slice(bytes);
    }
}

void commands_group_change(struct commands *c, struct wk_buf *out)
{
    struct im_group_change r = { .now_ms = c->now_ms };
    uint8_t request[IM_GROUP_DIGEST_BYTES] = { (uint8_t)roll(4) };
    struct wk_buf uids = WK_BUF_INIT, invitation = WK_BUF_INIT;

    r.key = (struct wk_channel_key){ WKIM_CHANNEL_GROUP, wk_slice(&"g0g1g2g3"[2 * roll(4)], 2) };
    if (c->named.id.p)
        r.key = c->named;
    r.actor = roll(3) ? any_uid(c) : WK_LIT("");
    r.action = (uint8_t)(roll(40) ? 1 + roll(WKIM_GROUP_SETTINGS) : WKIM_GROUP_DISBAND);
    for (uint64_t n = 1 + roll(3); n; n--)
        wk_buf_str(&uids, any_uid(c));
    r.uids = r.admitted = wk_buf_slice(&uids);
    r.request = wk_slice(request, sizeof(request));
    r.role = (uint8_t)(1 + roll(3));
    r.mute_until = roll(3) ? c->now_ms / 1000 + roll(100) : 0;
    r.ban = !roll(10);
    r.who_adds = (uint8_t)roll(3);
    r.who_sends = (uint8_t)roll(3);
    r.max_members = roll(4) ? 0 : (uint32_t)(3 + roll(9));
    r.webhook = roll(2);
    /* Numbers that the action does not read choose the forms of levels 5 and 6. */
    const bool current = r.action != WKIM_GROUP_CREATE && request[0] % 2;
    if (current && r.action == WKIM_GROUP_LEAVE) {
        r.action = r.who_adds ? WKIM_GROUP_STAY_OUT : WKIM_GROUP_UNBAN;
        r.ban = r.who_sends;
    }
    if (current && !c->named.id.p && r.key.id.p[1] == '3' &&
        (r.action == WKIM_GROUP_MUTE || (r.action == WKIM_GROUP_ROLE && r.role != WKIM_ROLE_OWNER)))
        r.key.type = WKIM_CHANNEL_LIVE;
    if (current)
        groups_invitation(&r, &invitation);
    if (r.action == WKIM_GROUP_SETTINGS) {
        r.history = (uint8_t)(current ? r.role % 3 : 0);
        r.sets_url = current && !r.actor.n;
        r.url = r.sets_url && r.who_sends ? WK_LIT("https://example.com/") : WK_LIT("");
    }
    const struct im_heir heir = im_heir_of(WK_LIT("u1"), r.who_sends);
    const struct im_group_rules rules = { .current = true,
                                          .uninvites = r.action == WKIM_GROUP_REMOVE && r.who_adds,
                                          .admins_mute = r.webhook,
                                          .accounts = wk_slice(&heir, sizeof(heir)) };
    im_group_change_encode(out, &r);
    if (current)
        im_group_rules_encode(out, &rules);
    wk_buf_fini(&uids);
    wk_buf_fini(&invitation);
}

void commands_flags(struct commands *c, struct wk_buf *out, size_t start)
{
    const uint32_t flags = (uint32_t)roll(2048);
    const bool live = !c->named.id.p && (flags & 0xe2) == 0; /* three unused bits, not disbanded */
    if (live) {
        out->n = start;
        im_channel_key_encode(out, WKIM_CHANNEL_LIVE, WK_LIT("g3"));
    }
    wk_buf_u32(out, flags);
    wk_buf_u64(out, c->now_ms);
    if (live) {
        wk_buf_u8(out, true);
        wk_buf_u64(out, 0);
        wk_buf_u64(out, flags % 5);
        wk_buf_u64(out, flags % 7);
    }
}

void commands_agents_change(struct commands *c, struct wk_buf *out)
{
    struct im_agent_change r = { .key.type = WKIM_CHANNEL_AGENT_GROUP, .now_ms = c->now_ms };
    struct wk_buf members = WK_BUF_INIT;

    r.key.id = wk_slice(&"g0g1g2g3"[2 * roll(4)], 2);
    if (c->named.id.p)
        r.key = c->named;
    r.kind = (uint8_t)roll(IM_AGENTS_UPDATE + 1);
    r.max_agent_turns = (uint8_t)roll(3);
    r.max_hop_depth = (uint8_t)roll(3);
    for (uint64_t i = roll(5); i < 5; i += 1 + roll(3)) {
        struct im_agent_member m = { .uid = wk_slice(&"u0u1u2u3u4"[2 * i], 2) };

        m.attributes = (uint8_t)roll(WK_MEMBER_ATTRIBUTES + 1);
        m.given = (uint8_t)roll(WK_MEMBER_ATTRIBUTES + 1);
        im_agent_member_encode(&members, &m);
    }
    r.members = wk_buf_slice(&members);
    im_agent_change_encode(out, &r);
    wk_buf_fini(&members);
}
