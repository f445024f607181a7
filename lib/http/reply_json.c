#include "http/reply_json.h"

#include "base/mem.h"
#include "base/settings.h"
#include "http/message_json.h"
#include "http/request.h"

#include <stdlib.h>
#include <string.h>
#include <wkim/conversation.h>
#include <wkim/user.h>

/* Adds `thread` to the message just written, if it has replies. */
static void json_add_thread(struct wk_jsonbuf *b, const wkim_thread *thread)
{
    if (!thread || !thread->count)
        return;
    wk_jsonbuf_chop(b, '}');
    wk_jsonbuf_lit_u64(b, ",\"thread\":{\"count\":", thread->count);
    wk_jsonbuf_lit_u64(b, ",\"last_seq\":", thread->last_seq);
    wk_jsonbuf_lit(b, "}}");
}

static void json_put_messages(struct wk_jsonbuf *b, const wkim_reply *r, size_t first, size_t n,
                              const wkim_updates *counts, struct wk_reader reader)
{
    size_t next = 0;

    wk_jsonbuf_char(b, '[');
    for (size_t i = first; i < first + n; i++) {
        const wkim_message *m = wkim_reply_message(r, i);

        wk_message_json_for(b, m, reader);
        if (counts) {
            while (next < counts->n_reactions &&
                   counts->reactions[next].message_seq < m->message_seq)
                next++;
            wk_message_json_add_reactions(b, m, counts, &next);
        }
        json_add_thread(b, wkim_reply_thread(r, i));
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

void wk_reply_json_messages(struct wk_jsonbuf *b, const wkim_reply *r, const wkim_updates *counts,
                            struct wk_reader reader)
{
    json_put_messages(b, r, 0, wkim_reply_count(r), counts, reader);
}

/* The library's max_bytes cannot do this: it counts stored bytes, and drops the text of streamed
 * answers that do not fit.  Here they are measured as they will be sent, and stay whole. */
static size_t json_count_fitting(const wkim_reply *r, struct wk_reader reader,
                                 struct wk_page_limit limit)
{
    const size_t count = wkim_reply_count(r);
    struct wk_jsonbuf text;
    size_t n = 0;

    if (!limit.bytes || count < 2)
        return count;
    wk_jsonbuf_init(&text);
    for (; n < count; n++) {
        const size_t i = limit.descending ? count - 1 - n : n;

        wk_message_json_for(&text, wkim_reply_message(r, i), reader);
        if (text.failed || text.n > limit.bytes)
            break;
    }
    wk_jsonbuf_fini(&text);
    return n ? n : 1;
}

/* Whether the page's last message lies next to the end that the request has named. */
static bool json_reaches(const wkim_reply *r, uint64_t end)
{
    const size_t count = wkim_reply_count(r);

    return count && end &&
           (wkim_reply_message(r, 0)->message_seq == end + 1 ||
            wkim_reply_message(r, count - 1)->message_seq == end - 1);
}

uint64_t wk_reply_json_range(struct wk_jsonbuf *b, uint64_t start, uint64_t end,
                             const wkim_reply *r, const wkim_updates *counts,
                             struct wk_reader reader, struct wk_page_limit limit)
{
    const wkim_page *page = r ? wkim_reply_page(r) : NULL;
    const size_t count = r ? wkim_reply_count(r) : 0;
    const size_t n = r ? json_count_fitting(r, reader, limit) : 0;
    const size_t first = limit.descending ? count - n : 0;
    const bool goes_on = page && page->more && !(reader.is_version3 && json_reaches(r, end));

    wk_jsonbuf_lit_u64(b, "\"start_message_seq\":", start);
    wk_jsonbuf_lit_u64(b, ",\"end_message_seq\":", end);
    wk_jsonbuf_lit_u64(b, ",\"more\":", n < count || goes_on);
    wk_jsonbuf_lit(b, ",\"messages\":");
    json_put_messages(b, r, first, n, counts, reader);
    if (n == count)
        return 0;
    return wkim_reply_message(r, limit.descending ? first : n - 1)->message_seq;
}

void wk_reply_json_devices(struct wk_jsonbuf *b, const wkim_reply *r, enum wk_device_detail detail)
{
    wk_jsonbuf_char(b, '[');
    for (size_t i = 0; i < wkim_reply_count(r); i++) {
        const wkim_device *d = wkim_reply_device(r, i);

        wk_jsonbuf_lit(b, "{\"uid\":");
        wk_jsonbuf_str(b, d->uid);
        wk_jsonbuf_lit_u64(b, ",\"device_flag\":", d->device_flag);
        if (detail >= WK_DEVICE_ONLINE)
            wk_jsonbuf_lit(b, ",\"online\":1");
        if (detail >= WK_DEVICE_SESSION && d->node_id) {
            wk_jsonbuf_lit(b, ",\"device_id\":");
            wk_jsonbuf_str(b, d->device_id);
        }
        if (detail >= WK_DEVICE_SESSION)
            wk_jsonbuf_lit_u64(b, ",\"session_id\":", d->session_id);
        if (detail >= WK_DEVICE_NODE && d->node_id)
            wk_jsonbuf_lit_u64(b, ",\"node_id\":", d->node_id);
        wk_jsonbuf_lit(b, "},");
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

static void json_put_recents(struct wk_jsonbuf *b, const wkim_reply *r, size_t at, uint64_t n,
                             struct wk_reader reader)
{
    wk_jsonbuf_lit(b, ",\"recents\":[");
    for (uint64_t i = 0; i < n; i++) {
        wk_message_json_for(b, wkim_reply_recent(r, at, (size_t)i), reader);
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "]}");
}

static void json_put_conversation(struct wk_jsonbuf *b, const wkim_conversation *c)
{
    wk_jsonbuf_lit(b, "{\"channel_id\":");
    wk_jsonbuf_str(b, c->channel_id);
    wk_jsonbuf_lit(b, ",\"channel_type\":");
    wk_jsonbuf_u64(b, c->channel_type);
    wk_jsonbuf_lit(b, ",\"unread\":");
    wk_jsonbuf_i64(b, c->unread);
    wk_jsonbuf_lit(b, ",\"timestamp\":");
    wk_jsonbuf_u64(b, c->timestamp_ms / 1000);
    wk_jsonbuf_lit(b, ",\"last_msg_seq\":");
    wk_jsonbuf_u64(b, c->last_msg_seq);
    wk_jsonbuf_lit(b, ",\"last_client_msg_no\":");
    wk_jsonbuf_str(b, c->last_client_msg_no);
    wk_jsonbuf_lit(b, ",\"offset_msg_seq\":0,\"readed_to_msg_seq\":");
    wk_jsonbuf_u64(b, c->readed_to_msg_seq);
    wk_jsonbuf_lit(b, ",\"version\":");
    wk_jsonbuf_u64(b, c->version);
    if (c->state) { /* of a catch-up */
        wk_jsonbuf_lit_u64(b, ",\"deleted_to_seq\":", c->deleted_to_seq);
        wk_jsonbuf_lit_u64(b, ",\"is_deleted\":", c->state == WKIM_CONVERSATION_DELETED);
    }
}

void wk_reply_json_settings(struct wk_jsonbuf *b, const wkim_conversation_settings *s)
{
    wk_jsonbuf_lit(b, ",\"mute_until\":");
    wk_jsonbuf_i64(b, s->mute_until);
    wk_jsonbuf_lit(b, s->pinned ? ",\"pinned\":true,\"extra\":" : ",\"pinned\":false,\"extra\":");
    wk_jsonbuf_str(b, s->extra);
}

void wk_reply_json_conversations(struct wk_jsonbuf *b, const wkim_reply *r,
                                 const struct wk_req *req, wkim_slice uid, wk_extras_fn *extras)
{
    size_t n = wkim_reply_count(r);

    wk_jsonbuf_char(b, '[');
    for (size_t i = 0; i < n; i++) {
        const wkim_conversation *c = wkim_reply_conversation(r, i);
        const wkim_conversation_settings *s = wkim_reply_conversation_settings(r, i);

        json_put_conversation(b, c);
        /* Without settings it is version 2's object. */
        if (wk_conversation_has_settings(s->mute_until, s->pinned, s->extra.n))
            wk_reply_json_settings(b, s);
        extras(b, r, i, req);
        json_put_recents(b, r, i, c->n_recents, (struct wk_reader){ .uid = uid });
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

/* The rows as one JSON array; ids of clients need not be UTF-8, JSON must. */
static char *json_rows_text(wkim_slice rows, size_t *n)
{
    char *text = wk_malloc(rows.n + 2);
    size_t i = 0, at = 0;
    int bare = rows.n == 0 || rows.p[0] != '[';

    if (!text)
        return NULL;
    if (bare)
        text[at++] = '[';
    while (i < rows.n) {
        size_t len = wk_utf8_length(rows.p + i, rows.n - i);

        if (len)
            memcpy(text + at, rows.p + i, len);
        else
            text[at] = '?';
        at += len ? len : 1;
        i += len ? len : 1;
    }
    if (bare)
        text[at++] = ']';
    *n = at;
    return text;
}

json_t *wk_reply_json_rows(const wkim_reply *reply)
{
    size_t n = 0;

    if (wkim_reply_code(reply) != WKIM_OK)
        return NULL;
    char *array = json_rows_text(wkim_reply_json(reply), &n);
    json_t *rows = array ? json_loadb(array, n, JSON_ALLOW_NUL, NULL) : NULL;

    wk_free(array);
    if (json_is_array(rows))
        return rows;
    json_decref(rows);
    return NULL;
}

void wk_reply_json_reads(struct wk_jsonbuf *b, const wkim_updates *page)
{
    wk_jsonbuf_lit(b, "\"reads\":[");
    for (size_t i = 0; i < page->n_receipts; i++) {
        wk_jsonbuf_lit(b, "{\"uid\":");
        wk_jsonbuf_str(b, page->receipts[i].uid);
        wk_jsonbuf_lit_u64(b, ",\"message_seq\":\"", page->receipts[i].message_seq);
        if (page->first_seqs[i] > 1)
            wk_jsonbuf_lit_u64(b, "\",\"first_seq\":\"", page->first_seqs[i]);
        wk_jsonbuf_lit(b, "\"},");
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}
