/* Receiver tags: the lists of receivers that the node holds for channels that were sent to. */
#include "http/answer.h"
#include "http/api/connz.h"
#include "http/decode.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/text.h"

#include <wkim/channel.h>

#include <stdlib.h>
#include <time.h>

#define TAGS_MAX 1000u

struct tag_body {
    wkim_slice tag_key, channel_id;
    uint64_t node_id;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct tag_body, name, kind)
static const struct wk_field tag_fields[] = {
    F(tag_key, STR),
    F(channel_id, STR),
    F(channel_type, U8),
    F(node_id, U64),
};
#undef F
WK_BODY(tag, "tagRemoveReq", tag_fields);

static uint64_t tag_number(const json_t *row, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(row, name));
}

static void tag_put_text(struct wk_jsonbuf *b, const char *name, const json_t *row, const char *key)
{
    const json_t *v = json_object_get(row, key);

    wk_jsonbuf_lit(b, name);
    wk_jsonbuf_str(b, (wkim_slice){(const uint8_t *)json_string_value(v), json_string_length(v)});
}

/* A time in the server's time zone. */
static void tag_put_minute(struct wk_jsonbuf *b, const char *name, uint64_t ms)
{
    time_t s = (time_t)(ms / 1000);
    char text[32];
    struct tm tm;

    localtime_r(&s, &tm);
    strftime(text, sizeof(text), "%Y-%m-%d %H:%M", &tm);
    wk_jsonbuf_lit(b, name);
    wk_jsonbuf_cstr(b, text);
}

static void tag_put_array(struct wk_jsonbuf *b, const char *name, const json_t *row,
                          const char *key)
{
    const json_t *v = json_object_get(row, key), *item;
    size_t i;

    wk_jsonbuf_lit(b, name);
    json_array_foreach(v, i, item)
    {
        if (json_is_string(item))
            wk_jsonbuf_str(b, (wkim_slice){(const uint8_t *)json_string_value(item),
                                           json_string_length(item)});
        else
            wk_jsonbuf_i64(b, json_integer_value(item));
        wk_jsonbuf_char(b, ',');
    }
    wk_jsonbuf_chop(b, ',');
    wk_jsonbuf_char(b, ']');
}

/* One row; `list`: as /tags shows it, else as /tag does. */
static void tag_put(struct wk_req *r, struct wk_jsonbuf *b, const json_t *row, int list)
{
    wkim_node_stats s = {.size = sizeof(s)};

    wkim_node_stats_get(wk_req_node(r), &s);
    tag_put_text(b, "{\"key\":", row, "key");
    tag_put_text(b, ",\"channel_id\":", row, "channel_id");
    wk_jsonbuf_lit_u64(b, ",\"channel_type\":", tag_number(row, "channel_type"));
    wk_jsonbuf_lit_u64(b, ",\"nodes\":[{\"leader_id\":", s.node_id);
    if (list)
        wk_jsonbuf_lit_u64(b, ",\"uid_count\":", tag_number(row, "uid_count"));
    tag_put_array(b, ",\"uids\":[", row, "uids");
    tag_put_array(b, ",\"slot_ids\":[", row, "slot_ids");
    if (list) {
        tag_put_minute(b, "}],\"created_at\":", tag_number(row, "made_ms"));
        tag_put_minute(b, ",\"expire_at\":",
                       tag_number(row, "used_ms") + (uint64_t)wk_req_options(r)->tag_expire_ms);
        tag_put_minute(b, ",\"last_get_at\":", tag_number(row, "used_ms"));
    } else {
        wk_jsonbuf_time(b, "}],\"created_at\":", tag_number(row, "made_ms"));
        wk_jsonbuf_time(b, ",\"last_get_time\":", tag_number(row, "used_ms"));
    }
    wk_jsonbuf_lit_u64(b, ",\"node_version\":", tag_number(row, "version"));
    wk_jsonbuf_lit_u64(b, ",\"get_count\":", tag_number(row, "uses"));
    wk_jsonbuf_char(b, '}');
}

/* NULL: the request was answered. */
static json_t *tag_take_rows(struct wk_http_call *c, const wkim_reply *reply)
{
    json_t *rows = wk_reply_json_rows(reply);
    int code = wkim_reply_code(reply);

    if (!rows)
        wk_answer_code(c->req, code == WKIM_OK ? WKIM_ENOMEM : code, wkim_reply_error(reply));
    return rows;
}

static void tag_on(struct wk_http_call *c, const wkim_reply *reply)
{
    json_t *rows = tag_take_rows(c, reply);
    struct wk_jsonbuf b;

    if (!rows)
        return;
    if (json_array_size(rows) == 0) {
        wk_answer_error(c->req, "tag not found");
    } else {
        wk_jsonbuf_init(&b);
        tag_put(c->req, &b, json_array_get(rows, 0), 0);
        wk_answer_json(c->req, &b);
    }
    json_decref(rows);
}

static int tag_newest_first(const void *a, const void *b)
{
    uint64_t x = tag_number(*(json_t *const *)a, "made_ms"),
             y = tag_number(*(json_t *const *)b, "made_ms");

    return x == y ? 0 : x < y ? 1 : -1;
}

static void tag_on_tags(struct wk_http_call *c, const wkim_reply *reply)
{
    json_t *rows = tag_take_rows(c, reply);
    size_t n = rows ? json_array_size(rows) : 0;
    json_t **order = rows ? wk_req_alloc(c->req, (n + 1) * sizeof(*order)) : NULL;
    struct wk_jsonbuf b;

    if (rows && !order)
        wk_answer_code(c->req, WKIM_ENOMEM, NULL);
    if (order) {
        for (size_t i = 0; i < n; i++)
            order[i] = json_array_get(rows, i);
        qsort(order, n, sizeof(*order), tag_newest_first);
        wk_jsonbuf_init(&b);
        wk_jsonbuf_char(&b, '[');
        for (size_t i = 0; i < n && i < TAGS_MAX; i++) {
            tag_put(c->req, &b, order[i], 1);
            wk_jsonbuf_char(&b, ',');
        }
        wk_jsonbuf_chop(&b, ',');
        wk_jsonbuf_char(&b, ']');
        wk_answer_json(c->req, &b);
    }
    json_decref(rows);
}

/* Which tags to look for; an empty slice stands for any. */
static void tag_ask(struct wk_req *r, void (*then)(struct wk_http_call *c, const wkim_reply *reply),
                    wkim_slice key, wkim_slice channel_id)
{
    wk_req_call(&r->call, then,
                wkim_channel_tags(wk_req_node(r), key, channel_id,
                                  wk_req_query_u8(r, "channel_type"), 0, wk_req_queue(r),
                                  WKIM_TAG(&r->call)));
}

static const wkim_slice any;

/* By its key, else by its channel. */
void wk_api_tag(struct wk_req *r)
{
    wkim_slice key = wk_text_trim(wk_req_query(r, "tag_key"));
    wkim_slice channel_id = wk_req_query(r, "channel_id");

    if (key.n == 0 && channel_id.n == 0)
        wk_answer_error(r, "tag not found");
    else
        tag_ask(r, tag_on, key, key.n ? any : channel_id);
}

/* By the channel when it is named whole, else by the key, else all. */
void wk_api_tags(struct wk_req *r)
{
    wkim_slice key = wk_req_query(r, "tag_key"), channel_id = wk_req_query(r, "channel_id");
    int whole = channel_id.n && wk_req_query_u8(r, "channel_type");

    if (!wk_connz_refuses_node(r, wk_req_query_u64(r, "node_id")))
        tag_ask(r, tag_on_tags, whole ? any : key, whole ? channel_id : any);
}

void wk_api_tag_remove(struct wk_req *r)
{
    struct tag_body b = {0};

    if (wk_decode_object(r, &wk_body_tag, &b) != WKIM_OK || wk_connz_refuses_node(r, b.node_id))
        return;
    int by_key = !wk_text_blank(b.tag_key);

    if (!by_key && b.channel_id.n == 0) /* an empty body must not drop all tags */
        wk_answer_ok(r);
    else
        wk_req_call(&r->call, wk_answer_then_ok,
                    wkim_channel_tags(wk_req_node(r), by_key ? b.tag_key : any,
                                      by_key ? any : b.channel_id, b.channel_type, 1,
                                      wk_req_queue(r), WKIM_TAG(&r->call)));
}
