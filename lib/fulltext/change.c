/* Applies one change of the feed to the index. */
#include "fulltext/internal.h"

#include <stdlib.h>

#include "crypto/crypto.h"

static int64_t change_decimal(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? strtoll(text, NULL, 10) : 0;
}

static wkim_slice change_decode(struct wk_buf *out, wkim_slice base64)
{
    out->oom = wk_buf_reserve(out, base64.n + 1) != WKIM_OK;
    const wkim_ssize n = !out->oom && base64.n ? wk_base64_decode(out->p, base64.p, base64.n) : 0;

    return wk_slice(out->p, n > 0 ? (size_t)n : 0);
}

static void change_add(struct wk_fulltext *f, const struct ft_channel *channel, int64_t seq,
                       const json_t *data)
{
    struct wk_buf decoded = WK_BUF_INIT, copy = WK_BUF_INIT;
    const wkim_slice bytes = ft_searched(
        f, &copy, change_decode(&decoded, wk_json_member(data, "payload")), ft_answer(data));
    const int64_t time_ms = ft_number(data, "timestamp_ms"), expire = ft_number(data, "expire");
    json_t *payload = ft_parse(bytes);
    struct wk_buf terms = WK_BUF_INIT;

    if (json_is_object(payload)) {
        const struct ft_row row = { .time_ms = time_ms,
                                    .expires_ms = expire ? time_ms + expire * 1000 : 0,
                                    .type = ft_number(payload, "type"),
                                    .sender = ft_digest(wk_json_member(data, "from_uid")),
                                    .topic = ft_digest(wk_json_member(data, "topic")),
                                    .digest = ft_digest(bytes) };

        for (size_t i = 0; i < f->n_fields; i++)
            ft_terms(&terms, i, wk_json_member(payload, f->fields[i]));
        if (terms.oom)
            f->writer.error = SQLITE_NOMEM;
        ft_add(&f->writer, channel, seq, &row, wk_buf_slice(&terms));
    }
    if (decoded.oom || copy.oom)
        f->writer.error = SQLITE_NOMEM;
    wk_buf_fini(&decoded);
    wk_buf_fini(&copy);
    wk_buf_fini(&terms);
    json_decref(payload);
}

int ft_change_apply(struct wk_fulltext *f, uint32_t slot, const json_t *change)
{
    const wkim_slice kind = wk_json_member(change, "kind"),
                     id = wk_json_member(change, "channel_id");
    const int64_t key = ft_channel_key(id, (uint8_t)ft_number(change, "channel_type"));
    const json_t *data = json_object_get(change, "data");

    if (wk_slice_eq(kind, WK_LIT("channel")))
        return ft_delete(&f->writer, slot, key, 0, change_decimal(data, "floor"));
    if (wk_slice_eq(kind, WK_LIT("message")) && id.n &&
        !wk_slice_ends_with(id, WK_LIT("____cmd"))) {
        const int64_t seq = change_decimal(json_object_get(change, "key"), "message_seq");

        ft_delete(&f->writer, slot, key, seq, seq);
        if (json_is_object(data) && !ft_number(data, "revoke"))
            change_add(f, &(struct ft_channel){ .id = id, .key = key, .slot = slot }, seq, data);
    }
    return 0;
}
