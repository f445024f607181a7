/* The routes below /group. */
#include "http/api/group.h"

#include "http/answer.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/api/profile.h"
#include "http/api/reactions.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/client.h"
#include "node/service/flags.h"
#include "node/service/rooms.h"

#include <wkim/group.h>
#include <wkim/room.h>

#define ABSENT INT64_MIN
#define PAGE_MAX 200

struct group_body {
    wkim_slice login_uid, channel_id, name, request_id, member, role, who_adds, who_sends, cursor;
    wkim_slice history, code, url;
    struct wk_strs uids, include;
    int64_t mute_until, max_members, slow_mode, expires_at;
    uint64_t through_seq;
    const json_t *ban, *stay_out, *on, *approval;
    uint32_t limit;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct group_body, name, kind)
#define GROUP F(login_uid, STR), F(channel_id, STR), F(channel_type, U8)
static const struct wk_field name_fields[] = { GROUP };
static const struct wk_field create_fields[] = { F(login_uid, STR), F(name, STR), F(uids, STRS),
                                                 F(request_id, STR) };
static const struct wk_field add_fields[] = { GROUP, F(uids, STRS) };
static const struct wk_field remove_fields[] = { GROUP, F(uids, STRS), F(ban, BOOL) };
static const struct wk_field member_fields[] = { GROUP, F(member, STR), F(role, STR),
                                                 F(mute_until, I64) };
static const struct wk_field settings_fields[] = {
    GROUP,           F(who_adds, STR), F(who_sends, STR), F(max_members, I64), F(slow_mode, I64),
    F(history, STR), F(url, STR)
};
static const struct wk_field leave_fields[] = { GROUP, F(stay_out, BOOL) };
static const struct wk_field bans_fields[] = { GROUP, F(cursor, STR), F(limit, U32) };
static const struct wk_field clear_fields[] = { GROUP, F(through_seq, U64) };
static const struct wk_field info_fields[] = { GROUP, F(include, STRS) };
static const struct wk_field invite_fields[] = { GROUP, F(on, BOOL), F(expires_at, I64),
                                                 F(approval, BOOL) };
static const struct wk_field code_fields[] = { GROUP, F(code, STR) };
WK_BODY(group_info, "group", info_fields);
WK_BODY(group_invite, "group_invite", invite_fields);
WK_BODY(group_code, "group_code", code_fields);
WK_BODY(room_clear, "room_clear", clear_fields);
WK_BODY(group_leave, "group", leave_fields);
WK_BODY(group_bans, "group_bans", bans_fields);
WK_BODY(group_name, "group", name_fields);
WK_BODY(group_create, "group_create", create_fields);
WK_BODY(group_add, "group_add", add_fields);
WK_BODY(group_remove, "group_remove", remove_fields);
WK_BODY(group_member, "group_member", member_fields);
WK_BODY(group_settings, "group_settings", settings_fields);

/* By enum wkim_group_action, wkim_role, wkim_group_who and wkim_group_history. */
static const char *const routes[] = { "", "create",   "add",     "remove", "leave", "member",
                                      "", "settings", "disband", "unban",  NULL };
static const char *const roles[] = { "", "member", "admin", "owner", NULL };
static const char *const whos[] = { "", "all", "admins", NULL };
static const char *const histories[] = { "", "all", "joined", NULL };

const char *wk_group_who(int who)
{
    return whos[who];
}

static bool group_decode(struct wk_req *r, struct group_body *b)
{
    *b = (struct group_body){ .channel_type = WKIM_CHANNEL_GROUP,
                              .mute_until = ABSENT,
                              .max_members = ABSENT,
                              .slow_mode = ABSENT };
    if (wk_decode_object(r, r->route->body, b) != WKIM_OK)
        return false;
    return wk_coded_require(
        r, b->channel_type == WKIM_CHANNEL_GROUP || b->channel_type == WKIM_CHANNEL_LIVE,
        "channel_type must be 2, or 9 for a room");
}

static bool group_require_no_room(struct wk_req *r, const struct group_body *b)
{
    return wk_coded_require(r, b->channel_type == WKIM_CHANNEL_GROUP,
                            "channel_type must be 2: a room is open to all, without invitations");
}

static void group_call(struct wk_req *r, void (*then)(struct wk_http_call *, const wkim_reply *),
                       int rc)
{
    if (rc == WKIM_ECONFIG)
        wk_answer_coded(r, 404, "not_configured", wkim_last_error()->text);
    else
        wk_coded_call(r, then, rc);
}

static void group_put_causes(struct wk_jsonbuf *b, const wkim_group_result *result)
{
    const char *cause;

    wk_jsonbuf_lit(b, ",\"skipped_because\":[");
    for (size_t i = 0; (cause = wk_group_why_skipped(result, i)); i++) {
        wk_jsonbuf_str(b, wk_str(cause));
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

static void group_on_added(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_group_result *result = wkim_reply_group_result(reply);
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '{');
    if (c->req->route->body == &wk_body_group_create) {
        wk_jsonbuf_lit(&b, "\"channel_id\":");
        wk_jsonbuf_str(&b, result->channel_id);
        wk_jsonbuf_lit(&b, ",\"channel_type\":2,");
    }
    wk_jsonbuf_lit(&b, "\"skipped\":[");
    for (size_t i = 0; i < result->n_skipped; i++) {
        wk_jsonbuf_str(&b, result->skipped[i]);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_char(&b, ']');
    if (c->req->route->body != &wk_body_group_create && wk_group_why_skipped(result, 0))
        group_put_causes(&b, result);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

void wk_api_group_change(struct wk_req *r)
{
    const int32_t action = wk_text_choice(routes, wk_str(r->route->path + strlen("/group/")));
    const bool adds = action == WKIM_GROUP_CREATE || action == WKIM_GROUP_ADD;
    struct group_body b;

    if (!group_decode(r, &b))
        return;
    const bool mutes = b.mute_until != ABSENT, limits = b.max_members != ABSENT;
    const bool slows = b.slow_mode != ABSENT;
    if (!wk_coded_require(r, !mutes || !b.role.p, "give either role or mute_until, not both") ||
        !wk_coded_require(r, !limits || (b.max_members > 0 && b.max_members <= UINT32_MAX),
                          "max_members must be 1 to 4294967295") ||
        !wk_coded_require(r, !slows || b.slow_mode >= 0, "slow_mode must be 0 to 3600 seconds"))
        return;
    const wkim_group_request request = {
        .size = sizeof(request),
        .action = mutes        ? WKIM_GROUP_MUTE
                  : b.stay_out ? WKIM_GROUP_STAY_OUT
                               : action,
        .login_uid = b.login_uid,
        .channel_id = b.channel_id,
        .channel_type = b.channel_type,
        .name = b.name,
        .request_id = b.request_id,
        .uids = b.uids.p,
        .n_uids = b.uids.n,
        .member = b.member,
        .mute_until = mutes ? b.mute_until : 0,
        .role = wk_text_choice(roles, b.role),
        .who_adds = wk_text_choice(whos, b.who_adds),
        .who_sends = wk_text_choice(whos, b.who_sends),
        .max_members = limits ? (uint32_t)b.max_members : 0,
        .ban = json_is_true(b.ban) || json_is_true(b.stay_out),
        .slow_mode = wk_group_slow_mode_swap(slows ? b.slow_mode : -1),
        .history = wk_text_choice(histories, b.history),
        .url = b.url,
        .remove_url = b.url.p && !b.url.n,
    };

    group_call(r, adds ? group_on_added : wk_coded_then_ok,
               wkim_group_change(wk_req_node(r), &request, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_client_room_clear(struct wk_req *r)
{
    struct group_body b;

    if (!group_decode(r, &b))
        return;
    const wkim_group_request request = { .size = sizeof(request),
                                         .action = WKIM_GROUP_CLEAR,
                                         .login_uid = b.login_uid,
                                         .channel_id = b.channel_id,
                                         .channel_type = b.channel_type,
                                         .through_seq = b.through_seq };
    group_call(r, wk_coded_then_ok,
               wkim_group_change(wk_req_node(r), &request, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* A room is described as a group without an owner or members, so that clients read both alike. */
static wkim_group group_of_reply(const wkim_reply *reply)
{
    const wkim_room_state *room = wkim_reply_room_state(reply);

    if (!room)
        return *wkim_reply_group(reply);
    return (wkim_group){ .who_adds = WKIM_GROUP_ADMINS,
                         .who_sends = room->who_sends,
                         .role = room->role,
                         .mute_until = room->mute_until };
}

static void group_put_room(struct wk_jsonbuf *b, const wkim_room_state *room)
{
    const wkim_profile profile = { .name = room->name,
                                   .avatar = room->avatar,
                                   .extra = room->extra };

    wk_jsonbuf_member_u64(b, "slow_mode", room->slow_mode);
    wk_jsonbuf_member_u64(b, "slow_mode_left_ms", room->slow_mode_left_ms);
    wk_jsonbuf_char(b, ',');
    wk_profile_json(b, &profile);
}

static bool group_includes_joining(const struct group_body *b)
{
    return wk_include_bits(&b->include) & WK_INCLUDE_JOINING;
}

static void group_put_joining(struct wk_jsonbuf *b, const wkim_group *g)
{
    wk_jsonbuf_member_cstr(b, "history", histories[g->history]);
    if (!g->code.n)
        return;
    wk_jsonbuf_lit(b, ",\"invite\":{\"code\":");
    wk_jsonbuf_str(b, g->code);
    wk_jsonbuf_member_u64(b, "expires_at", (uint64_t)g->expires_at);
    wk_jsonbuf_lit(b, g->approval ? ",\"approval\":true}" : ",\"approval\":false}");
}

static void group_on_info(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    const wkim_group group = group_of_reply(reply), *g = &group;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"owner\":");
    wk_jsonbuf_str(&b, g->owner);
    wk_jsonbuf_member_cstr(&b, "who_adds", whos[g->who_adds]);
    wk_jsonbuf_member_cstr(&b, "who_sends", whos[g->who_sends]);
    wk_jsonbuf_member_u64(&b, "max_members", g->max_members);
    wk_jsonbuf_member_u64(&b, "member_count", g->member_count);
    wk_jsonbuf_member_cstr(&b, "role", roles[g->role]);
    wk_jsonbuf_lit(&b, ",\"mute_until\":");
    wk_jsonbuf_i64(&b, g->mute_until);
    if (g->url.n) {
        wk_jsonbuf_lit(&b, ",\"url\":");
        wk_jsonbuf_str(&b, g->url);
    }
    if (wkim_reply_room_state(reply))
        group_put_room(&b, wkim_reply_room_state(reply));
    if (group_includes_joining(c->req->state))
        group_put_joining(&b, g);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

static void group_on_asker_of_bans(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct group_body *b = c->req->state;

    if (wk_coded_failed(c, reply))
        return;
    const wkim_group g = group_of_reply(reply);
    const bool has_admins = g.owner.n || b->channel_type == WKIM_CHANNEL_LIVE;
    if (b->login_uid.n && (g.role < WKIM_ROLE_ADMIN || !has_admins))
        wk_answer_coded(c->req, 403, "forbidden",
                        "only admins of a group with an owner see its bans, or those of a room");
    else
        wk_profile_list_denied(c->req, b->channel_id, b->channel_type, b->cursor, b->limit);
}

static int group_get(struct wk_req *r, const struct group_body *b)
{
    wkim_node *n = wk_req_node(r);
    const struct wk_group_part part = { .login_uid = b->login_uid,
                                        .channel_id = b->channel_id,
                                        .joining = group_includes_joining(b) };

    if (part.joining || b->channel_type == WKIM_CHANNEL_GROUP)
        return wk_group_get_part(n, &part, wk_req_queue(r), WKIM_TAG(&r->call));
    if (r->route->body == &wk_body_group_bans && wk_bans_are_stored(n) != WKIM_OK)
        return WKIM_ECONFIG;
    return wkim_room_state_get(n, b->login_uid, b->channel_id, wk_req_queue(r), WKIM_TAG(&r->call));
}

void wk_api_group_read(struct wk_req *r)
{
    struct group_body *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (group_decode(r, b) && (!group_includes_joining(b) || group_require_no_room(r, b)))
        group_call(r,
                   r->route->body == &wk_body_group_bans ? group_on_asker_of_bans : group_on_info,
                   group_get(r, b));
}

static void group_on_mutes(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_group_member *m;
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"mutes\":[");
    for (size_t i = 0; (m = wkim_reply_group_member(reply, i)); i++) {
        wk_jsonbuf_lit(&b, "{\"uid\":");
        wk_jsonbuf_str(&b, m->uid);
        wk_jsonbuf_lit(&b, ",\"mute_until\":");
        wk_jsonbuf_i64(&b, m->mute_until);
        wk_jsonbuf_lit(&b, "},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"next_cursor\":");
    wk_jsonbuf_str(&b, wkim_reply_page(reply)->cursor);
    wk_jsonbuf_lit(&b, wkim_reply_page(reply)->more ? ",\"more\":1}" : ",\"more\":0}");
    wk_answer_json(c->req, &b);
}

void wk_api_group_mutes(struct wk_req *r)
{
    struct group_body b;

    if (group_decode(r, &b))
        group_call(r, group_on_mutes,
                   wkim_group_mutes(wk_req_node(r), b.login_uid, b.channel_id, b.channel_type,
                                    b.cursor, b.limit && b.limit < PAGE_MAX ? b.limit : PAGE_MAX,
                                    wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- invitations ----------------------------------------------------------------------------- */

/* Answers with the new code, if the action has made one. */
static void group_on_invitation(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_group_result *result = wkim_reply_group_result(reply);
    struct wk_jsonbuf b;

    if (!result || !result->code.n) {
        wk_coded_then_ok(c, reply);
        return;
    }
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"code\":");
    wk_jsonbuf_str(&b, result->code);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

/* /group/invite and /group/join */
void wk_api_group_invitation(struct wk_req *r)
{
    struct group_body b;

    if (!group_decode(r, &b) || !group_require_no_room(r, &b))
        return;
    const wkim_group_request request = {
        .size = sizeof(request),
        .action = r->route->body == &wk_body_group_code ? WKIM_GROUP_JOIN
                  : json_is_false(b.on)                 ? WKIM_GROUP_END_INVITE
                                                        : WKIM_GROUP_INVITE,
        .login_uid = b.login_uid,
        .channel_id = b.channel_id,
        .code = b.code,
        .expires_at = b.expires_at,
        .approval = json_is_true(b.approval),
    };
    group_call(r, group_on_invitation,
               wkim_group_change(wk_req_node(r), &request, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void group_on_preview(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_group *g = wkim_reply_group(reply);
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"profile\":{");
    wk_profile_json(&b, &(wkim_profile){ .name = g->name, .avatar = g->avatar, .extra = g->extra });
    wk_jsonbuf_char(&b, '}');
    wk_jsonbuf_member_u64(&b, "member_count", g->member_count);
    wk_jsonbuf_member_cstr(&b, "history", histories[g->history]);
    wk_jsonbuf_lit(&b, g->approval ? ",\"approval\":true,\"owner\":" : ",\"approval\":false");
    if (g->approval)
        wk_jsonbuf_str(&b, g->owner);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

void wk_api_group_preview(struct wk_req *r)
{
    struct group_body b;

    if (group_decode(r, &b) && group_require_no_room(r, &b))
        group_call(r, group_on_preview,
                   wkim_group_preview(wk_req_node(r), b.login_uid, b.channel_id, b.code,
                                      wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- roles in member lists ------------------------------------------------------------------- */

struct loading {
    struct wk_http_call call; /* first */
    void (*then)(struct wk_req *r);
};

static void group_on_loaded(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;

    if (wkim_reply_code(reply) != WKIM_EDENIED) {
        if (wk_answer_failed(c, reply))
            return;
        r->group = r->thread->reply;
        r->thread->reply = NULL;
    }
    ((struct loading *)c)->then(r);
}

void wk_group_load(struct wk_req *r, wkim_slice first, wkim_slice last,
                   void (*then)(struct wk_req *r))
{
    const struct wk_group_part part = { .login_uid = r->user,
                                        .channel_id = wk_req_query(r, "channel_id"),
                                        .first = first,
                                        .last = last };
    struct loading *l = wk_req_alloc(r, sizeof(*l));

    if (!l) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    *l = (struct loading){ .call.req = r, .then = then };
    const int rc =
        wk_req_query_u8(r, "channel_type") != WKIM_CHANNEL_GROUP
            ? WKIM_EUNSUPPORTED
            : wk_group_get_part(wk_req_node(r), &part, wk_req_queue(r), WKIM_TAG(&l->call));
    /* What is wrong with the channel's name is for the route to say. */
    if (rc == WKIM_EUNSUPPORTED || rc == WKIM_ECONFIG || rc == WKIM_EINVAL || rc == WKIM_ETOOBIG)
        then(r);
    else
        wk_req_call(&l->call, group_on_loaded, rc);
}

const char *wk_group_role(const struct wk_req *r, wkim_slice uid, int64_t *mute_until)
{
    const wkim_group_member *m;
    size_t i = 0;

    if (!r->group || !wkim_reply_count(r->group))
        return NULL;
    while ((m = wkim_reply_group_member(r->group, i)) && !wk_slice_eq(m->uid, uid))
        i++;
    *mute_until = m ? m->mute_until : 0;
    return roles[m ? m->role : WKIM_ROLE_MEMBER];
}
