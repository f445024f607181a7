#include "outbound/before_send_body.h"

#include <jansson.h>
#include <strings.h>

#include "base/mem.h"
#include "crypto/crypto.h"
#include "proto/id.h"
#include "proto/jsonrpc.h"

#define CUSTOM_REASON_MIN 128

void wk_before_send_request(struct wk_buf *out, const wkim_offer *message)
{
    struct wk_buf stored = WK_BUF_INIT;
    wkim_channel_id channel;

    wk_channel_id_put(&stored, message->channel_type, message->channel_id, message->uid, false);
    wkim_channel_id_read(&channel, message->channel_type, wk_buf_slice(&stored));
    wk_buf_printf(out, "{\"from_uid\":");
    wk_json_string(out, message->uid);
    wk_buf_printf(out, ",\"channel_id\":");
    wk_json_string(out, channel.base);
    wk_buf_printf(out, ",\"channel_type\":%u,\"client_msg_no\":", message->channel_type);
    wk_json_string(out, message->client_msg_no);
    if (message->edited_message_id)
        wk_buf_printf(out, ",\"edit\":true,\"message_id\":\"%lld\"",
                      (long long)message->edited_message_id);
    wk_buf_printf(out, ",\"payload\":\"");
    wk_json_base64(out, message->payload);
    wk_buf_printf(out, "\",\"no_persist\":%s,\"sync_once\":%s}",
                  message->flags & WKIM_FLAG_NO_PERSIST ? "true" : "false",
                  message->flags & WKIM_FLAG_SYNC_ONCE ? "true" : "false");
    out->oom |= stored.oom;
    wk_buf_fini(&stored);
}

static const char *body_rewrite(wkim_reply *offer, const json_t *payload)
{
    const wkim_slice text = wk_slice(json_string_value(payload), json_string_length(payload));
    uint8_t *bytes = wk_malloc(text.n + 1);

    if (!bytes)
        return "out of memory";
    const wkim_ssize n = text.n ? wk_base64_decode_lines(bytes, text) : 0;
    if (n > 0)
        (void)wkim_admit_replace(offer, wk_slice(bytes, (size_t)n));
    wk_free(bytes);
    return n > 0 ? NULL : "payload must be a base64 string";
}

/* Also as a Go or C# type without tags names it.  The exact name wins. */
static const json_t *body_member(json_t *root, const char *name, const char *joined)
{
    const json_t *found = json_object_get(root, name);

    for (void *it = json_object_iter(root); it && !found; it = json_object_iter_next(root, it)) {
        const char *key = json_object_iter_key(it);
        if (!strcasecmp(key, name) || !strcasecmp(key, joined))
            found = json_object_iter_value(it);
    }
    return found;
}

const char *wk_before_send_apply(wkim_reply *offer, wkim_slice response)
{
    json_t *root = json_loadb((const char *)response.p, response.n,
                              JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    const json_t *allow = body_member(root, "allow", "Allow");
    const json_t *payload = body_member(root, "payload", "Payload");
    const json_int_t reason = json_integer_value(body_member(root, "reason_code", "ReasonCode"));
    const bool custom = reason >= CUSTOM_REASON_MIN && reason <= UINT8_MAX;
    const char *problem = NULL;

    if (!json_is_object(root))
        problem = "the response is not a valid JSON object";
    else if (!json_is_boolean(allow))
        problem = "allow must be true or false";
    else if (json_is_false(allow))
        (void)wkim_admit_refuse(offer, custom ? (int)reason : 0);
    else if (!payload || json_is_null(payload) ||
             (json_is_string(payload) && !json_string_length(payload)))
        (void)wkim_admit_accept(offer);
    else
        problem = body_rewrite(offer, payload);
    json_decref(root);
    return problem;
}
