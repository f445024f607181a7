/* The calls of wkim/group.h, and the queries about a room that share their refusals. */
#include "node/api/target.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include "base/hex.h"
#include "crypto/crypto.h"
#include "im/channel/roles.h"
#include "im/profile.h"
#include "node/service/client.h"
#include "node/service/flags.h"
#include "node/service/people.h"
#include "node/service/rooms.h"

#define ID_BYTES 24 /* hexadecimal digits */

static const struct {
    int code;
    const char *name, *text;
} refusals[IM_GROUP_REFUSALS] = {
    [IM_GROUP_NO_ACCESS] = { WKIM_EDENIED, "channel_not_accessible",
                             "there is no such channel, or the user is banned or no member" },
    [IM_GROUP_ROLE_TOO_LOW] = { WKIM_EDENIED, "forbidden", "the user's role does not allow this" },
    [IM_GROUP_UNOWNED] = { WKIM_EDENIED, "forbidden",
                           "the group has no owner, so only the back-end can change it; its admins "
                           "mute with clients.adminsModerate" },
    [IM_GROUP_SILENCED] = { WKIM_EDENIED, "forbidden",
                            "the user is muted or banned, or the group is banned" },
    [IM_GROUP_NOT_OFFERED] = { WKIM_EDENIED, "forbidden",
                               "clients.channelTypes leaves out groups" },
    [IM_GROUP_NO_MEMBER] = { WKIM_ENOTFOUND, "member_not_found", "member is not in the group" },
    [IM_GROUP_FULL] = { WKIM_ECONFLICT, "group_full",
                        "uids would take the group above its max_members" },
    [IM_GROUP_MANY_ENTRIES] = { WKIM_ECONFLICT, "limit_reached",
                                "the group has too many admins and muted members, or too many stay "
                                "out" },
    [IM_GROUP_MANY_BANS] = { WKIM_ECONFLICT, "limit_reached", "the group has too many bans" },
    [IM_GROUP_OWNER_REQUIRED] = { WKIM_ECONFLICT, "owner_required",
                                  "member is the owner: give that role to another member first" },
    [IM_GROUP_OTHER_REQUEST] = { WKIM_ECONFLICT, "idempotency_conflict",
                                 "request_id was used with another name or other uids" },
    [IM_GROUP_NOT_OPEN] = { WKIM_EINVAL, "invalid_request",
                            "channel_type must be 2, or 9 for a room that is open" },
    [IM_GROUP_NOT_INVITED] = { WKIM_EDENIED, "channel_not_accessible",
                               "the invitation is wrong or has ended, or the user was removed "
                               "or banned" },
    [IM_GROUP_NEEDS_APPROVAL] = { WKIM_EDENIED, "approval_required",
                                  "this invitation needs approval: ask the group's owner" },
    [IM_GROUP_NEEDS_OWNER] = { WKIM_ECONFLICT, "owner_required",
                               "only a group with an owner can have an invitation" },
    [IM_GROUP_STARTS_CHAT] = { WKIM_EDENIED, "forbidden",
                               "clients.startChats is off, so only the back-end makes groups and "
                               "adds members" },
};

const wkim_group_result *wkim_reply_group_result(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_GROUP_RESULT ? &r->u.group_result : NULL;
}

const wkim_group *wkim_reply_group(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_GROUP ? &r->u.group : NULL;
}

const wkim_group_member *wkim_reply_group_member(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    const bool lists = r->answer == WK_ANSWER_GROUP || r->answer == WK_ANSWER_GROUP_MUTES;

    return lists && i < r->n_items ? (wkim_group_member *)r->items + i : NULL;
}

const wkim_room_state *wkim_reply_room_state(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_ROOM_STATE ? &r->u.room_state : NULL;
}

/* a->text has the code of a new invitation, which the reply takes over behind the slot's bytes. */
static int group_fill_result(const struct wk_api_call *a, struct wkim_reply *r)
{
    const size_t code_at = r->bytes.n;

    wk_buf_bytes(&r->bytes, a->text.p, a->text.n);
    struct wk_cursor c = wk_cursor(wk_slice(r->bytes.p, code_at));
    const wkim_slice id = wk_cursor_str(&c);
    wkim_slice *skipped = r->items = wk_calloc(WKIM_GROUP_UIDS_MAX + 1, sizeof(*skipped));
    size_t n = 0;

    if (!skipped || r->bytes.oom)
        return WKIM_EUNKNOWN;
    while (wk_cursor_left(&c) && (skipped[n] = wk_cursor_str(&c)).n && n < WKIM_GROUP_UIDS_MAX)
        n++;
    skipped[n] = wk_cursor_rest(&c); /* the causes, for wk_group_why_skipped */
    WK_REPLY_ANSWER(r, GROUP_RESULT, group_result, .channel_id = id, .skipped = skipped,
                    .n_skipped = n, .code = wk_slice(r->bytes.p + code_at, a->text.n));
    return WKIM_OK;
}

const char *wk_group_why_skipped(const wkim_group_result *result, size_t i)
{
    static const char *const names[IM_SKIPPED_CAUSES] = { "refused", "banned", "stays_out" };
    const wkim_slice causes = result->skipped[result->n_skipped];

    return i < causes.n && causes.p[i] < IM_SKIPPED_CAUSES ? names[causes.p[i]] : NULL;
}

static wkim_group_member group_member(struct im_entry s, uint64_t now_ms)
{
    return (wkim_group_member){ .size = sizeof(wkim_group_member),
                                .uid = s.uid,
                                .role = s.role,
                                .mute_until = im_is_muted(s, now_ms) ? (int64_t)s.mute_until : 0 };
}

/* a->text has the login_uid. */
static int group_fill_info(const struct wk_api_call *a, struct wkim_reply *r)
{
    struct im_group_joining info = { .member_count = a->call.number[0],
                                     .roles = wk_buf_slice(&r->bytes) };

    if (a->call.op == IM_GROUP_JOINING &&
        im_group_joining_decode(&info, wk_buf_slice(&r->bytes)) != WKIM_OK)
        return WKIM_EPROTO;
    struct im_roles roles = { .owned = false };
    if (info.roles.n && im_roles_decode(&roles, info.roles) != WKIM_OK)
        return WKIM_ECORRUPT; /* the leader runs a release that does not check its rows */
    const uint64_t now_ms = wk_clock_wall_ms(a->node->clock);
    const wkim_group_member own =
        group_member(im_roles_find(roles, wk_buf_slice(&a->text)), now_ms);
    const struct im_invite invite = im_invite_at(roles.invite, now_ms);
    struct wk_buf members = WK_BUF_INIT;
    struct im_entry s;

    for (struct wk_cursor c = wk_cursor(roles.entries); im_entry_next(&s, &c);) {
        const wkim_group_member m = group_member(s, now_ms);
        if (!s.absent && (m.role > WKIM_ROLE_MEMBER || m.mute_until))
            wk_buf_bytes(&members, &m, sizeof(m));
    }
    r->items = members.p;
    if (members.oom)
        return WKIM_ENOMEM;
    r->n_items = members.n / sizeof(own);
    WK_REPLY_ANSWER(r, GROUP, group, .owner = im_roles_owner(roles),
                    .member_count = info.member_count, .mute_until = own.mute_until,
                    .role = a->text.n ? own.role : 0, .max_members = roles.max_members,
                    .who_adds = roles.all_add ? WKIM_GROUP_ALL : WKIM_GROUP_ADMINS,
                    .who_sends = roles.admins_send ? WKIM_GROUP_ADMINS : WKIM_GROUP_ALL,
                    .history = info.history, .approval = invite.approval,
                    .expires_at = (int64_t)invite.expires_s, .code = invite.code, .url = roles.url);
    return WKIM_OK;
}

static int group_read_mutes(const struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_buf members = WK_BUF_INIT;
    wkim_slice last = WK_LIT("");
    struct im_entry s;

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes)); im_entry_next(&s, &c);) {
        const wkim_group_member m = group_member(s, 0); /* the leader has left out ended ones */

        wk_buf_bytes(&members, &m, sizeof(m));
        last = s.uid;
    }
    r->items = members.p;
    if (members.oom)
        return WKIM_ENOMEM;
    r->n_items = members.n / sizeof(wkim_group_member);
    r->answer = WK_ANSWER_GROUP_MUTES;
    WK_REPLY_PAGE(r, .cursor = a->call.number[0] ? last : WK_LIT(""),
                  .more = a->call.number[0] != 0);
    return WKIM_OK;
}

static int group_read_room(const struct wk_api_call *a, struct wkim_reply *r)
{
    struct im_room_state s;

    if (im_room_state_decode(&s, wk_buf_slice(&r->bytes)) != WKIM_OK)
        return WKIM_EPROTO;
    WK_REPLY_ANSWER(r, ROOM_STATE, room_state, .name = s.name, .avatar = s.avatar, .extra = s.extra,
                    .slow_mode = s.slow_mode, .mute_until = (int64_t)s.mute_until, .role = s.role,
                    .who_sends = s.admins_send ? WKIM_GROUP_ADMINS : WKIM_GROUP_ALL,
                    .slow_mode_left_ms = (uint32_t)a->call.number[0]);
    return WKIM_OK;
}

static int group_read_preview(struct wkim_reply *r)
{
    struct im_group_preview p;

    if (im_group_preview_decode(&p, wk_buf_slice(&r->bytes)) != WKIM_OK)
        return WKIM_EPROTO;
    WK_REPLY_ANSWER(r, GROUP, group, .owner = p.owner, .member_count = p.member_count,
                    .history = p.history, .approval = p.approval, .name = p.name,
                    .avatar = p.avatar, .extra = p.extra);
    return WKIM_OK;
}

static void group_fill_refusal(struct wk_api_call *a, struct wkim_reply *r)
{
    const uint64_t why = r->code == WKIM_EDENIED ? a->call.number[1] : 0;

    if (why == IM_GROUP_OVER_BUDGET) {
        wk_api_fill_over_budget(a, r);
    } else if (why && why < IM_GROUP_REFUSALS) {
        wk_reply_result(r, refusals[why].code, 0);
        r->refusal = refusals[why].name;
        (void)snprintf(r->text, sizeof(r->text), "%s", refusals[why].text);
    }
}

static void group_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    const bool reads = a->call.op == IM_GROUP_GET || a->call.op == IM_GROUP_JOINING;

    if (r->code == WKIM_OK)
        wk_reply_result(r, reads ? group_fill_info(a, r) : group_fill_result(a, r), 0);
    else
        group_fill_refusal(a, r);
}

static void group_fill_mutes(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        wk_reply_result(r, group_read_mutes(a, r), 0);
    else
        group_fill_refusal(a, r);
}

static void group_fill_room(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        wk_reply_result(r, group_read_room(a, r), 0);
    else
        group_fill_refusal(a, r);
}

static void group_fill_preview(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        wk_reply_result(r, group_read_preview(r), 0);
    else
        group_fill_refusal(a, r);
}

/* ---- arguments ------------------------------------------------------------------------------- */

static int group_check_user(const char *name, wkim_slice uid)
{
    const int rc = wk_api_check_uid(name, uid);

    return rc == WKIM_OK && (wkim_uid_check(uid) != WKIM_ID_FINE ||
                             wk_slice_eq(uid, WK_LIT(WKIM_SYSTEM_UID)))
               ? wk_refuse(WKIM_EINVAL, "%s has a uid that no user can have", name)
               : rc;
}

int wk_bans_are_stored(const wkim_node *n)
{
    return n->im->opt.source.members
               ? wk_refuse(WKIM_ECONFIG, "a data source supplies the bans (datasource.membersOn)")
               : WKIM_OK;
}

static int group_ready(const wkim_node *n, wkim_slice login_uid, bool live)
{
    const int rc = wk_api_started(n);

    if (rc == WKIM_OK && !live && n->im->opt.source.members)
        return wk_refuse(WKIM_ECONFIG, "a data source supplies the members (datasource.membersOn)");
    return rc == WKIM_OK && login_uid.n ? group_check_user("login_uid", login_uid) : rc;
}

/* Sorted, and each once. */
static int group_put_uids(struct wk_buf *out, const wkim_group_request *g)
{
    wkim_slice uids[WKIM_GROUP_UIDS_MAX];
    int rc = wk_api_check_count("uids", g->n_uids, WKIM_GROUP_UIDS_MAX);

    if (!g->n_uids && g->action != WKIM_GROUP_CREATE)
        return wk_refuse(WKIM_EINVAL, "uids is empty");
    if (rc == WKIM_OK)
        rc = wk_api_check_uids("uids", g->uids, g->n_uids);
    if (rc != WKIM_OK || !g->n_uids)
        return rc;
    memcpy(uids, g->uids, g->n_uids * sizeof(*uids));
    qsort(uids, g->n_uids, sizeof(*uids), wk_slice_order);
    for (size_t i = 0; rc == WKIM_OK && i < g->n_uids; i++) {
        if (g->action != WKIM_GROUP_REMOVE && g->action != WKIM_GROUP_UNBAN)
            rc = group_check_user("uids", uids[i]);
        if (!i || !wk_slice_eq(uids[i - 1], uids[i]))
            wk_buf_str(out, uids[i]);
    }
    return rc;
}

static int group_put_uid(struct wk_buf *out, const char *name, wkim_slice uid)
{
    const int rc = group_check_user(name, uid);

    if (rc == WKIM_OK)
        wk_buf_str(out, uid);
    return rc;
}

static int group_check_name(wkim_slice name)
{
    const int rc = wk_api_check_given("name", name.p, name.n);
    const char *problem =
        rc == WKIM_OK ? im_profile_problem(&(struct im_profile){ .name = name }) : NULL;

    return problem ? wk_refuse(WKIM_EINVAL, "%s", problem) : rc;
}

/* People paste a code together with the blanks and punctuation around it, which a browser may have
 * percent-encoded.  So the code is the first word that has its length.  Without one, as in a link
 * that was cut off, it goes on empty and matches none.  Keyboards and fonts turn it into capitals,
 * so *out is a copy in lower case, in `word`. */
static int group_take_code(wkim_slice *out, char word[IM_INVITE_CODE_BYTES], wkim_slice text)
{
    *out = WK_LIT("");
    if (!text.n)
        return wk_refuse(WKIM_EINVAL, "code is empty");
    const int rc = wk_api_check_given("code", text.p, text.n);

    for (size_t at = 0; rc == WKIM_OK && !out->n && at < text.n;) {
        size_t n = 0;

        while (at + n < text.n && text.p[at + n] < 0x80 && isalnum(text.p[at + n]))
            n++;
        if (n == IM_INVITE_CODE_BYTES) {
            for (size_t i = 0; i < n; i++)
                word[i] = (char)tolower(text.p[at + i]);
            *out = wk_slice(word, n);
        }
        at += n;
        at += at < text.n && text.p[at] == '%' ? strlen("%20") : 1;
    }
    return rc;
}

static int group_take_url(struct im_group_change *r, const wkim_group_request *g)
{
    const int rc = wk_api_check_given("url", g->url.p, g->url.n);
    const char *problem = rc == WKIM_OK ? im_group_url_problem(g->url) : NULL;

    r->sets_url = g->url.n || g->remove_url;
    r->url = g->url;
    if (problem)
        return wk_refuse(WKIM_EINVAL, "%s", problem);
    if (g->url.n && g->remove_url)
        return wk_refuse(WKIM_EINVAL, "give either url or remove_url");
    if (r->sets_url && r->key.type != WKIM_CHANNEL_GROUP)
        return wk_refuse(WKIM_EINVAL, "url is for groups, which have channel_type 2");
    return rc;
}

static int group_take_settings(struct im_group_change *r, const wkim_group_request *g)
{
    const int rc = group_take_url(r, g);

    if (rc != WKIM_OK)
        return rc;
    if ((uint32_t)g->who_adds > WKIM_GROUP_ADMINS)
        return wk_refuse(WKIM_EINVAL, "who_adds must be all or admins");
    if ((uint32_t)g->who_sends > WKIM_GROUP_ADMINS)
        return wk_refuse(WKIM_EINVAL, "who_sends must be all or admins");
    if ((uint32_t)g->history > WKIM_GROUP_HISTORY_JOINED)
        return wk_refuse(WKIM_EINVAL, "history must be all or joined");
    if (g->slow_mode < -1 || g->slow_mode > IM_SLOW_MODE_MAX_S)
        return wk_refuse(WKIM_EINVAL, "slow_mode is at most %d seconds", IM_SLOW_MODE_MAX_S);
    if (g->slow_mode && r->key.type != WKIM_CHANNEL_LIVE)
        return wk_refuse(WKIM_EINVAL, "slow_mode is for rooms, which have channel_type 9");
    r->who_adds = (uint8_t)g->who_adds;
    r->who_sends = (uint8_t)g->who_sends;
    r->history = (uint8_t)g->history;
    r->max_members = g->max_members;
    r->slow_mode = im_setting_to_log(wk_group_slow_mode_swap(g->slow_mode));
    return g->who_adds || g->who_sends || g->max_members || g->slow_mode || g->history ||
                   r->sets_url
               ? WKIM_OK
               : wk_refuse(WKIM_EINVAL,
                           "name who_adds, who_sends or max_members, or slow_mode, history or url");
}

/* Whether this kind of channel has the action. */
static int group_check_action(const wkim_node *n, const struct im_group_change *r)
{
    const bool live = r->key.type == WKIM_CHANNEL_LIVE;

    if (!live && r->action == WKIM_GROUP_CLEAR)
        return wk_refuse(WKIM_EINVAL, "channel_type must be 9: only a room can be cleared");
    if (live && r->action == WKIM_GROUP_REMOVE && !r->ban)
        return wk_refuse(WKIM_EINVAL,
                         "a room needs ban to remove a user, who could otherwise join again");
    if (!im_group_type_fits(r))
        return wk_refuse(WKIM_EINVAL, "channel_type must be 2: a room has no owner or member list");
    const bool bans_in_room = live && r->uids.n && r->action < WKIM_GROUP_INVITE &&
                              r->action != WKIM_GROUP_ROLE && r->action != WKIM_GROUP_MUTE;

    return bans_in_room && wk_bans_are_stored(n) != WKIM_OK ? WKIM_ECONFIG : WKIM_OK;
}

/* Checks and copies what the action reads. */
static int group_take(struct im_group_change *r, struct wk_buf *uids, const wkim_group_request *g)
{
    r->ban = (g->action == WKIM_GROUP_REMOVE || g->action == WKIM_GROUP_STAY_OUT) && g->ban;
    switch (g->action) {
    case WKIM_GROUP_CREATE:
    case WKIM_GROUP_ADD:
    case WKIM_GROUP_UNBAN:
    case WKIM_GROUP_REMOVE: return group_put_uids(uids, g);
    case WKIM_GROUP_JOIN:
    case WKIM_GROUP_STAY_OUT:
    case WKIM_GROUP_LEAVE: return group_put_uid(uids, "login_uid", g->login_uid);
    case WKIM_GROUP_ROLE:
        if (g->role < WKIM_ROLE_MEMBER || g->role > WKIM_ROLE_OWNER)
            return wk_refuse(WKIM_EINVAL, "role must be owner, admin or member");
        r->role = (uint8_t)g->role;
        return group_put_uid(uids, "member", g->member);
    case WKIM_GROUP_MUTE:
        if (wk_api_check_mute(g->mute_until) != WKIM_OK)
            return WKIM_EINVAL;
        r->mute_until = (uint64_t)wk_api_seconds(g->mute_until);
        return group_put_uid(uids, "member", g->member);
    case WKIM_GROUP_SETTINGS: return group_take_settings(r, g);
    case WKIM_GROUP_CLEAR:
        r->through_seq = g->through_seq;
        return g->through_seq ? WKIM_OK : wk_refuse(WKIM_EINVAL, "through_seq must be at least 1");
    case WKIM_GROUP_INVITE:
    case WKIM_GROUP_END_INVITE:
    case WKIM_GROUP_DISBAND: return WKIM_OK;
    default:
        return wk_refuse(WKIM_EINVAL, "action is %d, not one of enum wkim_group_action", g->action);
    }
}

/* ---- the calls ------------------------------------------------------------------------------- */

struct identity {
    uint8_t request[32];
    char id[ID_BYTES];
};

/* The id is random, so that nobody can claim it in advance, but lies in the slot of the request,
 * where a repeat looks for it.  r borrows from *out. */
static int group_identify(wkim_node *n, struct im_group_change *r, struct identity *out,
                          const wkim_group_request *g)
{
    uint8_t random[32] = { 0 }, next[32];
    const wkim_slice seed = wk_slice(random, sizeof(random));
    int rc = wk_api_check_given("request_id", g->request_id.p, g->request_id.n);

    if (rc == WKIM_OK)
        rc = wk_api_check_bytes("request_id", g->request_id.n, WKIM_REQUEST_ID_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = group_check_name(g->name);
    if (rc != WKIM_OK)
        return rc;
    if (g->channel_id.n)
        return wk_refuse(WKIM_EINVAL, "channel_id of a new group is chosen by the server");
    if (wk_clock_random(n->clock, random, sizeof(random)) != WKIM_OK)
        return wk_refuse(WKIM_EIO, "the system gives no random numbers");
    wk_hmac_sha256(out->request, r->actor.n ? r->actor : WK_LIT(WKIM_SYSTEM_UID),
                   g->request_id.n ? &g->request_id : &seed, 1);
    r->request = wk_slice(out->request, IM_GROUP_DIGEST_BYTES);
    r->content = wk_hash64(r->uids.p, r->uids.n, wk_hash64(g->name.p, g->name.n, 0));
    r->key.id = wk_slice(out->id, ID_BYTES);
    do {
        wk_sha256(next, &seed, 1);
        memcpy(random, next, sizeof(random));
        wk_hex_lower(out->id, random, ID_BYTES / 2);
    } while (wk_api_slot(n, r->key.id) != wk_api_slot(n, r->request));
    return WKIM_OK;
}

/* Appends an im_invite with a new code. */
static int group_new_invite(wkim_node *n, struct wk_buf *out, const wkim_group_request *g)
{
    const int64_t expires_s = wk_api_seconds(g->expires_at);
    uint8_t random[IM_INVITE_CODE_BYTES / 2];
    char code[IM_INVITE_CODE_BYTES];

    if (expires_s && expires_s <= (int64_t)(wk_clock_wall_ms(n->clock) / 1000))
        return wk_refuse(WKIM_EINVAL, "expires_at must be a Unix time in the future, or 0 (never)");
    if (wk_clock_random(n->clock, random, sizeof(random)) != WKIM_OK)
        return wk_refuse(WKIM_EIO, "the system gives no random numbers");
    wk_hex_lower(code, random, sizeof(random));
    im_invite_encode(out, &(struct im_invite){ .approval = g->approval != 0,
                                               .expires_s = (uint64_t)expires_s,
                                               .code = wk_slice(code, sizeof(code)) });
    return WKIM_OK;
}

static int group_send(wkim_node *n, const struct im_group_change *r, wkim_slice name, wkim_queue *q,
                      uint64_t tag)
{
    const uint16_t op = r->action == WKIM_GROUP_CREATE ? IM_GROUP_CREATE : IM_GROUP_CHANGE;
    const struct im_profile_change profile = {
        .key = r->key, .actor = r->actor, .fields = name.n ? WKIM_PROFILE_NAME : 0, .to.name = name
    };
    const wkim_slice code =
        r->action == WKIM_GROUP_INVITE ? im_invite_at(r->invite, 0).code : WK_LIT("");
    struct wk_api_call *a = NULL;
    struct wk_api_target t;
    int rc = wk_api_target(&t, n, r->key.type, r->key.id, r->actor);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_fini(&t.id);
    im_group_change_encode(&t.request, r);
    const size_t profile_at = t.request.n;
    if (op == IM_GROUP_CREATE)
        im_profile_change_encode(&t.request, &profile);
    rc = wk_api_prepare(&a, n, op, t.slot, &t.request, code, q, tag);
    if (a) {
        a->fill = group_fill;
        wk_api_moderate_profile(a, profile_at);
    }
    return rc;
}

int wkim_group_change(wkim_node *n, const wkim_group_request *request, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&request);
    struct wk_buf uids = WK_BUF_INIT, invite = WK_BUF_INIT;
    struct identity identity = { .id = "" };
    char code[IM_INVITE_CODE_BYTES];
    wkim_group_request g;
    int rc = WK_SIZED_IN(&g, request, "wkim_group_request");

    if (rc == WKIM_OK)
        rc = group_ready(n, g.login_uid, g.channel_type == WKIM_CHANNEL_LIVE);
    if (rc != WKIM_OK)
        return rc;
    struct im_group_change r = { .key = { g.channel_type ? g.channel_type : WKIM_CHANNEL_GROUP,
                                          g.channel_id },
                                 .actor = g.login_uid,
                                 .action = (uint8_t)g.action };
    rc = group_take(&r, &uids, &g);
    r.uids = wk_buf_slice(&uids);
    if (rc == WKIM_OK && g.action == WKIM_GROUP_JOIN)
        rc = group_take_code(&r.code, code, g.code);
    if (rc == WKIM_OK)
        rc = group_check_action(n, &r);
    if (rc == WKIM_OK && g.action == WKIM_GROUP_CREATE)
        rc = group_identify(n, &r, &identity, &g);
    if (rc == WKIM_OK && g.action == WKIM_GROUP_INVITE) {
        rc = group_new_invite(n, &invite, &g);
        r.invite = wk_buf_slice(&invite);
    }
    if (rc == WKIM_OK)
        rc = uids.oom || invite.oom ? wk_refuse(WKIM_ENOMEM, "out of memory")
                                    : group_send(n, &r, g.name, q, tag);
    wk_buf_fini(&uids);
    wk_buf_fini(&invite);
    return rc;
}

/* range: NULL for all entries. */
static int group_get(wkim_node *n, uint16_t op, wkim_slice login_uid, wkim_slice channel_id,
                     const struct im_uid_range *range, wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    int rc = group_ready(n, login_uid, false);

    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, WKIM_CHANNEL_GROUP, channel_id, login_uid);
    if (rc != WKIM_OK)
        return rc;
    im_group_read_encode(&t.request, &(struct im_group_read){ .key = t.key, .uid = login_uid });
    if (range)
        im_uid_range_encode(&t.request, range);
    wk_buf_fini(&t.id);
    return wk_api_send(n, op, t.slot, &t.request, WK_REPLY_NONE, group_fill, login_uid, q, tag);
}

int wkim_group_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_queue *q,
                   uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id);
    return group_get(n, IM_GROUP_GET, login_uid, channel_id, NULL, q, tag);
}

int wkim_group_joining(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_queue *q,
                       uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id);
    return group_get(n, IM_GROUP_JOINING, login_uid, channel_id, NULL, q, tag);
}

int wk_group_get_part(wkim_node *n, const struct wk_group_part *part, wkim_queue *q, uint64_t tag)
{
    return group_get(n, part->joining ? IM_GROUP_JOINING : IM_GROUP_GET, part->login_uid,
                     part->channel_id,
                     &(struct im_uid_range){ .first = part->first, .last = part->last }, q, tag);
}

/* `query` has the channel and the user as the caller named them. */
static int group_ask(wkim_node *n, uint16_t op, struct im_group_query query,
                     void (*fill)(struct wk_api_call *a, struct wkim_reply *r), wkim_queue *q,
                     uint64_t tag)
{
    struct wk_api_target t;
    int rc = group_ready(n, query.uid, query.key.type == WKIM_CHANNEL_LIVE);

    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, query.key.type, query.key.id, query.uid);
    if (rc != WKIM_OK)
        return rc;
    query.key = t.key;
    im_group_query_encode(&t.request, &query);
    return wk_api_target_send(&t, op, op == IM_LIVE_SENDERS ? WK_REPLY_NAMES : WK_REPLY_NONE, fill,
                              q, tag);
}

int wkim_group_mutes(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                     uint8_t channel_type, wkim_slice cursor, uint32_t limit, wkim_queue *q,
                     uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &cursor, &limit);
    const struct im_group_query query = { .key = { channel_type, channel_id },
                                          .uid = login_uid,
                                          .after = cursor,
                                          .limit = limit ? limit : WKIM_GROUP_UIDS_MAX };
    int rc = cursor.n ? wk_api_check_uid("cursor", cursor) : WKIM_OK;

    if (rc == WKIM_OK && limit > WKIM_GROUP_UIDS_MAX)
        rc = wk_refuse(WKIM_EINVAL, "limit is at most %d", WKIM_GROUP_UIDS_MAX);
    if (rc == WKIM_OK && channel_type != WKIM_CHANNEL_GROUP && channel_type != WKIM_CHANNEL_LIVE)
        rc = wk_refuse(WKIM_EINVAL, "channel_type must be 2 or 9");
    return rc == WKIM_OK ? group_ask(n, IM_GROUP_MUTES, query, group_fill_mutes, q, tag) : rc;
}

int wkim_group_preview(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_slice code,
                       wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &code);
    struct im_group_query query = { .key = { WKIM_CHANNEL_GROUP, channel_id }, .uid = login_uid };
    char word[IM_INVITE_CODE_BYTES];
    int rc = group_take_code(&query.code, word, code);

    return rc == WKIM_OK ? group_ask(n, IM_GROUP_PREVIEW, query, group_fill_preview, q, tag) : rc;
}

int wkim_room_state_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_queue *q,
                        uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id);
    const struct im_group_query query = { .key = { WKIM_CHANNEL_LIVE, channel_id },
                                          .uid = login_uid };

    return group_ask(n, IM_LIVE_STATE, query, group_fill_room, q, tag);
}

int wk_room_senders(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_slice uids,
                    wkim_queue *q, uint64_t tag)
{
    const struct im_group_query query = { .key = { WKIM_CHANNEL_LIVE, channel_id },
                                          .uid = login_uid,
                                          .uids = uids };

    return group_ask(n, IM_LIVE_SENDERS, query, group_fill_refusal, q, tag);
}
