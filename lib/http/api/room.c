/* The routes below /room. */
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/route.h"
#include "http/text.h"

#include <wkim/room.h>

struct room_body {
    wkim_slice uid, device_id, channel_id;
    uint8_t device_flag, channel_type;
};

#define F(name, kind) WK_FIELD(struct room_body, name, kind)
static const struct wk_field watch_fields[] = { F(uid, STR), F(device_flag, U8), F(device_id, STR),
                                                F(channel_id, STR), F(channel_type, U8) };
WK_BODY(room_watch, "room", watch_fields);

static void room_on_watch(struct wk_http_call *c, const wkim_reply *reply)
{
    const int reason = wkim_reply_code(reply) == WKIM_EDENIED ? wkim_reply_reason(reply) : 0;
    const int status = !reason ? 200 : reason == WKIM_REASON_RATE_LIMIT ? 429 : 403;
    struct wk_jsonbuf b;

    if (!reason && wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    if (reason) {
        wk_jsonbuf_lit_u64(&b, "{\"status\":", (uint64_t)status);
        wk_jsonbuf_member_cstr(&b, "code",
                               status == 429 ? "resource_exhausted" : "channel_not_accessible");
        wk_jsonbuf_member_cstr(&b, "msg", wkim_reply_error(reply));
        wk_jsonbuf_member_u64(&b, "reason", (uint64_t)reason);
    } else {
        wk_jsonbuf_lit_u64(&b, "{\"connections\":", wkim_reply_room(reply)->viewers);
    }
    wk_jsonbuf_char(&b, '}');
    wk_answer_buf(c->req, status, WK_JSON_TYPE, &b);
}

void wk_api_room_watch(struct wk_req *r)
{
    struct room_body b = { .channel_type = WKIM_CHANNEL_LIVE };

    if (wk_decode_object(r, &wk_body_room_watch, &b) == WKIM_OK &&
        wk_coded_require(r, b.channel_type == WKIM_CHANNEL_LIVE, "channel_type must be 9"))
        wk_coded_call(r, room_on_watch,
                      wkim_room_watch(wk_req_node(r), b.uid, b.device_flag, b.device_id,
                                      b.channel_id, strcmp(r->route->path, "/room/join") == 0,
                                      wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void room_on_info(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_room *room = wkim_reply_room(reply);
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"channel_id\":");
    wk_jsonbuf_str(&b, wk_req_query(c->req, "channel_id"));
    wk_jsonbuf_member_u64(&b, "channel_type", WKIM_CHANNEL_LIVE);
    wk_jsonbuf_member_u64(&b, "open", room->open != 0);
    wk_jsonbuf_member_u64(&b, "slow_mode", room->slow_mode);
    wk_jsonbuf_member_u64(&b, "viewers", room->viewers);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

void wk_api_room_info(struct wk_req *r)
{
    const wkim_slice type = wk_req_query(r, "channel_type");
    const wkim_slice uid = r->user.n ? r->user : wk_req_query(r, "login_uid");

    if (wk_coded_require(r, !type.n || wk_text_equal(type, "9"), "channel_type must be 9"))
        wk_coded_call(r, room_on_info,
                      wkim_room_get(wk_req_node(r), uid, wk_req_query(r, "channel_id"),
                                    wk_req_queue(r), WKIM_TAG(&r->call)));
}
