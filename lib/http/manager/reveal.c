/* Revealing a payload or a token.  The routes are audited because they need a write grant. */
#include "http/manager/steps.h"

struct reveal_body {
    wkim_slice uid, channel_id;
    uint64_t message_seq;
    uint8_t channel_type, device_flag;
};
#define F(name, kind) WK_FIELD(struct reveal_body, name, kind)
static const struct wk_field token_fields[] = { F(uid, STR), F(device_flag, U8) };
static const struct wk_field payload_fields[] = { F(channel_id, STR), F(channel_type, U8),
                                                  F(message_seq, U64) };
#undef F
WK_BODY(manager_token, "device", token_fields);
WK_BODY(manager_payload, "message", payload_fields);

static void reveal_token_found(struct wk_page *page)
{
    json_t *token = json_object_get(json_array_get(page->rows, 0), "token");

    if (token)
        wk_respond(page->req, 200, json_pack("{s:O}", "token", token));
    else
        wk_page_refuse(page->req, 404, "device not found");
}

void wk_manager_token_reveal(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    struct reveal_body body = { 0 };

    if (!page || wk_decode_object(r, &wk_body_manager_token, &body) != WKIM_OK)
        return;
    const wkim_search_query query = { .size = sizeof(query),
                                      .kind = WKIM_SEARCH_DEVICES,
                                      .options = WKIM_SEARCH_SECRETS | WKIM_SEARCH_ONE_DEVICE,
                                      .uid = body.uid,
                                      .device_flag = body.device_flag };

    wk_page_search(page, &query, reveal_token_found);
}

static void reveal_payload_found(struct wk_page *page)
{
    const struct reveal_body *body = page->own;
    const json_t *message = json_array_get(page->rows, 0);

    if ((uint64_t)wk_doc_int(message, "message_seq") == body->message_seq)
        wk_respond(page->req, 200,
                   json_pack("{s:O s:O*}", "payload", json_object_get(message, "payload"),
                             "stream_data", json_object_get(message, "stream_data")));
    else
        wk_page_refuse(page->req, 404, "message not found");
}

void wk_manager_payload_reveal(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, sizeof(struct reveal_body));

    if (!page || wk_decode_object(r, &wk_body_manager_payload, page->own) != WKIM_OK)
        return;
    const struct reveal_body *body = page->own;
    const wkim_search_query query = { .size = sizeof(query),
                                      .kind = WKIM_SEARCH_MESSAGES,
                                      .options = WKIM_SEARCH_SECRETS,
                                      .limit = 1,
                                      .after_rank = body->message_seq + 1,
                                      .channel_id = body->channel_id,
                                      .channel_type = body->channel_type };

    wk_page_search(page, &query, reveal_payload_found);
}
