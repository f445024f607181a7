#include "proto/shown.h"

#include "base/cursor.h"
#include "base/hash.h"
#include "base/mem.h"

#include <jansson.h>

enum { CHATS_MAX = 128, DATA_BYTES_MAX = 32 << 10 };

#define WANTS_RECEIPTS UINT64_C(1)
#define TARGET_MARK 0xff /* no UTF-8 has this byte, so no id from a caller begins with it */

/* A collision only gives a user pages of another chat that they may read. */
static uint64_t shown_digest(uint8_t channel_type, wkim_slice channel_id)
{
    return wk_hash64(channel_id.p, channel_id.n, channel_type) & ~WANTS_RECEIPTS;
}

static const char *shown_read_chat(const json_t *chat, uint64_t *out)
{
    const json_t *id = json_object_get(chat, "channel_id"), *reads = json_object_get(chat, "reads");
    const json_int_t type = json_integer_value(json_object_get(chat, "channel_type"));

    if (!json_string_length(id))
        return "channel_id must be a non-empty string";
    if (type < 1 || type > UINT8_MAX)
        return "channel_type must be an integer from 1 to 255";
    if (reads && !json_is_boolean(reads))
        return "reads must be true or false";
    *out = shown_digest((uint8_t)type, wk_slice(json_string_value(id), json_string_length(id)));
    if (json_is_true(reads))
        *out |= WANTS_RECEIPTS;
    return NULL;
}

static const char *shown_read_list(const json_t *list, struct wk_shown **out)
{
    const size_t n = json_array_size(list);
    const char *error = NULL;

    if (!json_is_array(list))
        return "the data must be an object whose member channels is a list or null";
    if (n > CHATS_MAX)
        return "channels has more than 128 entries";
    struct wk_shown *shown = wk_malloc(sizeof(*shown) + n * sizeof(shown->chats[0]));
    if (!shown)
        return "the server is out of memory";
    shown->n = n;
    for (size_t i = 0; i < n && !error; i++)
        error = shown_read_chat(json_array_get(list, i), &shown->chats[i]);
    if (error)
        wk_free(shown);
    else
        *out = shown;
    return error;
}

const char *wk_shown_parse(wkim_slice data, struct wk_shown **out)
{
    *out = NULL;
    if (data.n > DATA_BYTES_MAX)
        return "the data is longer than 32 KiB";
    json_t *root = json_loadb((const char *)data.p, data.n, 0, NULL);
    const json_t *list = json_object_get(root, "channels");
    const char *error = json_is_null(list) ? NULL : shown_read_list(list, out);

    json_decref(root);
    return error;
}

size_t wk_shown_bytes(const struct wk_shown *shown)
{
    return shown ? sizeof(*shown) + shown->n * sizeof(shown->chats[0]) : 0;
}

void wk_target_put(struct wk_buf *id, enum wk_audience to, uint8_t channel_type,
                   wkim_slice channel_id)
{
    wk_buf_u8(id, TARGET_MARK);
    wk_buf_u8(id, (uint8_t)to);
    wk_buf_u8(id, channel_type);
    wk_buf_u64(id, shown_digest(channel_type, channel_id));
    wk_buf_bytes(id, channel_id.p, channel_id.n);
}

bool wk_target_read(struct wk_target *out, wkim_slice id)
{
    struct wk_cursor c = wk_cursor(id);

    if (wk_cursor_u8(&c) != TARGET_MARK)
        return false;
    out->audience = wk_cursor_u8(&c);
    out->channel_type = wk_cursor_u8(&c);
    out->digest = wk_cursor_u64(&c);
    out->channel_id = wk_cursor_rest(&c);
    return !c.bad;
}

static const uint64_t *shown_find(const struct wk_shown *shown, const struct wk_target *t)
{
    for (size_t i = 0; shown && i < shown->n; i++) {
        if ((shown->chats[i] & ~WANTS_RECEIPTS) == t->digest)
            return &shown->chats[i];
    }
    return NULL;
}

bool wk_shown_has(const struct wk_shown *shown, const struct wk_target *t)
{
    return shown_find(shown, t) != NULL;
}

bool wk_shown_admits(const struct wk_shown *shown, const struct wk_target *t)
{
    const uint64_t *chat = shown_find(shown, t);

    switch (t->audience) {
    case WK_TO_SHOWING: return chat != NULL;
    case WK_TO_SHOWING_RECEIPTS: return chat && *chat & WANTS_RECEIPTS;
    case WK_TO_SHOWING_MESSAGES: return chat && !(*chat & WANTS_RECEIPTS);
    case WK_TO_UNDECLARED: return !shown;
    default: return t->audience == WK_TO_ALL;
    }
}
