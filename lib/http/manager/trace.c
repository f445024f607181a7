/* /manager/v1/message/trace: the library's trace, and why its recipients lack the message.
 *
 * The channel's slot knows only that somebody had no connection.  Whether they are banned, exist at
 * all or have read the message since is known in their own slots.  If one of those fails, its users
 * get no cause, because the trace is needed most while something is broken. */
#include "http/manager/steps.h"

#include "http/api/trace.h"

#include <wkim/conversation.h>
#include <wkim/id.h>

static bool trace_is(const json_t *row, const char *state)
{
    return wk_text_equal(wk_json_member(row, "state"), state);
}

static const char *trace_cause(const json_t *row)
{
    if (json_is_true(json_object_get(row, "read")))
        return "read";
    if (!trace_is(row, "offline") && !trace_is(row, "unknown"))
        return NULL;
    if (json_is_true(json_object_get(row, "banned")))
        return "banned";
    const bool is_system = wk_text_equal(wk_json_member(row, "uid"), WKIM_SYSTEM_UID);

    return json_is_false(json_object_get(row, "signed_up")) && !is_system ? "unknown_uid" : NULL;
}

/* page->parts has the entries of the list that need a cause, and page->rows what was found out. */
static void trace_answer(struct wk_page *page)
{
    for (size_t i = 0; i < json_array_size(page->rows); i++) {
        const char *cause = trace_cause(json_array_get(page->rows, i));

        if (cause)
            json_object_set_new(json_array_get(page->parts, i), "cause", json_string(cause));
    }
    wk_respond(page->req, 200, json_incref(page->response));
}

static void trace_conversation_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;
    const wkim_conversation *chat = wkim_reply_conversation(reply, 0);
    const json_int_t seq = wk_doc_int(json_object_get(page->response, "stored"), "message_seq");

    if (chat && chat->state == WKIM_CONVERSATION_LIVE && chat->readed_to_msg_seq >= (uint64_t)seq)
        json_object_set_new(json_array_get(page->rows, c->index), "read", json_true());
    wk_many_next(&page->many, c);
}

static int trace_ask_conversation(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct wk_page *page = r->state;
    const wkim_channel_id *channel = page->own;
    const wkim_slice uid = wk_json_member(json_array_get(page->rows, i), "uid");
    const uint8_t type = (uint8_t)wk_doc_int(page->response, "channel_type");
    const wkim_slice peer = wkim_channel_id_peer(channel, uid);
    const wkim_channel_pos chat = { .channel_id =
                                        type == WKIM_CHANNEL_PERSON ? peer : channel->base,
                                    .channel_type = type };

    return wk_req_try(
        c, trace_conversation_received,
        wkim_conversation_retry(wk_req_node(r), uid, &chat, 1, wk_req_queue(r), WKIM_TAG(c)));
}

/* Only a stored message of the chat itself has a place before a read position. */
static void trace_accounts_read(struct wk_page *page)
{
    const wkim_slice stored_id = wk_json_member(page->response, "channel_id");
    wkim_channel_id *channel = page->own;

    wkim_channel_id_read(channel, (uint8_t)wk_doc_int(page->response, "channel_type"), stored_id);
    if (json_is_object(json_object_get(page->response, "stored")) && !channel->command)
        wk_page_each(page, json_array_size(page->rows), trace_ask_conversation, trace_answer);
    else
        trace_answer(page);
}

static void trace_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;

    if (wk_trace_failed(c, reply))
        return;
    json_decref(page->response);
    page->response = wk_json_load(wkim_reply_trace(reply)->json, JSON_ALLOW_NUL, NULL);
    page->parts = json_array();
    const json_t *list = json_object_get(json_object_get(page->response, "receivers"), "list");

    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *entry = json_array_get(list, i);

        if (trace_is(entry, "acknowledged") || trace_is(entry, "joined_later") ||
            wkim_uid_check(wk_json_member(entry, "uid")) != WKIM_ID_FINE)
            continue;
        if (!wk_page_add(page, json_array_append(page->parts, entry) ? NULL : json_copy(entry)))
            return;
    }
    wk_step_accounts(page, trace_accounts_read);
}

void wk_manager_trace(struct wk_req *r)
{
    if (wk_page_new(r, sizeof(wkim_channel_id)))
        wk_trace_ask(r, trace_received);
}
