/* Channels and their subscribers. */
#include "http/answer.h"
#include "http/api/agent_group.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/flags.h"

#include <wkim/channel.h>

/* The channel is written: now its subscribers, when the request names some or empties them. */
static void channel_on_created(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    const struct wk_channel_body *b = r->state;

    if (wkim_reply_code(reply) != WKIM_OK) {
        wk_answer_then_ok(c, reply);
        return;
    }
    r->failed_text = "添加订阅者失败！";
    if (b->subscribers.n || b->reset == 1)
        wk_channel_list_start(r, WKIM_LIST_SUBSCRIBER,
                              b->reset == 1 ? WKIM_LIST_OP_SET : WKIM_LIST_OP_ADD, b,
                              &b->subscribers);
    else
        wk_answer_ok(r);
}

static void channel_create(struct wk_req *r, struct wk_channel_body *b)
{
    r->state = b;
    wk_req_call(&r->call, channel_on_created, wk_channel_body_set(r, b, r->root, &r->call));
}

static void channel_set_flags(struct wk_req *r, struct wk_channel_body *b)
{
    wk_req_call(&r->call, wk_answer_then_ok, wk_channel_body_set(r, b, r->root, &r->call));
}

static void channel_add(struct wk_req *r, struct wk_channel_body *b)
{
    wk_channel_list_start(r, WKIM_LIST_SUBSCRIBER,
                          b->reset == 1 ? WKIM_LIST_OP_SET : WKIM_LIST_OP_ADD, b, &b->subscribers);
}

void wk_api_channel(struct wk_req *r)
{
    struct wk_channel_body *b = wk_req_alloc(r, sizeof(*b));

    if (!b) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (wk_decode_object(r, &wk_body_channel_create, b) != WKIM_OK)
        return;
    const char *problem = wk_channel_body_problem(b);

    if (problem) {
        wk_answer_error(r, problem);
        return;
    }
    if (!wk_channel_history_ready(r, b))
        return;
    wk_strs_drop_blank(&b->subscribers);
    r->failed_text = "创建或更新频道失败";
    wk_agent_group_dispatch(r, b, true, channel_create);
}

void wk_api_channel_info(struct wk_req *r)
{
    struct wk_channel_body b = {0};

    if (wk_decode_object(r, &wk_body_channel_info, &b) != WKIM_OK)
        return;
    if (wk_channel_owner_problem(b.channel_id)) {
        wk_answer_error(r, wk_channel_owner_problem(b.channel_id));
        return;
    }
    if (!wk_channel_history_ready(r, &b))
        return;
    r->failed_text = "添加或更新频道信息失败！";
    wk_agent_group_dispatch(r, &b, true, channel_set_flags);
}

static void channel_put_flag(struct wk_jsonbuf *b, const char *name, uint32_t flags, uint32_t flag)
{
    wk_jsonbuf_lit(b, ",\"");
    wk_jsonbuf_lit(b, name);
    wk_jsonbuf_lit(b, flags & flag ? "\":1" : "\":0");
}

static void channel_on_info(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    int code = wkim_reply_code(reply);
    const wkim_channel_info *info = wkim_reply_channel_info(reply);
    struct wk_jsonbuf b;

    if (code == WKIM_ENOTFOUND) {
        wk_answer_soft(r, 404);
        return;
    }
    if (code != WKIM_OK) {
        wk_answer_code(r, code, wkim_reply_error(reply));
        return;
    }
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"channel_id\":");
    wk_jsonbuf_str(&b, wk_req_query(r, "channel_id"));
    wk_jsonbuf_lit(&b, ",\"channel_type\":");
    wk_jsonbuf_u64(&b, wk_req_query_u8(r, "channel_type"));
    channel_put_flag(&b, "large", info->flags, WKIM_CHANNEL_FLAG_LARGE);
    channel_put_flag(&b, "ban", info->flags, WKIM_CHANNEL_FLAG_BAN);
    channel_put_flag(&b, "disband", info->flags, WKIM_CHANNEL_FLAG_DISBAND);
    channel_put_flag(&b, "send_ban", info->flags, WKIM_CHANNEL_FLAG_SEND_BAN);
    channel_put_flag(&b, "allow_stranger", info->flags, WKIM_CHANNEL_FLAG_ALLOW_STRANGER);
    if (info->flags & (WKIM_CHANNEL_FLAG_HISTORY_ALL | WKIM_CHANNEL_FLAG_HISTORY_JOINED))
        wk_jsonbuf_member_cstr(&b, "history",
                               info->flags & WKIM_CHANNEL_FLAG_HISTORY_ALL ? "all" : "joined");
    if (wk_req_query_u8(r, "channel_type") == WKIM_CHANNEL_INFO)
        channel_put_flag(&b, "open", info->flags, WKIM_CHANNEL_FLAG_ALLOW_STRANGER);
    const wkim_room room = wk_reply_room_settings(reply);
    if (room.open || room.slow_mode) {
        wk_jsonbuf_member_u64(&b, "open", room.open != 0);
        wk_jsonbuf_member_u64(&b, "slow_mode", room.slow_mode);
    }
    wk_jsonbuf_lit_u64(&b, ",\"subscriber_count\":", info->subscribers);
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(r, &b);
}

void wk_api_channel_info_get(struct wk_req *r)
{
    wk_req_call(&r->call, channel_on_info,
                wkim_channel_get(wk_req_node(r), wk_req_query(r, "channel_id"),
                                 wk_req_query_u8(r, "channel_type"), wk_req_queue(r),
                                 WKIM_TAG(&r->call)));
}

void wk_api_channel_delete(struct wk_req *r)
{
    struct wk_channel_body b = {0};

    if (wk_decode_object(r, &wk_body_channel_delete, &b) != WKIM_OK)
        return;
    if (b.channel_type == WKIM_CHANNEL_PERSON) {
        wk_answer_error(r, WK_PERSON_NO);
        return;
    }
    /* A dialect lets a blank id and type 0 pass.  No channel has them: unknown, which is OK. */
    if (wk_text_blank(b.channel_id) || b.channel_type == 0) {
        wk_answer_ok(r);
        return;
    }
    if (wk_channel_owner_problem(b.channel_id)) {
        wk_answer_error(r, wk_channel_owner_problem(b.channel_id));
        return;
    }
    wk_req_call(&r->call, wk_answer_ok_if_gone,
                wkim_channel_delete(wk_req_node(r), b.channel_id, b.channel_type, b.purge == 1,
                                    wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* Checks that adding and removing subscribers have in common; 1: go on. */
static int channel_check_subscribers(struct wk_req *r, struct wk_channel_body *b)
{
    const char *problem = wk_channel_name_problem(b->channel_id);
    if (problem) {
        wk_answer_error(r, problem);
        return 0;
    }
    wk_strs_drop_blank(&b->subscribers);
    if (b->channel_type == WKIM_CHANNEL_PERSON) {
        wk_answer_error(r, WK_PERSON_NO);
        return 0;
    }
    if (b->channel_type == 0)
        b->channel_type = WKIM_CHANNEL_GROUP;
    return 1;
}

void wk_api_subscriber_add(struct wk_req *r)
{
    struct wk_channel_body b = {0};

    if (wk_decode_object(r, &wk_body_channel_subscribers, &b) != WKIM_OK ||
        !channel_check_subscribers(r, &b))
        return;
    if (b.temp_subscriber == 1) {
        wk_answer_error(r, "新版本临时订阅者已不支持！");
        return;
    }
    r->failed_text = "添加频道失败！";
    wk_agent_group_dispatch(r, &b, false, channel_add);
}

void wk_api_subscriber_remove(struct wk_req *r)
{
    struct wk_channel_body b = {0};

    if (wk_decode_object(r, &wk_body_channel_remove, &b) != WKIM_OK ||
        !channel_check_subscribers(r, &b))
        return;
    wk_channel_list_start(r, WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_REMOVE, &b, &b.subscribers);
}

void wk_api_subscriber_remove_all(struct wk_req *r)
{
    struct wk_channel_body b = {0};

    if (wk_decode_object(r, &wk_body_channel_name, &b) != WKIM_OK)
        return;
    if (b.channel_type == WKIM_CHANNEL_PERSON) {
        wk_answer_error(r, "个人频道不支持此操作！");
    } else {
        r->failed_text = "移除所有订阅者失败！";
        wk_channel_list_start(r, WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_CLEAR, &b, NULL);
    }
}

/* Receivers of a temporary channel are its subscribers here; version 2 keeps them in the memory
 * of one node. */
void wk_api_tmpchannel_set(struct wk_req *r)
{
    struct wk_channel_body b = {0};

    if (wk_decode_object(r, &wk_body_channel_temporary, &b) != WKIM_OK)
        return;
    const char *problem = wk_channel_name_problem(b.channel_id);
    if (problem) {
        wk_answer_error(r, problem);
        return;
    }
    wk_strs_drop_blank(&b.uids);
    b.channel_type = WKIM_CHANNEL_TEMP;
    wk_channel_list_start(r, WKIM_LIST_SUBSCRIBER, WKIM_LIST_OP_SET, &b, &b.uids);
}
