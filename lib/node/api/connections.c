/* wkim_node_connections_page: every slot names its first connections, the page is chosen among
 * them, and the slots describe those that are in it. */
#include "node/reply.h"
#include "base/limits.h"
#include "cluster/scatter.h"
#include "im/ranking.h"
#include "node/node.h"

#define RANK_STEPS 32 /* ranking a million connections at once would stop a shard for 0.4 s */

struct listing {
    struct wkim_node *node;
    struct wkim_queue *queue;
    uint64_t tag;
    struct wk_scatter *ranks, *rows;
    struct im_ranking first; /* up to the end of the page */
    uint32_t offset;
};

/* Rows with "," between. */
static int connections_join(struct listing *l, struct wk_buf *out)
{
    for (size_t i = l->offset; i < l->first.n; i++) {
        struct wk_cursor *answer = wk_scatter_answer(l->rows, l->first.v[i].slot);
        const wkim_slice row = wk_cursor_str(answer);
        if (answer->bad)
            return WKIM_EPROTO;
        if (row.n && out->n)
            wk_buf_u8(out, ',');
        wk_buf_bytes(out, row.p, row.n);
    }
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

static void connections_free(struct listing *l)
{
    wk_queue_unref(l->queue);
    wk_scatter_free(l->ranks);
    wk_scatter_free(l->rows);
    wk_free(l->first.v);
    wk_api_leave(l->node);
    wk_free(l);
}

static void connections_end(struct listing *l, int code)
{
    struct wkim_reply *r = l->queue ? wk_reply_new(WKIM_REPLY_CALL, l->tag) : NULL;
    struct wk_buf out = WK_BUF_INIT;

    if (r && code == WKIM_OK)
        code = connections_join(l, &out);
    if (r) {
        wk_reply_result(r, code, 0);
        if (code == WKIM_OK) {
            wk_reply_fill(r, &out, WK_REPLY_JSON);
            WK_REPLY_ANSWER(r, CONNECTIONS, connections, .json = wkim_reply_json(r),
                            .total = wk_scatter_sum(l->ranks));
        }
        wk_queue_put(l->queue, r);
    } else if (l->queue) {
        wk_log(&l->node->log, WK_LOG_ERROR, "node", "answer_lost", "reason=\"out of memory\"");
    }
    wk_buf_fini(&out);
    connections_free(l);
}

static void connections_described(struct wk_scatter *rows)
{
    connections_end(wk_scatter_user(rows), wk_scatter_code(rows));
}

static int connections_choose(struct listing *l)
{
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(l->node->cluster); slot++) {
        struct wk_cursor *answer = wk_scatter_answer(l->ranks, slot);
        while (wk_cursor_left(answer)) {
            const uint64_t weight = wk_cursor_u64(answer), conn = wk_cursor_u64(answer);
            if (answer->bad)
                return WKIM_EPROTO;
            im_ranking_add(&l->first, (struct im_ranked){ weight, conn, slot });
        }
    }
    im_ranking_sort(&l->first);
    return l->first.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void connections_ranked(struct wk_scatter *ranks)
{
    struct listing *l = wk_scatter_user(ranks);
    int rc = wk_scatter_code(ranks);

    if (rc == WKIM_OK)
        rc = connections_choose(l);
    if (rc != WKIM_OK) {
        connections_end(l, rc);
        return;
    }
    for (size_t i = l->offset; i < l->first.n; i++)
        wk_buf_u64(wk_scatter_request(l->rows, l->first.v[i].slot), l->first.v[i].conn);
    wk_scatter_send(l->rows, IM_CONN_ROWS, connections_described, l);
}

static int connections_new(struct listing **out, struct wkim_node *n)
{
    const int rc = wk_api_enter(n);

    if (rc != WKIM_OK)
        return rc;
    struct listing *l = wk_calloc(1, sizeof(*l));
    if (!l) {
        wk_api_leave(n);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    l->node = n;
    if (wk_scatter_new(&l->ranks, n->cluster, NULL) != WKIM_OK ||
        wk_scatter_new(&l->rows, n->cluster, NULL) != WKIM_OK) {
        connections_free(l);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    wk_scatter_limit(l->rows, WK_SCATTER_LIST_BYTES_MAX);
    *out = l;
    return WKIM_OK;
}

static int connections_check(const wkim_conn_page *p)
{
    int rc = wk_api_check_given("uid", p->uid.p, p->uid.n);

    if (rc == WKIM_OK)
        rc = wk_api_check_bytes("uid", p->uid.n, WK_UID_BYTES_MAX);
    if (rc == WKIM_OK && p->order > WKIM_CONN_ORDER_VERSION)
        rc = wk_refuse(WKIM_EINVAL, "order is %u, which is no enum wkim_conn_order", p->order);
    return rc == WKIM_OK ? wk_api_check_node(p->node_id) : rc;
}

int wkim_node_connections_page(wkim_node *n, const wkim_conn_page *page, wkim_queue *q,
                               uint64_t tag)
{
    WK_REMOTE_READ(&page);
    struct listing *l = NULL;
    wkim_conn_page p;
    int rc = WK_SIZED_IN(&p, page, "page");

    if (rc == WKIM_OK)
        rc = connections_check(&p);
    if (rc == WKIM_OK)
        rc = connections_new(&l, n);
    if (rc != WKIM_OK)
        return rc;
    l->queue = wk_queue_ref(q);
    l->tag = tag;
    l->offset = p.offset;
    l->first.most = p.limit ? (uint64_t)p.offset + p.limit : UINT64_MAX;
    const uint16_t node = (uint16_t)(p.node_id ? p.node_id : n->set.node_id);
    wk_scatter_in_steps(l->ranks, RANK_STEPS);
    wk_scatter_ask_node(l->ranks, node);
    wk_scatter_ask_node(l->rows, node);
    wk_scatter_share_memory(l->ranks, wk_queue_memory(q));
    wk_scatter_share_memory(l->rows, wk_queue_memory(q));
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(n->cluster); slot++) {
        struct wk_buf *b = wk_scatter_request(l->ranks, slot);
        wk_buf_str(b, p.uid);
        wk_buf_u8(b, (uint8_t)p.order);
        wk_buf_u8(b, p.descending != 0);
        wk_buf_u64(b, l->first.most);
        if (p.exact_uid)
            wk_buf_u8(b, 1);
    }
    wk_scatter_send(l->ranks, IM_CONN_RANK, connections_ranked, l);
    return WKIM_OK;
}

int wkim_node_connections(wkim_node *n, uint64_t node_id, wkim_slice uid, wkim_queue *q,
                          uint64_t tag)
{
    WK_REMOTE_READ(&node_id, &uid);
    const wkim_conn_page all = { .size = sizeof(all), .node_id = node_id, .uid = uid };

    return wkim_node_connections_page(n, &all, q, tag);
}
