#include "node/notify/push_json.h"
#include "base/json.h"
#include "im/push_requests.h"
#include "node/reply.h"

#define WAIT_MS 15000

void wk_push_devices_json(struct wk_buf *out, const wkim_reply *reply)
{
    struct wk_cursor row = wk_cursor(wk_buf_slice(&reply->bytes));
    struct im_registration d;

    wk_buf_u8(out, '[');
    while (im_registration_next(&d, &row)) {
        im_registration_json(out, &d);
        wk_buf_bytes(out, "},", wk_cursor_left(&row) ? 2 : 1);
    }
    wk_buf_u8(out, ']');
}

static int push_replace(json_t *devices, const wkim_reply *reply)
{
    struct wk_cursor out = wk_cursor(wk_buf_slice(&reply->bytes));
    struct im_push_target t;

    (void)json_array_clear(devices);
    (void)wk_cursor_str(&out); /* the message */
    while (im_push_target_decode(&t, wk_cursor_str(&out)) == WKIM_OK) {
        if (json_array_append_new(devices, wk_json_load(t.json, 0, NULL)) != 0)
            return WKIM_ENOMEM;
    }
    return reply->code;
}

int wk_push_recheck(wkim_node *n, const struct wk_record *message, json_t *devices)
{
    const struct im_push_select select = { .key = { message->channel_type, message->channel_id },
                                           .seq = message->message_seq };
    struct wk_buf in = WK_BUF_INIT;
    wkim_reply *reply = NULL;
    wkim_queue *q = NULL;
    int rc = wk_api_started(n);

    if (rc != WKIM_OK || !json_array_size(devices))
        return rc;
    if (wkim_queue_new(&q) != WKIM_OK)
        return WKIM_ENOMEM;
    im_push_select_encode(&in, &select);
    for (size_t i = 0; i < json_array_size(devices); i++) {
        const json_t *d = json_array_get(devices, i);
        im_push_target_add(&in,
                           &(struct im_push_target){ .uid = wk_json_member(d, "uid"),
                                                     .device_id = wk_json_member(d, "device_id") });
    }
    rc = wk_api_send(n, IM_PUSH_SELECT, im_channel_slot(n->cluster, select.key.type, select.key.id),
                     &in, WK_REPLY_NONE, NULL, WK_LIT(""), q, 0);
    if (rc == WKIM_OK)
        rc = wkim_queue_next(q, &reply, WAIT_MS);
    if (rc == WKIM_OK)
        rc = push_replace(devices, reply);
    wkim_reply_free(reply);
    wkim_queue_free(q);
    return rc;
}
