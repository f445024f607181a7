/* The application's own records (wkim/store.h). */
#include "http/answer.h"

#include <wkim/store.h>

#include "http/api/coded.h"
#include "http/decode.h"
#include "http/route.h"

struct body {
    wkim_slice partition, key, value, prefix, cursor;
    struct wk_decimal version;
    uint32_t limit;
};

#define F(name, kind) WK_FIELD(struct body, name, kind)
static const struct wk_field get_fields[] = { F(partition, STR), F(key, STR) };
static const struct wk_field put_fields[] = { F(partition, STR), F(key, STR), F(value, BYTES),
                                              F(version, DECIMAL) };
static const struct wk_field delete_fields[] = { F(partition, STR), F(key, STR),
                                                 F(version, DECIMAL) };
static const struct wk_field scan_fields[] = { F(partition, STR), F(prefix, STR), F(cursor, BYTES),
                                               F(limit, U32) };
WK_BODY(record_get, "recordReq", get_fields);
WK_BODY(record_put, "recordReq", put_fields);
WK_BODY(record_delete, "recordReq", delete_fields);
WK_BODY(record_scan, "recordScanReq", scan_fields);

static const struct wk_error_row errors[] = {
    { WKIM_ENOTFOUND, 404, "record_not_found" },
    { WKIM_ECONFLICT, 409, "version_conflict" },
    { WKIM_OK, 0, NULL },
};

static void record_write(struct wk_jsonbuf *b, const wkim_record *record, bool with_value)
{
    wk_jsonbuf_lit(b, "{\"key\":");
    wk_jsonbuf_str(b, record->key);
    wk_jsonbuf_lit_u64(b, ",\"version\":\"", record->version);
    if (with_value) {
        wk_jsonbuf_lit(b, "\",\"value\":\"");
        wk_json_base64(&b->buf, record->value);
    }
    wk_jsonbuf_lit(b, "\"}");
}

static void record_write_page(struct wk_jsonbuf *b, const wkim_reply *reply)
{
    const wkim_page *page = wkim_reply_page(reply);

    wk_jsonbuf_lit(b, "{\"records\":[");
    for (size_t i = 0; i < wkim_reply_count(reply); i++) {
        wk_jsonbuf_lit(b, i ? "," : "");
        record_write(b, wkim_reply_record(reply, i), true);
    }
    wk_jsonbuf_lit(b, "],\"cursor\":\"");
    wk_json_base64(&b->buf, page->cursor);
    wk_jsonbuf_lit(b, page->more ? "\",\"more\":true}" : "\",\"more\":false}");
}

static void record_on_reply(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_jsonbuf b = { 0 };

    if (wkim_reply_code(reply) != WKIM_OK) {
        wk_refuse_by(c->req, errors, wkim_reply_code(reply), NULL, wkim_reply_error(reply));
        return;
    }
    if (wkim_reply_page(reply))
        record_write_page(&b, reply);
    else if (wkim_reply_count(reply))
        record_write(&b, wkim_reply_record(reply, 0), c->req->route->body == &wk_body_record_get);
    else
        wk_jsonbuf_lit(&b, "{\"status\":200}");
    wk_answer_json(c->req, &b);
}

static int record_call(struct wk_req *r, const struct body *b)
{
    wkim_node *n = wk_req_node(r);
    wkim_queue *q = wk_req_queue(r);
    const uint64_t tag = WKIM_TAG(&r->call), version = b->version.value;

    if (r->route->body == &wk_body_record_get)
        return wkim_store_get(n, b->partition, b->key, q, tag);
    if (r->route->body == &wk_body_record_scan)
        return wkim_store_scan(n, b->partition, b->prefix, b->cursor, b->limit, q, tag);
    if (r->route->body == &wk_body_record_delete)
        return b->version.present
                   ? wkim_store_compare_and_delete(n, b->partition, b->key, version, q, tag)
                   : wkim_store_delete(n, b->partition, b->key, q, tag);
    return b->version.present
               ? wkim_store_compare_and_swap(n, b->partition, b->key, version, b->value, q, tag)
               : wkim_store_put(n, b->partition, b->key, b->value, q, tag);
}

void wk_api_record(struct wk_req *r)
{
    struct body b = { 0 };

    if (wk_decode_object(r, r->route->body, &b) != WKIM_OK)
        return;
    const int rc = wk_req_try(&r->call, record_on_reply, record_call(r, &b));
    if (rc != WKIM_OK)
        wk_refuse_by(r, errors, rc, NULL, wkim_last_error()->text);
}
