#include "im/update/update.h"

static const struct {
    int code;
    const char *name;
} refusals[IM_UPDATE_REFUSALS] = {
    [IM_UPDATE_INVALID] = { WKIM_EINVAL, "invalid_request" },
    [IM_UPDATE_NO_ACCESS] = { WKIM_EDENIED, "channel_not_accessible" },
    [IM_UPDATE_NOT_AUTHOR] = { WKIM_EDENIED, "not_author" },
    [IM_UPDATE_WINDOW_OVER] = { WKIM_EDENIED, "window_over" },
    [IM_UPDATE_NOT_FOUND] = { WKIM_ENOTFOUND, "message_not_found" },
    [IM_UPDATE_OTHER_VERSION] = { WKIM_ECONFLICT, "version_conflict" },
    [IM_UPDATE_OTHER_EPOCH] = { WKIM_ECONFLICT, "content_epoch_conflict" },
    [IM_UPDATE_OTHER_REQUEST] = { WKIM_ECONFLICT, "idempotency_conflict" },
    [IM_UPDATE_NOT_UPDATABLE] = { WKIM_EUNSUPPORTED, "message_not_updatable" },
    [IM_UPDATE_CHANNEL_LARGE] = { WKIM_EUNSUPPORTED, "channel_too_large" },
    [IM_UPDATE_EXHAUSTED] = { WKIM_ETOOBIG, "resource_exhausted" },
    [IM_UPDATE_FORBIDDEN] = { WKIM_EDENIED, "forbidden" },
    [IM_UPDATE_MANY_PINS] = { WKIM_ECONFLICT, "limit_reached" },
};

void im_update_result(struct wk_call *c, int result)
{
    c->code = result > 0 ? refusals[result].code : result;
    c->number[1] = result > 0 ? (uint64_t)result : 0;
}

const char *im_update_refusal_name(uint64_t refusal)
{
    return refusal < IM_UPDATE_REFUSALS ? refusals[refusal].name : NULL;
}

int im_update_parse(struct im_update *out, wkim_slice in)
{
    return im_update_decode(out, in) != WKIM_OK || out->request_id.n > WKIM_REQUEST_ID_BYTES_MAX ||
                   out->payload.n > WKIM_EDIT_BYTES_MAX || out->file_ids.n > UINT16_MAX
               ? WKIM_EPROTO
               : WKIM_OK;
}

bool im_update_cursor_parse(wkim_slice text, uint64_t words[2])
{
    static const char digits[] = "0123456789abcdef";

    if (text.n != IM_CURSOR_BYTES)
        return false;
    for (size_t i = 0; i < text.n; i++) {
        const char *digit = memchr(digits, text.p[i], 16);
        if (!digit)
            return false;
        words[i / 16] = words[i / 16] << 4 | (uint64_t)(digit - digits);
    }
    return true;
}

bool im_update_is_late(const struct im_update *u, const struct wk_record *message)
{
    return u->flags & IM_UPDATE_ENFORCE && u->window_ms && u->now_ms > message->timestamp_ms &&
           u->now_ms - message->timestamp_ms > u->window_ms;
}

int im_update_of_row(struct im_update *out, uint8_t table, wkim_slice key, wkim_slice value)
{
    struct wk_cursor k = wk_cursor(key), v = wk_cursor(value);
    struct im_receipt_row receipt;

    *out = (struct im_update){ .flags = IM_UPDATE_ON };
    im_channel_key_decode(&k, &out->key);
    if (table == IM_TABLE_REACTION) {
        out->seq = wk_cursor_u64(&k);
        out->emoji = wk_cursor_str(&k);
        out->now_ms = wk_cursor_u64(&v);
    } else if (im_receipt_row_take(&receipt, &v)) {
        out->seq = receipt.seq;
        out->now_ms = receipt.revision / 1000;
    }
    out->uid = wk_cursor_rest(&k);
    return k.bad || v.bad ? WKIM_ECORRUPT : WKIM_OK;
}
