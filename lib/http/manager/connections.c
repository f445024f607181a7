/* The connections of all nodes.  Each node sorts its own; a page merges their first rows, and its
 * cursor holds an offset for each node: (u32 node, u32 offset)*. */
#include "http/manager/steps.h"

#include "base/cursor.h"
#include "base/buf.h"
#include "http/api/connz.h"
#include "http/reply_json.h"
#include "node/service/people.h"

/* The member of a row that each order sorts by. */
static const char *const order_members[] = {
    [WKIM_CONN_ORDER_ID] = "id",
    [WKIM_CONN_ORDER_IN_MSGS] = "in_msgs",
    [WKIM_CONN_ORDER_OUT_MSGS] = "out_msgs",
    [WKIM_CONN_ORDER_IN_MSG_BYTES] = "in_msg_bytes",
    [WKIM_CONN_ORDER_OUT_MSG_BYTES] = "out_msg_bytes",
    [WKIM_CONN_ORDER_IN_PACKETS] = "in_packets",
    [WKIM_CONN_ORDER_OUT_PACKETS] = "out_packets",
    [WKIM_CONN_ORDER_IN_PACKET_BYTES] = "in_packet_bytes",
    [WKIM_CONN_ORDER_OUT_PACKET_BYTES] = "out_packet_bytes",
    [WKIM_CONN_ORDER_UPTIME] = "uptime_ms",
    [WKIM_CONN_ORDER_IDLE] = "idle_ms",
    [WKIM_CONN_ORDER_VERSION] = "version",
};

struct source {
    json_t *rows; /* what the node returned; owned by wk_page.parts */
    uint32_t id, offset, taken;
};

struct listing {
    wkim_conn_page query;
    uint64_t total;
    size_t n_sources;
    struct source sources[];
};

static void connections_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;
    struct listing *listing = page->own;
    struct source *source = &listing->sources[c->index];
    json_t *rows = wk_reply_json_rows(reply);

    source->rows = json_array_append_new(page->parts, rows) == 0 ? rows : NULL;
    if (source->rows)
        listing->total += wkim_reply_connections(reply)->total;
    else
        json_array_append_new(json_object_get(page->response, "unreachable"),
                              json_integer(source->id));
    wk_many_next(&page->many, c);
}

static int connections_ask(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct wk_page *page = r->state;
    const struct listing *listing = page->own;
    wkim_conn_page query = listing->query;

    query.node_id = listing->sources[i].id;
    query.offset = listing->sources[i].offset;
    if (query.limit)
        query.limit++; /* the extra row shows whether there are more */
    return wk_req_try(
        c, connections_received,
        wkim_node_connections_page(wk_req_node(r), &query, wk_req_queue(r), WKIM_TAG(c)));
}

static uint32_t connections_offset(wkim_slice cursor, uint32_t node_id)
{
    for (struct wk_cursor in = wk_cursor(cursor); !in.bad && wk_cursor_left(&in);) {
        const uint32_t id = wk_cursor_u32(&in), offset = wk_cursor_u32(&in);

        if (id == node_id)
            return offset;
    }
    return 0;
}

static void connections_gather(struct wk_page *page, wkim_conn_page query, wkim_slice cursor,
                               wk_page_step *next)
{
    const struct wk_status *cluster = wk_req_cluster(page->req);

    if (!cluster)
        return;
    struct listing *listing =
        wk_req_alloc(page->req, sizeof(*listing) + cluster->n_nodes * sizeof(struct source));

    if (!listing || json_object_set_new(page->response, "unreachable", json_array()) != 0) {
        wk_answer_code(page->req, WKIM_ENOMEM, NULL);
        return;
    }
    page->own = listing;
    page->parts = json_array();
    listing->query = query;
    for (size_t i = 0; i < cluster->n_nodes; i++) {
        const uint32_t id = cluster->nodes[i].id;

        if (!query.node_id || query.node_id == id)
            listing->sources[listing->n_sources++] =
                (struct source){ NULL, id, connections_offset(cursor, id), 0 };
    }
    if (listing->n_sources)
        wk_page_each(page, listing->n_sources, connections_ask, next);
    else
        wk_page_refuse(page->req, 404, "node not found");
}

static json_t *connections_head(const struct source *source)
{
    return json_array_get(source->rows, source->taken);
}

/* The node whose next row sorts first, or NULL if none has rows left. */
static struct source *connections_first(struct listing *listing)
{
    struct source *first = NULL;
    json_int_t best = 0;

    for (size_t i = 0; i < listing->n_sources; i++) {
        const json_t *row = connections_head(&listing->sources[i]);
        const json_int_t value = wk_doc_int(row, order_members[listing->query.order]);

        if (row && (!first || (listing->query.descending ? value > best : value < best))) {
            first = &listing->sources[i];
            best = value;
        }
    }
    return first;
}

static bool connections_merge(struct wk_page *page, size_t limit)
{
    struct source *source;

    while (json_array_size(page->rows) < limit && (source = connections_first(page->own))) {
        if (!wk_page_add(page, json_incref(connections_head(source))))
            return false;
        source->taken++;
    }
    return true;
}

static void connections_answer(struct wk_page *page)
{
    struct listing *listing = page->own;
    struct wk_buf cursor = WK_BUF_INIT;

    if (!connections_merge(page, listing->query.limit))
        return;
    for (size_t i = 0; i < json_array_size(page->rows); i++) {
        json_t *row = json_array_get(page->rows, i);

        json_object_set_new(row, "id", json_sprintf("%lld", wk_doc_int(row, "id")));
        json_object_del(row, "device");
    }
    const bool more = connections_first(listing) != NULL;

    for (size_t i = 0; more && i < listing->n_sources; i++) {
        wk_buf_u32(&cursor, listing->sources[i].id);
        wk_buf_u32(&cursor, listing->sources[i].offset + listing->sources[i].taken);
    }
    json_object_set_new(page->response, "total", json_integer((json_int_t)listing->total));
    if (cursor.oom)
        wk_answer_code(page->req, WKIM_ENOMEM, NULL);
    else if (wk_page_set_cursor(page, wk_buf_slice(&cursor)))
        wk_page_answer_items(page);
    wk_buf_fini(&cursor);
}

void wk_manager_connections(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_conn_page query = wk_connz_page(r, "limit", wk_req_query(r, "sort"));
    wkim_slice cursor;
    uint64_t exact = 0;

    if (!page || !wk_param_paging(r, &query.limit, &cursor) ||
        !wk_param_number(r, "node_id", UINT32_MAX, &query.node_id) ||
        !wk_param_number(r, "exact", 1, &exact))
        return;
    query.uid = wk_req_query(r, "uid");
    query.exact_uid = (uint32_t)exact;
    if (cursor.n % (2 * sizeof(uint32_t)))
        wk_page_refuse(r, 400, "cursor does not belong to this list");
    else
        connections_gather(page, query, cursor, connections_answer);
}

struct kick_body {
    wkim_slice uid, id;
    uint64_t node_id;
    const json_t *reconnect;
};
static const struct wk_field kick_fields[] = {
    WK_FIELD(struct kick_body, uid, STR),
    WK_FIELD(struct kick_body, id, STR),
    WK_FIELD(struct kick_body, node_id, U64),
    WK_FIELD(struct kick_body, reconnect, BOOL),
};
WK_BODY(manager_connection, "connection", kick_fields);

void wk_manager_connection_kick(struct wk_req *r)
{
    struct kick_body body = { 0 };
    int64_t id = 0;

    if (wk_decode_object(r, &wk_body_manager_connection, &body) != WKIM_OK)
        return;
    if (!wk_text_i64(body.id, &id) || !id)
        wk_page_refuse(r, 400, "id must be the id of a connection");
    else
        wk_page_call(r, wk_answer_then_ok,
                     wkim_node_conn_kick(wk_req_node(r), body.node_id, body.uid, id,
                                         json_is_true(body.reconnect), wk_req_queue(r),
                                         WKIM_TAG(&r->call)));
}
