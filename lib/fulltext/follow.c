/* Changes and cursors commit together, so that a crash loses neither without the other. */
#include "fulltext/internal.h"

#include <stdlib.h>
#include <wkim/feed.h>

#include "crypto/crypto.h"

#define PAGE_BYTES (256 * 1024)

struct round {
    struct wk_fulltext *owner;
    struct ft_db *db;
    struct wk_arena arena; /* of one change */
    bool more, failed;
};

static int64_t follow_decimal(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? strtoll(text, NULL, 10) : 0;
}

static wkim_slice follow_decode(struct round *r, wkim_slice base64)
{
    uint8_t *bytes = wk_arena_alloc(&r->arena, base64.n + 1);
    const wkim_ssize n = bytes && base64.n ? wk_base64_decode(bytes, base64.p, base64.n) : 0;

    if (!bytes)
        r->db->error = SQLITE_NOMEM;
    return wk_slice(bytes, n > 0 ? (size_t)n : 0);
}

static void follow_add(struct round *r, int64_t slot, int64_t channel, int64_t seq,
                       const json_t *data)
{
    struct wk_buf copy = WK_BUF_INIT;
    const wkim_slice bytes =
        ft_searched(r->owner, &copy, follow_decode(r, ft_text(data, "payload")), ft_answer(data));
    const int64_t time_ms = ft_number(data, "timestamp_ms"), expire = ft_number(data, "expire");
    json_t *payload = ft_parse(bytes);
    struct wk_buf terms = WK_BUF_INIT;

    if (json_is_object(payload)) {
        const struct ft_row row = { .time_ms = time_ms,
                                    .expires_ms = expire ? time_ms + expire * 1000 : 0,
                                    .type = ft_number(payload, "type"),
                                    .sender = ft_digest(ft_text(data, "from_uid")),
                                    .topic = ft_digest(ft_text(data, "topic")),
                                    .digest = ft_digest(bytes) };

        for (size_t i = 0; i < r->owner->n_fields; i++)
            ft_terms(r->db, &terms, i, ft_text(payload, r->owner->fields[i]));
        if (terms.oom)
            r->db->error = SQLITE_NOMEM;
        ft_add(r->db, slot, channel, seq, &row, wk_buf_slice(&terms));
    }
    if (copy.oom)
        r->db->error = SQLITE_NOMEM;
    wk_buf_fini(&copy);
    wk_buf_fini(&terms);
    json_decref(payload);
}

static void follow_apply(struct round *r, int64_t slot, const json_t *change)
{
    const wkim_slice kind = ft_text(change, "kind"), id = ft_text(change, "channel_id");
    const int64_t channel = ft_channel_key(id, (uint8_t)ft_number(change, "channel_type"));
    const json_t *data = json_object_get(change, "data");

    if (wk_slice_eq(kind, WK_LIT("copy_begin"))) {
        ft_clear(r->db, slot);
    } else if (wk_slice_eq(kind, WK_LIT("channel"))) {
        ft_delete(r->db, slot, channel, 0, follow_decimal(data, "floor"));
    } else if (wk_slice_eq(kind, WK_LIT("message")) && id.n &&
               !wk_slice_ends_with(id, WK_LIT("____cmd"))) {
        const int64_t seq = follow_decimal(json_object_get(change, "key"), "message_seq");

        ft_delete(r->db, slot, channel, seq, seq);
        if (json_is_object(data) && !ft_number(data, "revoke"))
            follow_add(r, slot, channel, seq, data);
    }
    wk_arena_reset(&r->arena);
}

static int follow_ask(void *user, size_t slot, wkim_queue *queue)
{
    struct round *r = user;
    sqlite3_stmt *row = ft_run(r->db, FT_CURSOR, "i", (int64_t)slot);
    const wkim_slice cursor = wk_str(row ? (const char *)sqlite3_column_text(row, 0) : "");
    const int rc = r->db->error ? WKIM_EIO
                                : wkim_feed_read(r->owner->node, (uint32_t)slot, WK_LIT(""), cursor,
                                                 0, PAGE_BYTES, queue, slot);

    sqlite3_reset(row);
    if (rc == WKIM_EINVAL)
        r->db->error = SQLITE_CORRUPT;
    return rc;
}

static int follow_on_page(void *user, size_t slot, const wkim_reply *reply)
{
    struct round *r = user;
    json_t *page = wkim_reply_code(reply) == WKIM_OK ? ft_parse(wkim_reply_json(reply)) : NULL;
    const json_t *changes = json_object_get(page, "changes");

    if (wkim_reply_code(reply) == WKIM_EINVAL || json_is_true(json_object_get(page, "expired")) ||
        json_is_true(json_object_get(page, "epoch_changed"))) {
        ft_run(r->db, FT_SET_CURSOR, "is", (int64_t)slot, WK_LIT(""));
        r->failed = true;
    } else if (page) {
        for (size_t i = 0; i < json_array_size(changes); i++)
            follow_apply(r, (int64_t)slot, json_array_get(changes, i));
        ft_run(r->db, FT_SET_CURSOR, "is", (int64_t)slot, ft_text(page, "cursor"));
        r->more |= json_is_true(json_object_get(page, "more"));
    } else {
        r->failed = true;
    }
    json_decref(page);
    return r->owner->stop ? WKIM_ESTOPPED : WKIM_OK;
}

bool ft_follow(struct wk_fulltext *f)
{
    struct round r = { .owner = f, .db = &f->writer };
    uint32_t slots = 0;

    (void)wkim_node_slots_ready(f->node, &slots);
    ft_exec(r.db, "BEGIN");
    /* Only the node's own timeout applies.  It would still read the pages that we gave up on, so
     * on a busy machine every later round would wait behind them and give up too. */
    const int rc = ft_calls(f, slots, follow_ask, follow_on_page, &r, UINT64_MAX);
    ft_flush(r.db);
    ft_exec(r.db, "COMMIT");
    wk_arena_fini(&r.arena);
    f->complete = rc == WKIM_OK && !r.failed && !r.more && !r.db->error;
    return r.more;
}
