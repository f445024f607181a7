/* An operator recalls a message, in the name of the system account. */
#include "http/manager/page.h"

#include <wkim/update.h>

struct recall_body {
    wkim_slice channel_id;
    struct wk_decimal message_id;
    uint8_t channel_type;
};
#define F(name, kind) WK_FIELD(struct recall_body, name, kind)
static const struct wk_field recall_fields[] = { F(channel_id, STR), F(channel_type, U8),
                                                 F(message_id, DECIMAL) };
#undef F
WK_BODY(manager_recall, "message", recall_fields);

static void recall_done(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_ENOTFOUND)
        wk_page_refuse(c->req, 404, "message not found");
    else
        wk_answer_then_ok(c, reply);
}

void wk_manager_message_recall(struct wk_req *r)
{
    struct recall_body body = { 0 };

    if (wk_decode_object(r, &wk_body_manager_recall, &body) != WKIM_OK)
        return;
    const wkim_edit edit = { .size = sizeof(edit),
                             .channel_id = body.channel_id,
                             .channel_type = body.channel_type,
                             .message_id = (int64_t)body.message_id.value };

    wk_page_call(r, recall_done,
                 wkim_message_revoke(wk_req_node(r), &edit, wk_req_queue(r), WKIM_TAG(&r->call)));
}
