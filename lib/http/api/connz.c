/* /connz, /conn/kick, /conn/remove. */
#include "http/api/connz.h"

#include "http/answer.h"
#include "http/decode.h"
#include "http/render.h"
#include "http/reply_json.h"
#include "http/route.h"
#include "http/text.h"
#include "base/json.h"
#include "node/cluster.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DEFAULT_LIMIT 20

/* What the answer repeats. */
struct connz_asked {
    int64_t offset, limit;
};

/* `sort` of the query, by enum wkim_conn_order. */
static const char *const sort_keys[] = {
    [WKIM_CONN_ORDER_ID] = "id",
    [WKIM_CONN_ORDER_IN_MSGS] = "inMsg",
    [WKIM_CONN_ORDER_OUT_MSGS] = "outMsg",
    [WKIM_CONN_ORDER_IN_MSG_BYTES] = "inMsgBytes",
    [WKIM_CONN_ORDER_OUT_MSG_BYTES] = "outMsgBytes",
    [WKIM_CONN_ORDER_IN_PACKETS] = "inPacket",
    [WKIM_CONN_ORDER_OUT_PACKETS] = "outPacket",
    [WKIM_CONN_ORDER_IN_PACKET_BYTES] = "inPacketBytes",
    [WKIM_CONN_ORDER_OUT_PACKET_BYTES] = "outPacketBytes",
    [WKIM_CONN_ORDER_UPTIME] = "uptime",
    [WKIM_CONN_ORDER_IDLE] = "idle",
    [WKIM_CONN_ORDER_VERSION] = "protoVersion",
};

/* A number of the query; `otherwise` unless it is above 0. */
static int64_t connz_number(struct wk_req *r, const char *name, int64_t otherwise)
{
    const int64_t n = wk_req_query_i64(r, name);

    return n > 0 ? n : otherwise;
}

static uint32_t connz_u32(int64_t n)
{
    return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

wkim_conn_page wk_connz_page(struct wk_req *r, const char *limit_name, wkim_slice sort)
{
    wkim_conn_page page = WKIM_INIT(wkim_conn_page);
    const int descending = wk_text_ends(sort, "Desc");

    page.node_id = wk_req_query_u64(r, "node_id");
    page.limit = connz_u32(connz_number(r, limit_name, DEFAULT_LIMIT));
    sort.n -= descending ? 4 : 0;
    for (uint32_t i = 0; i < WK_COUNT(sort_keys); i++) {
        if (wk_text_equal(sort, sort_keys[i])) {
            page.order = i;
            page.descending = descending != 0;
        }
    }
    return page;
}

static uint64_t connz_now_ns(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

/* The node counts milliseconds; the API shows durations and a time as text. */
static void connz_show_row(json_t *row)
{
    uint64_t idle_ms = (uint64_t)json_integer_value(json_object_get(row, "idle_ms"));
    uint64_t uptime_ms = (uint64_t)json_integer_value(json_object_get(row, "uptime_ms"));
    uint64_t second = 1000000000u;
    char text[40];

    wk_text_uptime(uptime_ms / 1000, text);
    json_object_set_new(row, "uptime", json_string(text));
    wk_text_uptime(idle_ms / 1000, text);
    json_object_set_new(row, "idle", json_string(text));
    wk_text_time((connz_now_ns() - idle_ms * 1000000u) / second * second, text);
    json_object_set_new(row, "last_activity", json_string(text));
    json_object_del(row, "device_flag");
    json_object_del(row, "device_level");
    json_object_del(row, "idle_ms");
    json_object_del(row, "uptime_ms");
    if (!json_object_get(row, "leader_id"))
        json_object_set(row, "leader_id", json_object_get(row, "node_id"));
    if (!json_object_get(row, "proxy_type_format"))
        json_object_set_new(row, "proxy_type_format", json_string("本地连接"));
}

void wk_connz_put(struct wk_jsonbuf *b, const wkim_reply *reply, int with_nodes)
{
    static const char *const of_nodes[] = {"proxy_type_format", "leader_id", "node_id"};
    json_t *rows = wk_reply_json_rows(reply), *row;
    size_t i;

    json_array_foreach(rows, i, row)
    {
        connz_show_row(row);
        for (size_t m = 0; !with_nodes && m < WK_COUNT(of_nodes); m++)
            json_object_del(row, of_nodes[m]);
    }
    wk_json_dump(&b->buf, rows, 0);
    json_decref(rows);
}

int wk_connz_is_self(struct wk_req *r, uint64_t node_id)
{
    wkim_node_stats s = {.size = sizeof(s)};

    return wkim_node_stats_get(wk_req_node(r), &s) == WKIM_OK && node_id == s.node_id;
}

int wk_connz_is_member(struct wk_req *r, uint64_t node_id)
{
    return wk_connz_is_self(r, node_id) ||
           ((r->cluster || wk_node_status(wk_req_node(r), &r->cluster) == WKIM_OK) &&
            wk_status_node(r->cluster, node_id));
}

void wk_connz_answer_none(struct wk_req *r, const wkim_reply *reply)
{
    const uint64_t node = wk_req_query_u64(r, "node_id");
    const int code = wkim_reply_code(reply);
    char text[80];

    if (node && (code == WKIM_EAGAIN || code == WKIM_EUNKNOWN)) {
        snprintf(text, sizeof(text), "node %llu does not answer", (unsigned long long)node);
        wk_answer_problem(r, 503, WK_JSON_TYPE, text, NULL);
    } else {
        wk_answer_code(r, code == WKIM_OK ? WKIM_ENOMEM : code, wkim_reply_error(reply));
    }
}

static void connz_render(struct wk_jsonbuf *b, const struct wk_http_call *c,
                         const wkim_reply *reply)
{
    const struct connz_asked *asked = c->req->state;
    char text[40];

    wk_text_time(connz_now_ns(), text);
    wk_jsonbuf_lit(b, "{\"connections\":");
    wk_connz_put(b, reply, 1);
    wk_jsonbuf_lit(b, ",\"now\":");
    wk_jsonbuf_cstr(b, text);
    wk_jsonbuf_lit(b, ",\"total\":");
    wk_jsonbuf_u64(b, wkim_reply_connections(reply)->total);
    wk_jsonbuf_lit(b, ",\"offset\":");
    wk_jsonbuf_i64(b, asked->offset);
    wk_jsonbuf_lit(b, ",\"limit\":");
    wk_jsonbuf_i64(b, asked->limit);
    wk_jsonbuf_char(b, '}');
}

static void connz_on(struct wk_http_call *c, const wkim_reply *reply)
{
    if (wkim_reply_code(reply) == WKIM_OK)
        wk_render_answer(c, reply, connz_render);
    else
        wk_connz_answer_none(c->req, reply);
}

void wk_api_connz(struct wk_req *r)
{
    wkim_conn_page page = wk_connz_page(r, "limit", wk_req_query(r, "sort"));
    const wkim_slice uid = wk_req_query(r, "uid");
    struct connz_asked *asked = wk_req_alloc(r, sizeof(*asked));

    if (!asked) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (page.node_id && !wk_connz_is_member(r, page.node_id)) {
        wk_answer_error(r, "节点不存在！");
        return;
    }
    asked->offset = connz_number(r, "offset", 0);
    asked->limit = connz_number(r, "limit", DEFAULT_LIMIT);
    r->state = asked;
    page.offset = connz_u32(asked->offset);
    if (!wk_text_blank(uid))
        page.uid = uid;
    wk_req_call(&r->call, connz_on,
                wkim_node_connections_page(wk_req_node(r), &page, wk_req_queue(r),
                                           WKIM_TAG(&r->call)));
}

struct conn_body {
    wkim_slice uid;
    int64_t conn_id;
    uint64_t node_id, op_node_id;
};

#define F(name, kind) WK_FIELD(struct conn_body, name, kind)
static const struct wk_field conn_fields[] = {
    F(uid, STR),
    F(conn_id, I64),
    F(node_id, U64),
    F(op_node_id, U64),
};
#undef F
WK_BODY(conn, "connReq", conn_fields);

static void connz_drop_connection(struct wk_req *r, int silent)
{
    struct conn_body b = {0};

    if (wk_decode_object(r, &wk_body_conn, &b) != WKIM_OK)
        return;
    if (b.op_node_id && !wk_connz_is_member(r, b.op_node_id))
        wk_answer_error(r, "node not found");
    else if (b.conn_id == 0)
        wk_answer_error(r, "conn_id is 0");
    else if (b.uid.n == 0)
        wk_answer_ok(r); /* no such connection */
    else
        wk_req_call(&r->call, wk_answer_then_ok,
                    wkim_node_conn_kick(wk_req_node(r), b.node_id, b.uid, b.conn_id, silent,
                                        wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_api_conn_kick(struct wk_req *r)
{
    connz_drop_connection(r, 0);
}

void wk_api_conn_remove(struct wk_req *r)
{
    connz_drop_connection(r, 1);
}

int wk_connz_refuses_node(struct wk_req *r, uint64_t node)
{
    if (!node || wk_connz_is_member(r, node))
        return 0;
    wk_answer_error(r, "node not found");
    return 1;
}
