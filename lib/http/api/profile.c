/* People: profiles, blocks, privacy, presence and /message/report. */
#include "http/api/profile.h"

#include <wkim/channel.h>

#include "http/answer.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/client/client.h"
#include "http/route.h"
#include "node/service/people.h"

#define PAGE_MAX 200

struct people_body {
    wkim_slice login_uid, uid, channel_id, name, avatar, extra, cursor, who_may_write, reason;
    struct wk_strs uids;
    struct wk_objects channels; /* of wkim_profile */
    struct wk_decimal message_id;
    const json_t *enforce, *name_locked;
    uint32_t limit;
    uint8_t channel_type;
    bool has_login_uid; /* and not only uid, which is copied there */
};

#define F(name, kind) WK_FIELD(struct people_body, name, kind)
#define TEXT(name) WK_FIELD_WITH(struct people_body, name, STR, WK_FIELD_TEXT)
#define USER F(login_uid, STR), F(uid, STR)
#define CHANNEL F(channel_id, STR), F(channel_type, U8)
static const struct wk_field channel_fields[] = { WK_FIELD(wkim_profile, channel_id, STR),
                                                  WK_FIELD(wkim_profile, channel_type, U8) };
static const struct wk_field set_fields[] = {
    USER, CHANNEL, TEXT(name), TEXT(avatar), TEXT(extra), F(name_locked, BOOL), F(enforce, BOOL)
};
static const struct wk_field get_fields[] = {
    USER,
    F(uids, STRS),
    { "channels", WK_FIELD_OBJECTS, offsetof(struct people_body, channels), channel_fields,
      WK_COUNT(channel_fields), sizeof(wkim_profile), 0 },
};
static const struct wk_field others_fields[] = { USER, F(uids, STRS) };
static const struct wk_field blocked_fields[] = { USER, F(cursor, STR), F(limit, U32) };
static const struct wk_field privacy_fields[] = { USER, F(who_may_write, STR) };
static const struct wk_field report_fields[] = { USER, CHANNEL, F(message_id, DECIMAL),
                                                 TEXT(reason) };
WK_BODY(profile_set, "profile_set", set_fields);
WK_BODY(profiles, "profiles", get_fields);
WK_BODY(other_users, "other_users", others_fields);
WK_BODY(user_blocked, "user_blocked", blocked_fields);
WK_BODY(user_privacy, "user_privacy", privacy_fields);
WK_BODY(message_report, "message_report", report_fields);

/* Returns the body, which is also r->state, or NULL after answering. */
static const struct people_body *profile_decode(struct wk_req *r)
{
    struct people_body *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return NULL;
    }
    if (wk_decode_object(r, r->route->body, b) != WKIM_OK)
        return NULL;
    b->has_login_uid = b->login_uid.n > 0;
    if (!b->has_login_uid)
        b->login_uid = b->uid;
    const bool valid =
        wk_coded_require(r, b->login_uid.n || !json_is_true(b->enforce),
                         "enforce needs login_uid") &&
        wk_coded_require(r, !b->uid.n || wk_slice_eq(b->uid, b->login_uid),
                         "uid and login_uid name different users") &&
        wk_coded_require(r, b->uids.n <= PAGE_MAX, "uids has more than 200 entries") &&
        wk_coded_require(r, b->channels.n <= PAGE_MAX, "channels has more than 200 entries");
    return valid ? b : NULL;
}

/* False: it is answered. */
static bool profile_has_lists(struct wk_req *r)
{
    const int rc = wk_people_need_lists(wk_req_node(r));

    if (rc == WKIM_ECONFIG)
        wk_answer_coded(r, 404, "not_configured", wkim_last_error()->text);
    else if (rc != WKIM_OK)
        wk_coded_refuse(r, rc, NULL, wkim_last_error()->text);
    return rc == WKIM_OK;
}

/* ---- profiles -------------------------------------------------------------------------------- */

void wk_api_profile_set(struct wk_req *r)
{
    const struct people_body *b = profile_decode(r);

    if (!b)
        return;
    const bool group = b->channel_id.p || b->channel_type;
    const wkim_profile p = { .size = sizeof(p),
                             .uid = group ? WK_LIT("") : b->login_uid,
                             .channel_id = b->channel_id,
                             .channel_type =
                                 group && !b->channel_type ? WKIM_CHANNEL_GROUP : b->channel_type,
                             .name = b->name,
                             .avatar = b->avatar,
                             .extra = b->extra,
                             .name_locked = json_is_true(b->name_locked) };
    const uint32_t fields =
        (b->name.p ? WKIM_PROFILE_NAME : 0U) | (b->avatar.p ? WKIM_PROFILE_AVATAR : 0U) |
        (b->extra.p ? WKIM_PROFILE_EXTRA : 0U) | (b->name_locked ? WKIM_PROFILE_NAME_LOCKED : 0U);
    const bool enforce = b->enforce ? json_is_true(b->enforce) : b->has_login_uid;
    const wkim_slice actor = group || enforce ? b->login_uid : WK_LIT("");

    wk_coded_call(
        r, wk_coded_then_ok,
        wkim_profile_set(wk_req_node(r), actor, &p, fields, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_profile_json(struct wk_jsonbuf *b, const wkim_profile *p)
{
    wk_jsonbuf_lit(b, "\"name\":");
    wk_jsonbuf_str(b, p->name);
    wk_jsonbuf_lit(b, ",\"avatar\":");
    wk_jsonbuf_str(b, p->avatar);
    wk_jsonbuf_lit(b, ",\"extra\":");
    wk_jsonbuf_str(b, p->extra);
    if (p->name_locked)
        wk_jsonbuf_lit(b, ",\"name_locked\":true");
}

static void profile_put_rest(struct wk_jsonbuf *b, const wkim_profile *p)
{
    wk_jsonbuf_char(b, ',');
    wk_profile_json(b, p);
    wk_jsonbuf_lit(b, "},");
}

static void profile_on_list(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct people_body *body = c->req->state;
    const wkim_profile *channels = body->channels.p;
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"users\":[");
    for (size_t i = 0; i < body->uids.n; i++) {
        wk_jsonbuf_lit(&b, "{\"uid\":");
        wk_jsonbuf_str(&b, body->uids.p[i]);
        profile_put_rest(&b, wkim_reply_profile(reply, i));
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"channels\":[");
    for (size_t i = 0; i < body->channels.n; i++) {
        wk_jsonbuf_lit(&b, "{\"channel_id\":");
        wk_jsonbuf_str(&b, channels[i].channel_id);
        wk_jsonbuf_member_u64(&b, "channel_type", channels[i].channel_type);
        profile_put_rest(&b, wkim_reply_profile(reply, body->uids.n + i));
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "]}");
    wk_answer_json(c->req, &b);
}

/* A direct chat among the channels stands for the peer. */
void wk_api_profiles(struct wk_req *r)
{
    const struct people_body *b = profile_decode(r);

    if (!b || !wk_coded_require(r, !wk_strs_any_blank(&b->uids), "uids has a blank entry"))
        return;
    const size_t n = b->uids.n + b->channels.n;
    wkim_profile *wanted = wk_req_alloc(r, (n + 1) * sizeof(*wanted)), *channel = b->channels.p;

    for (size_t i = 0; wanted && i < n; i++) {
        if (i < b->uids.n) {
            wanted[i].uid = b->uids.p[i];
        } else if (channel->channel_type == WKIM_CHANNEL_PERSON) {
            wanted[i].uid = channel++->channel_id;
        } else {
            if (!channel->channel_type)
                channel->channel_type = WKIM_CHANNEL_GROUP;
            wanted[i] = *channel++;
        }
        wanted[i].size = sizeof(*wanted);
    }
    wk_coded_call(r, profile_on_list,
                  wanted ? wkim_profiles_get(wk_req_node(r), b->login_uid, wanted, n,
                                             wk_req_queue(r), WKIM_TAG(&r->call))
                         : WKIM_ENOMEM);
}

/* ---- blocks, privacy and presence ------------------------------------------------------------ */

static void profile_block(struct wk_req *r, bool on)
{
    const struct people_body *b = profile_decode(r);

    if (b && profile_has_lists(r))
        wk_coded_call(r, wk_coded_then_ok,
                      wkim_user_block(wk_req_node(r), b->login_uid, b->uids.p, b->uids.n, on,
                                      wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_user_block(struct wk_req *r)
{
    profile_block(r, true);
}

void wk_api_user_unblock(struct wk_req *r)
{
    profile_block(r, false);
}

static void profile_on_blocked(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_member *m;
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"uids\":[");
    for (size_t i = 0; (m = wkim_reply_member(reply, i)); i++) {
        wk_jsonbuf_str(&b, m->uid);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"next_cursor\":");
    wk_jsonbuf_str(&b, wkim_reply_page(reply)->cursor);
    wk_jsonbuf_lit(&b, wkim_reply_page(reply)->more ? ",\"more\":1}" : ",\"more\":0}");
    wk_answer_json(c->req, &b);
}

void wk_profile_list_denied(struct wk_req *r, wkim_slice id, uint8_t type, wkim_slice cursor,
                            uint32_t limit)
{
    wk_coded_call(r, profile_on_blocked,
                  wkim_channel_list_get(wk_req_node(r), WKIM_LIST_DENY, id, type, cursor,
                                        limit && limit < PAGE_MAX ? limit : PAGE_MAX,
                                        wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_user_blocked(struct wk_req *r)
{
    const struct people_body *b = profile_decode(r);

    if (b && profile_has_lists(r))
        wk_profile_list_denied(r, b->login_uid, WKIM_CHANNEL_PERSON, b->cursor, b->limit);
}

static void profile_on_privacy(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct people_body *b = c->req->state;

    if (wk_coded_failed(c, reply))
        return;
    const bool known = b->who_may_write.p ? wk_slice_eq(b->who_may_write, WK_LIT("known"))
                                          : wkim_reply_profile(reply, 0)->known_only;
    wk_answer_text(c->req, 200, WK_JSON_TYPE,
                   known ? "{\"who_may_write\":\"known\"}" : "{\"who_may_write\":\"everyone\"}");
}

void wk_api_user_privacy(struct wk_req *r)
{
    const struct people_body *b = profile_decode(r);

    if (!b || !profile_has_lists(r))
        return;
    const wkim_profile p = { .size = sizeof(p),
                             .uid = b->login_uid,
                             .known_only = wk_slice_eq(b->who_may_write, WK_LIT("known")) };

    if (!b->who_may_write.p)
        wk_coded_call(
            r, profile_on_privacy,
            wkim_profiles_get(wk_req_node(r), p.uid, &p, 1, wk_req_queue(r), WKIM_TAG(&r->call)));
    else if (wk_client_self_service(r) &&
             wk_coded_require(r, p.known_only || wk_slice_eq(b->who_may_write, WK_LIT("everyone")),
                              "who_may_write must be everyone or known"))
        wk_coded_call(r, profile_on_privacy,
                      wkim_profile_set(wk_req_node(r), p.uid, &p, WKIM_PROFILE_KNOWN_ONLY,
                                       wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void profile_on_presence(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct people_body *body = c->req->state;
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"users\":[");
    for (size_t i = 0, next = 0; i < body->uids.n; i++) {
        const bool online = wk_slice_eq(wkim_reply_name(reply, next), body->uids.p[i]);

        next += online;
        wk_jsonbuf_lit(&b, "{\"uid\":");
        wk_jsonbuf_str(&b, body->uids.p[i]);
        wk_jsonbuf_lit(&b, online ? ",\"online\":true}," : ",\"online\":false},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "]}");
    wk_answer_json(c->req, &b);
}

void wk_api_user_presence(struct wk_req *r)
{
    const struct people_body *b = profile_decode(r);

    if (b && profile_has_lists(r))
        wk_coded_call(r, profile_on_presence,
                      wkim_user_presence(wk_req_node(r), b->login_uid, b->uids.p, b->uids.n,
                                         wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- reports --------------------------------------------------------------------------------- */

void wk_api_message_report(struct wk_req *r)
{
    const struct people_body *b = profile_decode(r);

    if (b)
        wk_coded_call(r, wk_coded_then_ok,
                      wkim_message_report(wk_req_node(r), b->login_uid, b->channel_id,
                                          b->channel_type, (int64_t)b->message_id.value, b->reason,
                                          wk_req_queue(r), WKIM_TAG(&r->call)));
}
