/* /manager/v1/users and /manager/v1/user: devices, conversations, kick and ban. */
#include "http/manager/steps.h"

#include "base/hash.h"
#include "node/support/support.h"

#include <wkim/conversation.h>
#include <wkim/device.h>
#include <wkim/id.h>
#include <wkim/user.h>

static void users_online_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;
    json_t *row = json_array_get(page->rows, c->index);
    const json_t *only = json_object_get(row, "device_flag");
    const wkim_device *device;
    bool seen[UINT8_MAX + 1] = { false };
    int connections = 0, devices = 0;

    if (c->req->answered || wk_answer_failed(c, reply))
        return;
    for (size_t i = 0; (device = wkim_reply_device(reply, i)); i++) {
        if (only && json_integer_value(only) != device->device_flag)
            continue;
        connections++;
        devices += !seen[device->device_flag];
        seen[device->device_flag] = true;
    }
    json_object_set_new(row, "conn_count", json_integer(connections));
    json_object_set_new(row, "online_device_count", json_integer(devices));
    wk_many_next(&page->many, c);
}

static int users_ask_online(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct wk_page *page = r->state;
    const wkim_slice uid = wk_json_member(json_array_get(page->rows, i), "uid");

    return wk_req_try(c, users_online_received,
                      wkim_user_online(wk_req_node(r), &uid, 1, wk_req_queue(r), WKIM_TAG(c)));
}

void wk_step_count_online(struct wk_page *page, wk_page_step *next)
{
    wk_page_each(page, json_array_size(page->rows), users_ask_online, next);
}

static void users_found(struct wk_page *page)
{
    wk_step_count_online(page, wk_page_answer_items);
}

void wk_manager_users(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;

    if (page && wk_param_query(r, WKIM_SEARCH_USERS, &query))
        wk_page_search(page, &query, users_found);
}

static bool users_check_uid(struct wk_req *r, wkim_slice uid)
{
    if (wkim_uid_check(uid) == WKIM_ID_FINE)
        return true;
    wk_page_refuse(r, 400,
                   "uid must not be blank, contain @, # or &, end in ____cmd or exceed 2044 bytes");
    return false;
}

static void users_conversations_found(struct wk_page *page)
{
    if (json_array_size(page->rows))
        json_object_set_new(page->response, "known", json_true());
    json_object_del(page->response, "next_cursor");
    wk_respond(page->req, 200, json_incref(page->response));
}

static void users_account_read(struct wk_page *page)
{
    struct wk_req *r = page->req;
    json_t *account = json_array_get(page->rows, 0);
    const wkim_search_query conversations = { .size = sizeof(conversations),
                                              .kind = WKIM_SEARCH_CONVERSATIONS,
                                              .limit = 1,
                                              .uid = wk_req_query(r, "uid") };

    if (wk_doc_int(account, "failed")) {
        wk_answer_code(r, (int)wk_doc_int(account, "failed"), NULL);
        return;
    }
    if (!wk_req_cluster(r))
        return;
    const json_int_t slots = r->cluster->slot_count;
    const struct wk_support_rules rules = wk_support_rules(wk_req_node(r));
    const bool allows_strangers = json_is_true(json_object_get(account, "allow_stranger"));
    json_t *more = json_pack(
        "{s:I, s:b, s:b, s:b}", "slot", slots ? wk_crc32_ieee(conversations.uid) % slots : 0,
        "allowlist_only", rules.allowlist_only && !allows_strangers, "lists_in_data_source",
        rules.lists_in_data_source, "erasure_keeps_reports", rules.erasure_keeps_reports);

    json_object_del(account, "allow_stranger");
    if (json_object_update_new(page->response, more) != 0 ||
        json_object_update(page->response, account) != 0) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    } else if (json_is_true(json_object_get(account, "known"))) {
        users_conversations_found(page);
    } else {
        wk_page_search(page, &conversations, users_conversations_found);
    }
}

static void users_devices_found(struct wk_page *page)
{
    const wkim_slice uid = wk_req_query(page->req, "uid");

    if (json_object_set_new(page->response, "devices", json_copy(page->rows)) != 0) {
        wk_answer_code(page->req, WKIM_ENOMEM, NULL);
        return;
    }
    json_array_clear(page->rows);
    if (wk_page_add(page, json_pack("{s:o}", "uid", wk_doc_text(uid))))
        wk_step_accounts(page, users_account_read);
}

void wk_manager_user(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    const wkim_search_query query = { .size = sizeof(query),
                                      .kind = WKIM_SEARCH_DEVICES,
                                      .limit = UINT8_MAX + 1,
                                      .uid = wk_req_query(r, "uid") };

    if (page && users_check_uid(r, query.uid))
        wk_page_search(page, &query, users_devices_found);
}

static json_t *users_conversation(const wkim_conversation *c)
{
    return json_pack("{s:o, s:o, s:i, s:I, s:I, s:I, s:I}", "channel_id",
                     wk_doc_text(c->channel_id), "stored_channel_id", wk_doc_text(c->stored_id),
                     "channel_type", c->channel_type, "unread", (json_int_t)c->unread, "last_seq",
                     (json_int_t)c->last_msg_seq, "read_seq", (json_int_t)c->readed_to_msg_seq,
                     "last_message_ms", (json_int_t)c->timestamp_ms);
}

static void users_conversations_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;
    const wkim_conversation *one;

    if (wk_answer_failed(c, reply))
        return;
    for (size_t i = 0; (one = wkim_reply_conversation(reply, i)); i++) {
        if (one->state == WKIM_CONVERSATION_UNRESOLVED) {
            wk_page_refuse(c->req, 503, "a channel of this user cannot be read now; try again");
            return;
        }
        if (one->state == WKIM_CONVERSATION_LIVE && !wk_page_add(page, users_conversation(one)))
            return;
    }
    if (wk_page_set_cursor(page, wkim_reply_page(reply)->cursor))
        wk_page_answer_items(page);
}

void wk_manager_user_conversations(struct wk_req *r)
{
    wkim_conversation_page query = { .size = sizeof(query),
                                     .uid = wk_req_query(r, "uid"),
                                     .enforce = WKIM_ENFORCE_OFF };

    if (wk_page_new(r, 0) && users_check_uid(r, query.uid) &&
        wk_param_paging(r, &query.limit, &query.cursor))
        wk_page_call(
            r, users_conversations_received,
            wkim_conversation_list(wk_req_node(r), &query, wk_req_queue(r), WKIM_TAG(&r->call)));
}

struct user_body {
    wkim_slice uid, device_id;
    int64_t device_flag;
    const json_t *banned;
};

#define F(name, kind) WK_FIELD(struct user_body, name, kind)
static const struct wk_field kick_fields[] = { F(uid, STR), F(device_flag, I64),
                                               F(device_id, STR) };
static const struct wk_field ban_fields[] = { F(uid, STR), F(banned, BOOL) };
#undef F
WK_BODY(manager_kick, "user", kick_fields);
WK_BODY(manager_ban, "user", ban_fields);

void wk_manager_user_kick(struct wk_req *r)
{
    struct user_body body = { .device_flag = -1 };

    if (wk_decode_object(r, &wk_body_manager_kick, &body) != WKIM_OK ||
        !users_check_uid(r, body.uid))
        return;
    const int64_t flag = body.device_flag;
    const wkim_sign_out device = { .size = sizeof(device),
                                   .uid = body.uid,
                                   .device_id = body.device_id,
                                   .device_flag = (int32_t)flag,
                                   .until_next_token = 1 };

    if (flag < -1 || flag > UINT8_MAX)
        wk_page_refuse(r, 400, "device_flag must be a number from 0 to 255, or -1 for all");
    else if (!body.device_id.n && wk_decode_member(r->root, "device_id"))
        wk_page_refuse(r, 400, "device_id must not be blank");
    else if (body.device_id.n)
        wk_page_call(
            r, wk_answer_then_ok,
            wkim_device_sign_out(wk_req_node(r), &device, wk_req_queue(r), WKIM_TAG(&r->call)));
    else
        wk_page_call(r, wk_answer_then_ok,
                     wkim_user_kick(wk_req_node(r), body.uid, (int)flag, wk_req_queue(r),
                                    WKIM_TAG(&r->call)));
}

/* The ban itself ends the connections. */
static void users_ban_stored(struct wk_page *page)
{
    wk_answer_ok(page->req);
}

void wk_manager_user_ban(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, sizeof(struct wk_flag_change));
    struct user_body body = { 0 };

    if (!page || wk_decode_object(r, &wk_body_manager_ban, &body) != WKIM_OK ||
        !users_check_uid(r, body.uid))
        return;
    *(struct wk_flag_change *)page->own =
        (struct wk_flag_change){ .channel_id = body.uid, .channel_type = WKIM_CHANNEL_PERSON };
    wk_flag_change_add(page, body.banned, WKIM_CHANNEL_FLAG_BAN);
    wk_step_change_flags(page, users_ban_stored);
}
