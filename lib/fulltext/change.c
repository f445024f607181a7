/* Applies one change of the feed to the index.  A node wrote its JSON, so it is read in place. */
#include "fulltext/internal.h"

#include "crypto/crypto.h"
#include "proto/content.h"
#include "proto/json_check.h"

enum { KIND, CHANNEL_ID, CHANNEL_TYPE, KEY, DATA, CHANGE_MEMBERS };
static const char *const change_names[CHANGE_MEMBERS] = { "kind", "channel_id", "channel_type",
                                                          "key", "data" };

enum { PAYLOAD, TIMESTAMP_MS, EXPIRE, FROM_UID, TOPIC, REVOKE, STREAM_DATA, DATA_MEMBERS };
static const char *const data_names[DATA_MEMBERS] = { "payload",    "timestamp_ms", "expire",
                                                      "from_uid",   "topic",        "revoke",
                                                      "stream_data" };

/* The feed writes numbers of 64 bits as strings. */
static int64_t change_decimal(wkim_slice object, const char *name)
{
    wkim_slice value;

    (void)wk_content_members(object, &name, 1, &value);
    return value.n > 2 ? ft_integer(wk_slice(value.p + 1, value.n - 2)) : 0;
}

static wkim_slice change_decode(struct wk_buf *out, wkim_slice base64)
{
    out->oom = wk_buf_reserve(out, base64.n + 1) != WKIM_OK;
    const wkim_ssize n = !out->oom && base64.n ? wk_base64_decode(out->p, base64.p, base64.n) : 0;

    return wk_slice(out->p, n > 0 ? (size_t)n : 0);
}

static bool change_add_payload(struct wk_fulltext *f, const struct ft_channel *channel, int64_t seq,
                               struct ft_row row, wkim_slice bytes)
{
    struct wk_buf terms = WK_BUF_INIT;
    struct ft_payload payload;
    const bool indexed = ft_payload_read(&payload, f, bytes);

    if (indexed) {
        row.type = payload.type;
        row.digest = ft_digest(bytes);
        for (size_t i = 0; i < f->n_fields; i++)
            ft_terms(&terms, i, payload.texts[i]);
        if (payload.oom || terms.oom)
            f->writer.error = SQLITE_NOMEM;
        ft_add(&f->writer, channel, seq, &row, wk_buf_slice(&terms));
    }
    ft_payload_fini(&payload);
    wk_buf_fini(&terms);
    return indexed;
}

/* Returns false if the message is gone, or has nothing to index. */
static bool change_add(struct wk_fulltext *f, const struct ft_channel *channel, int64_t seq,
                       wkim_slice data)
{
    struct wk_buf text = WK_BUF_INIT, decoded = WK_BUF_INIT, copy = WK_BUF_INIT;
    wkim_slice values[DATA_MEMBERS];

    (void)wk_content_members(data, data_names, DATA_MEMBERS, values);
    if (!values[PAYLOAD].n || ft_integer(values[REVOKE]))
        return false;
    const int64_t expire = ft_integer(values[EXPIRE]);
    struct ft_row row = { .time_ms = ft_integer(values[TIMESTAMP_MS]) };

    row.expires_ms = expire ? row.time_ms + expire * 1000 : 0;
    row.sender = ft_digest(wk_json_unquote(&text, values[FROM_UID]));
    row.topic = ft_digest(wk_json_unquote(&text, values[TOPIC]));
    const wkim_slice payload = change_decode(&decoded, wk_json_unquote(&text, values[PAYLOAD]));
    json_t *events = values[STREAM_DATA].n ? ft_parse(data) : NULL;
    const wkim_slice searched = ft_searched(f, &copy, payload, ft_answer(events));
    const bool indexed = change_add_payload(f, channel, seq, row, searched);

    if (text.oom || decoded.oom || copy.oom)
        f->writer.error = SQLITE_NOMEM;
    json_decref(events);
    wk_buf_fini(&text);
    wk_buf_fini(&decoded);
    wk_buf_fini(&copy);
    return indexed;
}

int ft_change_apply(struct wk_fulltext *f, uint32_t slot, wkim_slice change)
{
    struct wk_buf copy = WK_BUF_INIT;
    wkim_slice values[CHANGE_MEMBERS];
    int deleted = 0;

    (void)wk_content_members(change, change_names, CHANGE_MEMBERS, values);
    const wkim_slice id = wk_json_unquote(&copy, values[CHANNEL_ID]);
    const int64_t key = ft_channel_key(id, (uint8_t)ft_integer(values[CHANNEL_TYPE]));

    if (copy.oom) {
        f->writer.error = SQLITE_NOMEM;
    } else if (wk_slice_eq(values[KIND], WK_LIT("\"channel\""))) {
        deleted = ft_delete(&f->writer, slot, key, 0, change_decimal(values[DATA], "floor"));
    } else if (wk_slice_eq(values[KIND], WK_LIT("\"message\"")) && id.n &&
               !wk_slice_ends_with(id, WK_LIT("____cmd"))) {
        const int64_t seq = change_decimal(values[KEY], "message_seq");
        const struct ft_channel channel = { .id = id, .key = key, .slot = slot };

        if (!change_add(f, &channel, seq, values[DATA]))
            ft_delete(&f->writer, slot, key, seq, seq);
    }
    wk_buf_fini(&copy);
    return deleted;
}
