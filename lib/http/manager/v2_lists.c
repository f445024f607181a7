/* Version 2's lists of users, devices, conversations, channels and messages. */
#include "http/manager/v2.h"

#include "http/auth/auth.h"
#include "http/manager/audit.h"

#include <wkim/conversation.h>

static bool lists_convert_user(struct wk_page *page, json_t *row)
{
    /* Version 2 has these counters but never fills them. */
    static const char *const unused[] = { "send_msg_count", "recv_msg_count", "send_msg_bytes",
                                          "recv_msg_bytes" };

    (void)page;
    for (size_t i = 0; i < WK_COUNT(unused); i++)
        wk_v2_set_number(row, unused[i], 0);
    wk_v2_convert_times(row);
    return true;
}

static void lists_answer_users(struct wk_page *page)
{
    wk_v2_answer_list(page, lists_convert_user);
}

static void lists_users_found(struct wk_page *page)
{
    wk_step_count_online(page, lists_answer_users);
}

void wk_v2_users(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;

    if (page && wk_param_query(r, WKIM_SEARCH_USERS, &query) &&
        wk_v2_paging(r, "offset_created_at", &query))
        wk_page_search(page, &query, lists_users_found);
}

static bool lists_convert_device(struct wk_page *page, json_t *row)
{
    static const char *const flags[] = { "APP", "WEB", "PC" };
    const size_t flag = (size_t)wk_doc_int(row, "device_flag");

    wk_v2_set_text(row, "device_flag_format", flag < WK_COUNT(flags) ? flags[flag] : "未知");
    wk_v2_set_text(row, "device_level_format",
                   wk_doc_int(row, "device_level") ? "主设备" : "从设备");
    if (!json_object_get(row, "token"))
        wk_v2_set_text(row, "token", wk_doc_flag(row, "has_token") ? "******" : "");
    json_object_del(row, "has_token");
    json_object_del(row, "online_device_count");
    return lists_convert_user(page, row);
}

static void lists_answer_devices(struct wk_page *page)
{
    wk_v2_answer_list(page, lists_convert_device);
}

static void lists_devices_found(struct wk_page *page)
{
    wk_step_count_online(page, lists_answer_devices);
}

void wk_v2_devices(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;
    uint64_t flag = 0;

    if (!page || !wk_param_query(r, WKIM_SEARCH_DEVICES, &query) ||
        !wk_v2_paging(r, "offset_created_at", &query) ||
        !wk_param_number(r, "device_flag", UINT8_MAX, &flag))
        return;
    query.device_flag = (uint8_t)flag;
    if (wk_req_query(r, "device_flag").n)
        query.options |= WKIM_SEARCH_ONE_DEVICE;
    if (wk_auth_has(r, WK_GRANT_TOKEN)) {
        query.options |= WKIM_SEARCH_SECRETS;
        wk_audit_mark(r);
    }
    wk_page_search(page, &query, lists_devices_found);
}

static bool lists_convert_conversation(struct wk_page *page, json_t *row)
{
    const json_int_t created_ms = wk_doc_int(row, "created_ms");
    const json_int_t updated_ms = wk_doc_int(row, "updated_ms");

    (void)page;
    wk_v2_convert_times(row);
    wk_v2_set_number(row, "created_at", created_ms / 1000);
    wk_v2_set_number(row, "updated_at", updated_ms / 1000);
    wk_v2_set_number(row, "type", 0);
    wk_v2_set_text(row, "type_format", "聊天");
    wk_v2_set_text(row, "channel_type_format", wk_v2_channel_type(row));
    return !wk_v2_take(row, "deleted");
}

static void lists_answer_conversations(struct wk_page *page)
{
    wk_v2_answer_list(page, lists_convert_conversation);
}

static void lists_unread_received(struct wk_http_call *c, const wkim_reply *reply)
{
    static const wkim_conversation without_messages = { 0 };
    struct wk_page *page = c->req->state;
    json_t *row = json_array_get(page->rows, c->index);

    if (c->req->answered || wk_answer_failed(c, reply))
        return;
    const wkim_conversation *one =
        wkim_reply_count(reply) ? wkim_reply_conversation(reply, 0) : &without_messages;

    if (one->state == WKIM_CONVERSATION_UNRESOLVED) {
        wk_page_refuse(c->req, 503, "a channel cannot be read now; try again");
        return;
    }
    wk_v2_set_number(row, "deleted", one->state == WKIM_CONVERSATION_DELETED);
    wk_v2_set_number(row, "unread_count", one->unread);
    wk_v2_set_number(row, "last_msg_seq", (json_int_t)one->last_msg_seq);
    wk_v2_set_number(row, "readed_to_msg_seq", (json_int_t)one->readed_to_msg_seq);
    wk_many_next(&page->many, c);
}

static int lists_ask_unread(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct wk_page *page = r->state;
    const json_t *row = json_array_get(page->rows, i);
    const wkim_channel_pos channel = { .channel_id = wk_json_member(row, "channel_id"),
                                       .channel_type = (uint8_t)wk_doc_int(row, "channel_type") };
    const wkim_conversation_page query = { .size = sizeof(query),
                                           .uid = wk_json_member(row, "uid"),
                                           .channels = &channel,
                                           .n_channels = 1,
                                           .enforce = WKIM_ENFORCE_OFF };

    return wk_req_try(c, lists_unread_received,
                      wkim_conversation_list(wk_req_node(r), &query, wk_req_queue(r), WKIM_TAG(c)));
}

static void lists_conversations_found(struct wk_page *page)
{
    wk_page_each(page, json_array_size(page->rows), lists_ask_unread, lists_answer_conversations);
}

void wk_v2_conversations(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;

    if (!page || !wk_param_query(r, WKIM_SEARCH_CONVERSATIONS, &query))
        return;
    if (query.uid.n && !wk_req_query(r, "limit").n)
        query.limit = WKIM_SEARCH_PAGE_MAX; /* version 2's clients do not page this list */
    wk_page_search(page, &query, lists_conversations_found);
}

static bool lists_convert_channel(struct wk_page *page, json_t *row)
{
    const json_int_t last_ms = wk_v2_take(row, "last_message_ms");

    (void)page;
    wk_v2_set_number(row, "last_msg_seq", wk_v2_take(row, "last_seq"));
    wk_v2_set_number(row, "last_msg_time", last_ms * WK_V2_NS_PER_MS);
    wk_v2_set_time(row, "last_msg_time_format", last_ms);
    wk_v2_set_text(row, "status_format",
                   wk_doc_flag(row, "disband") ? "已解散"
                   : wk_doc_flag(row, "ban")   ? "已封禁"
                                               : "正常");
    wk_v2_convert_times(row);
    return true;
}

static void lists_answer_channels(struct wk_page *page)
{
    wk_v2_answer_list(page, lists_convert_channel);
}

void wk_v2_channels(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;

    if (page && wk_param_channel_query(r, &query) && wk_v2_paging(r, "offset_created_at", &query))
        wk_page_search(page, &query, lists_answer_channels);
}

static bool lists_convert_message(struct wk_page *page, json_t *row)
{
    const json_int_t stored_ms = wk_v2_take(row, "timestamp_ms");

    (void)page;
    wk_v2_set_number(row, "timestamp", stored_ms / 1000);
    wk_v2_set_time(row, "timestamp_format", stored_ms);
    wk_v2_set_number(row, "term", 0); /* not stored with a message */
    if (!json_object_get(row, "payload"))
        wk_v2_set_text(row, "payload", "");
    return true;
}

static void lists_answer_messages(struct wk_page *page)
{
    wk_v2_answer_list(page, lists_convert_message);
}

static bool lists_payload_filter(struct wk_req *r, wkim_slice *out)
{
    const wkim_slice base64 = wk_req_query(r, "payload");
    uint8_t *bytes = wk_req_alloc(r, base64.n + 3);
    const wkim_ssize n = bytes ? wk_base64_decode_lines(bytes, base64) : -1;

    if (!bytes)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (n < 0)
        wk_page_refuse(r, 400, "illegal base64 data at input byte %lld", (long long)(-1 - n));
    else
        *out = (wkim_slice){ bytes, (size_t)n };
    return n >= 0;
}

void wk_v2_messages(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;

    if (!page || !wk_param_message_query(r, &query) || !lists_payload_filter(r, &query.text) ||
        !wk_v2_paging(r,
                      query.channel_id.n && query.channel_type ? "offset_message_seq"
                                                               : "offset_message_id",
                      &query))
        return;
    /* Callers of the API port can read every payload through other routes. */
    if (r->route->side == WK_SIDE_API || wk_auth_has(r, WK_GRANT_PAYLOAD)) {
        query.options |= WKIM_SEARCH_SECRETS;
        wk_audit_mark(r);
    } else if (query.text.n && !wk_auth_require(r, WK_GRANT_PAYLOAD)) {
        return;
    }
    wk_page_search(page, &query, lists_answer_messages);
}

/* overview:r does not cover the connections that /varz can include. */
void wk_v2_varz(struct wk_req *r)
{
    if (!wk_text_equal(wk_req_query(r, "show"), "conn") || wk_auth_require(r, "connection:r"))
        wk_api_varz(r);
}
