#include "node/api/notify_cmd.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/cursor.h"
#include "node/send/message_call.h"

void wk_notify_cmd_target(struct wk_buf *text, uint8_t channel_type, wkim_slice channel_id,
                          wkim_slice login_uid)
{
    wk_buf_u8(text, channel_type);
    wk_buf_str(text, channel_id);
    wk_buf_str(text, channel_type == WKIM_CHANNEL_PERSON ? login_uid : WK_LIT(""));
}

static void notify_fill_failure(struct wk_api_call *a, struct wkim_reply *r)
{
    r->code = WKIM_EUNKNOWN;
    r->refusal = "notification_failed";
    (void)snprintf(r->text, sizeof(r->text), "the change is stored, but its command failed: %s",
                   wkim_strerror(a->call.code));
}

static void notify_finish(struct wk_api_call *change, int code)
{
    change->call.code = code;
    if (code != WKIM_OK)
        change->fill = notify_fill_failure;
    wk_api_done(&change->call);
}

static void notify_sent(struct wk_call *c)
{
    const struct wk_api_call *send = WK_CONTAINER(c, struct wk_api_call, call);

    /* A disbanded group has nobody to notify, and no repetition would change that. */
    notify_finish(send->parent, c->reason == WKIM_REASON_DISBAND ? WKIM_OK : c->code);
    wk_api_done(c);
}

/* The client_msg_no is derived from the change, so a repeated call stores the command once. */
void wk_notify_cmd_done(struct wk_call *c)
{
    struct wk_api_call *change = WK_CONTAINER(c, struct wk_api_call, call), *send = NULL;
    struct wk_cursor result = wk_cursor(wk_buf_slice(&c->out));
    struct wk_cursor target = wk_cursor(wk_buf_slice(&change->text));
    const uint64_t message_id = wk_cursor_u64(&result), version = c->number[0];
    wkim_send command = { .size = sizeof(command), .flags = WKIM_FLAG_SYNC_ONCE };
    char payload[128], number[64];

    if (c->code != WKIM_OK || result.bad) {
        wk_api_done(c);
        return;
    }
    (void)snprintf(payload, sizeof(payload),
                   "{\"type\":99,\"cmd\":\"%s\",\"param\":{\"message_id\":\"%" PRIu64 "\"}}",
                   c->op == IM_REVOKE ? "messageRevoke" : "messageUpdated", message_id);
    (void)snprintf(number, sizeof(number), "update-%" PRIu64 "-%" PRIu64, message_id, version);
    command.channel_type = wk_cursor_u8(&target);
    command.channel_id = wk_cursor_str(&target);
    command.from_uid = wk_cursor_str(&target);
    command.keep_type_zero = 1;
    command.client_msg_no = wkim_str(number);
    command.payload = wkim_str(payload);
    int rc = wk_api_started(change->node);
    if (rc == WKIM_OK)
        rc = wk_message_call(&send, change->node, command, NULL, 0);
    if (rc != WKIM_OK) {
        notify_finish(change, rc);
        return;
    }
    send->parent = change;
    send->call.done = notify_sent;
    wk_call_send(change->node->cluster, &send->call);
}
