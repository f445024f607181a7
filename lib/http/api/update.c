/* The routes for edits, recalls, reactions, pins and read receipts. */
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/api/epoch.h"
#include "http/api/reactions.h"
#include "http/render.h"
#include "http/message_json.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/text.h"

#include "node/node.h"

#include <inttypes.h>
#include <stdio.h>
#include <wkim/update.h>

struct update_body {
    wkim_slice login_uid, channel_id, request_id, payload, update_cursor, emoji, after;
    struct wk_decimal message_id, message_seq, expected_version, expected_content_epoch;
    const json_t *enforce, *notify_cmd, *on;
    struct wk_strs include, file_ids;
    uint32_t limit;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct update_body, name, kind)
#define BODY(name, ...)                                                                            \
    static const struct wk_field name##_fields[] = { F(login_uid, STR), F(channel_id, STR),        \
                                                     F(channel_type, U8), __VA_ARGS__ };           \
    WK_BODY(name, #name, name##_fields)
BODY(message_update, F(message_id, DECIMAL), F(expected_version, DECIMAL),
     F(expected_content_epoch, DECIMAL), F(request_id, STR), F(payload, BYTES), F(enforce, BOOL),
     F(notify_cmd, BOOL), F(file_ids, STRS));
BODY(message_revoke, F(message_id, DECIMAL), F(payload, BYTES), F(enforce, BOOL),
     F(notify_cmd, BOOL));
BODY(message_updates, F(update_cursor, STR), F(limit, U32), F(include, STRS), F(enforce, BOOL));
BODY(message_reaction, F(message_id, DECIMAL), F(emoji, STR), F(on, BOOL), F(enforce, BOOL));
BODY(message_reactions, F(message_id, DECIMAL), F(emoji, STR), F(after, STR), F(limit, U32),
     F(enforce, BOOL));
BODY(message_pin, F(message_id, DECIMAL), F(on, BOOL), F(enforce, BOOL));
BODY(channel_read, F(message_seq, DECIMAL));
BODY(channel_reads, );
#undef BODY
#undef F

/* Returns the body, which is also r->state, or NULL after answering. */
static const struct update_body *update_decode(struct wk_req *r)
{
    struct update_body *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b) {
        wk_coded_refuse(r, WKIM_ENOMEM, NULL, wkim_strerror(WKIM_ENOMEM));
        return NULL;
    }
    const bool valid =
        wk_decode_object(r, r->route->body, b) == WKIM_OK &&
        wk_coded_require(r, b->message_id.value <= INT64_MAX, "message_id must be below 2^63") &&
        wk_coded_require(r, b->limit <= WKIM_UPDATES_LIMIT_MAX, "limit must be at most 200");

    return valid ? b : NULL;
}

/* ---- edit and recall ------------------------------------------------------------------------- */

static void update_answer_edited(struct wk_req *r, const wkim_edited *e)
{
    struct wk_jsonbuf b;

    wk_epoch_header(r, e->epoch);
    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit_u64(&b, "{\"status\":200,\"data\":{\"message_id\":\"", (uint64_t)e->message_id);
    wk_jsonbuf_lit_u64(&b, "\",\"message_seq\":\"", e->message_seq);
    wk_jsonbuf_lit_u64(&b, "\",\"version\":\"", e->version);
    wk_jsonbuf_lit_u64(&b, "\",\"updated_at_ms\":", e->updated_ms);
    wk_jsonbuf_lit(&b, "}}");
    wk_answer_json(r, &b);
}

static void update_on_edited(struct wk_http_call *c, const wkim_reply *reply)
{
    const char *refusal = wkim_reply_refusal(reply);

    if (refusal && wkim_reply_code(reply) == WKIM_EUNKNOWN) /* notification_failed */
        wk_answer_coded(c->req, 503, refusal, wkim_reply_error(reply));
    else if (!wk_coded_failed(c, reply))
        update_answer_edited(c->req, wkim_reply_edited(reply));
}

static wkim_edit update_edit_of(const struct update_body *b, int64_t window_ms)
{
    return (wkim_edit){ .size = sizeof(wkim_edit),
                        .login_uid = b->login_uid,
                        .channel_id = b->channel_id,
                        .channel_type = b->channel_type,
                        .message_id = (int64_t)b->message_id.value,
                        .payload = b->payload,
                        .request_id = b->request_id,
                        .expected_version = b->expected_version.value,
                        .expected_epoch = b->expected_content_epoch.value,
                        .check_epoch = b->expected_content_epoch.present,
                        .enforce = wk_enforce_value(b->enforce),
                        .notify_cmd = json_is_true(b->notify_cmd),
                        .file_ids = b->file_ids.p,
                        .n_file_ids = b->file_ids.n,
                        .window_ms = (uint64_t)window_ms };
}

static void update_edit(struct wk_req *r)
{
    const struct update_body *b = r->state;
    wkim_edit edit = update_edit_of(b, wk_req_options(r)->edit_window_ms);

    edit.clear_file_ids = b->file_ids.p != NULL;
    wk_coded_call(r, update_on_edited,
                  wkim_message_edit(wk_req_node(r), &edit, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void update_on_readable(struct wk_http_call *c, const wkim_reply *reply)
{
    struct update_body *b = c->req->state;

    if (wk_enforce_refused(c, reply) || wk_coded_failed(c, reply))
        return;
    b->enforce = json_false();
    if (wkim_reply_count(reply))
        update_edit(c->req);
    else
        wk_answer_coded(c->req, 404, "message_not_found", "message_not_found");
}

/* WuKongIM 3 leaves it to the back-end who may edit, and only checks that they can read. */
static void update_edit_if_readable(struct wk_req *r, const struct update_body *b)
{
    const int64_t id = (int64_t)b->message_id.value;
    const wkim_message_find find = { .size = sizeof(find),
                                     .login_uid = b->login_uid,
                                     .channel_id = b->channel_id,
                                     .channel_type = b->channel_type,
                                     .enforce = true,
                                     .ids = &id,
                                     .n_ids = 1 };

    wk_coded_call(r, update_on_readable,
                  wkim_message_get(wk_req_node(r), &find, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_message_update(struct wk_req *r)
{
    if (!wk_epoch_ready(r))
        return;
    const struct update_body *b = update_decode(r);

    if (!b)
        return;
    if (!b->enforce && b->login_uid.n && !r->user.n &&
        wk_req_options(r)->compat[WK_COMPAT_UNCHECKED_EDITS])
        update_edit_if_readable(r, b);
    else
        update_edit(r);
}

void wk_api_message_revoke(struct wk_req *r)
{
    if (!wk_epoch_ready(r))
        return;
    const struct update_body *b = update_decode(r);

    if (!b)
        return;
    const wkim_edit edit = update_edit_of(b, wk_req_options(r)->revoke_window_ms);

    wk_coded_call(r, update_on_edited,
                  wkim_message_revoke(wk_req_node(r), &edit, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- reactions ------------------------------------------------------------------------------- */

static wkim_react update_react_of(const struct update_body *b)
{
    return (wkim_react){ .size = sizeof(wkim_react),
                         .login_uid = b->login_uid,
                         .channel_id = b->channel_id,
                         .channel_type = b->channel_type,
                         .message_id = (int64_t)b->message_id.value,
                         .emoji = b->emoji,
                         .after = b->after,
                         .limit = (int32_t)b->limit,
                         .enforce = wk_enforce_value(b->enforce),
                         .on = json_is_true(b->on) };
}

void wk_api_message_reaction(struct wk_req *r)
{
    const struct update_body *b = update_decode(r);

    if (!b)
        return;
    const wkim_react react = update_react_of(b);

    wk_coded_call(r, wk_coded_then_ok,
                  wkim_reaction_set(wk_req_node(r), &react, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void update_on_users(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wk_coded_failed(c, reply))
        return;
    const wkim_updates *page = wkim_reply_updates(reply);
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"uids\":[");
    for (size_t i = 0; i < page->n_uids; i++) {
        wk_jsonbuf_str(&b, page->uids[i]);
        wk_jsonbuf_char(&b, ',');
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, page->more ? "],\"more\":true}" : "],\"more\":false}");
    wk_answer_json(c->req, &b);
}

void wk_api_message_reactions(struct wk_req *r)
{
    const struct update_body *b = update_decode(r);

    if (!b)
        return;
    const wkim_react react = update_react_of(b);

    wk_coded_call(r, update_on_users,
                  wkim_reaction_users(wk_req_node(r), &react, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- pins ------------------------------------------------------------------------------------ */

void wk_api_message_pin(struct wk_req *r)
{
    const struct update_body *b = update_decode(r);

    if (!b || !wk_coded_require(r, b->login_uid.n || !json_is_true(b->enforce),
                                "enforce needs login_uid"))
        return;
    const wkim_pin pin = { .size = sizeof(pin),
                           .login_uid = b->login_uid,
                           .channel_id = b->channel_id,
                           .channel_type = b->channel_type,
                           .message_id = (int64_t)b->message_id.value,
                           .on = json_is_true(b->on) };

    wk_coded_call(r, wk_coded_then_ok,
                  wkim_message_pin(wk_req_node(r), &pin, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- read receipts --------------------------------------------------------------------------- */

void wk_api_channel_read(struct wk_req *r)
{
    const struct update_body *b = update_decode(r);

    if (b)
        wk_coded_call(r, wk_coded_then_ok,
                      wkim_receipt_set(wk_req_node(r), b->login_uid, b->channel_id, b->channel_type,
                                       b->message_seq.value, wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void update_on_reads(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b;

    if (wk_coded_failed(c, reply))
        return;
    wk_jsonbuf_init(&b);
    wk_jsonbuf_char(&b, '{');
    wk_reply_json_reads(&b, wkim_reply_updates(reply));
    wk_jsonbuf_char(&b, '}');
    wk_answer_json(c->req, &b);
}

void wk_api_channel_reads(struct wk_req *r)
{
    const struct update_body *b = update_decode(r);

    if (b)
        wk_coded_call(r, update_on_reads,
                      wkim_receipts_get(wk_req_node(r), b->login_uid, b->channel_id,
                                        b->channel_type, wk_req_queue(r), WKIM_TAG(&r->call)));
}

/* ---- catching up ----------------------------------------------------------------------------- */

static void update_put_deletions(struct wk_jsonbuf *b, const wkim_deletions *gone)
{
    for (size_t i = 0; i < gone->n_seqs; i++) {
        wk_jsonbuf_lit_u64(b, i ? ",\"" : ",\"deleted\":[\"", gone->seqs[i]);
        wk_jsonbuf_lit(b, i + 1 < gone->n_seqs ? "\"" : "\"]");
    }
    if (gone->through_seq) {
        wk_jsonbuf_lit_u64(b, ",\"deleted_to_seq\":\"", gone->through_seq);
        wk_jsonbuf_char(b, '"');
    }
}

static void update_render_page(struct wk_jsonbuf *b, const struct wk_http_call *c,
                               const wkim_reply *reply)
{
    const struct update_body *body = c->req->state;
    const unsigned include = wk_include_bits(&body->include);
    const wkim_updates *page = wkim_reply_updates(reply);
    const wkim_message *m;
    size_t next_reaction = 0;

    wk_jsonbuf_lit(b, "{\"updates\":[");
    for (size_t i = 0; (m = wkim_reply_message(reply, i)); i++) {
        wk_message_json_update(b, m,
                               (struct wk_reader){ body->login_uid, wk_req_is_version3(c->req) });
        if (c->req->user.n)
            wk_message_json_add_extra(b, m);
        if (include & WKIM_INCLUDE_REACTIONS)
            wk_message_json_add_reactions(b, m, page, &next_reaction);
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_lit(b, "],\"next_update_cursor\":");
    wk_jsonbuf_str(b, page->cursor);
    wk_jsonbuf_lit(b, page->more ? ",\"more\":true" : ",\"more\":false");
    wk_jsonbuf_lit(b,
                   page->reset_required ? ",\"reset_required\":true" : ",\"reset_required\":false");
    update_put_deletions(b, wkim_reply_deletions(reply));
    if (include & WKIM_INCLUDE_PINS)
        wk_jsonbuf_lit(b,
                       page->pins_changed ? ",\"pins_changed\":true" : ",\"pins_changed\":false");
    if (include & WKIM_INCLUDE_RECEIPTS) {
        wk_jsonbuf_char(b, ',');
        wk_reply_json_reads(b, page);
    }
    wk_jsonbuf_char(b, '}');
}

static void update_on_page(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wk_coded_failed(c, reply))
        return;
    wk_epoch_header(c->req, wkim_reply_updates(reply)->epoch);
    wk_render_answer(c, reply, update_render_page);
}

void wk_api_message_updates(struct wk_req *r)
{
    if (!wk_epoch_ready(r))
        return;
    const struct update_body *b = update_decode(r);

    if (!b)
        return;
    const wkim_updates_query query = { .size = sizeof(query),
                                       .login_uid = b->login_uid,
                                       .channel_id = b->channel_id,
                                       .channel_type = b->channel_type,
                                       .enforce = wk_enforce_value(b->enforce),
                                       .cursor = b->update_cursor,
                                       .limit = (int32_t)b->limit,
                                       .include = (uint8_t)wk_include_bits(&b->include) };

    wk_coded_call(r, update_on_page,
                  wkim_updates_sync(wk_req_node(r), &query, wk_req_queue(r), WKIM_TAG(&r->call)));
}
