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

void im_update_encode(struct wk_buf *out, const struct im_update *u)
{
    im_channel_key_encode(out, u->key.type, u->key.id);
    wk_buf_str(out, u->uid);
    wk_buf_u64(out, u->message_id);
    wk_buf_u64(out, u->seq);
    wk_buf_u64(out, u->now_ms);
    wk_buf_u64(out, u->version);
    wk_buf_u64(out, u->epoch);
    wk_buf_u64(out, u->limit);
    wk_buf_u8(out, u->flags);
    wk_buf_str(out, u->name);
    wk_buf_bytes(out, u->payload.p, u->payload.n);
}

int im_update_decode(struct im_update *out, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    im_channel_key_decode(&c, &out->key);
    out->uid = wk_cursor_str(&c);
    out->message_id = wk_cursor_u64(&c);
    out->seq = wk_cursor_u64(&c);
    out->now_ms = wk_cursor_u64(&c);
    out->version = wk_cursor_u64(&c);
    out->epoch = wk_cursor_u64(&c);
    out->limit = wk_cursor_u64(&c);
    out->flags = wk_cursor_u8(&c);
    out->name = wk_cursor_str(&c);
    out->payload = wk_cursor_rest(&c);
    return c.bad || !wk_uid_fits(out->uid) || out->name.n > WKIM_REQUEST_ID_BYTES_MAX ||
                   out->payload.n > WKIM_EDIT_BYTES_MAX
               ? WKIM_EPROTO
               : WKIM_OK;
}

struct im_update_row im_update_row_decode(wkim_slice row)
{
    struct wk_cursor c = wk_cursor(row);
    struct im_update_row out = { .revision = wk_cursor_u64(&c) };

    out.counts = wk_cursor_str(&c);
    out.edits = wk_cursor_rest(&c);
    return out;
}

int im_update_of_row(struct im_update *out, uint8_t table, wkim_slice key, wkim_slice value)
{
    struct wk_cursor k = wk_cursor(key), v = wk_cursor(value);

    *out = (struct im_update){ .flags = IM_UPDATE_ON };
    im_channel_key_decode(&k, &out->key);
    out->seq = wk_cursor_u64(table == IM_TABLE_REACTION ? &k : &v);
    if (table == IM_TABLE_REACTION)
        out->name = wk_cursor_str(&k);
    out->now_ms = wk_cursor_u64(&v) / (table == IM_TABLE_REACTION ? 1 : 1000);
    out->uid = wk_cursor_rest(&k);
    return k.bad || v.bad ? WKIM_ECORRUPT : WKIM_OK;
}
