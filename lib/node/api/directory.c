/* Pages of channels and users: one slot after the other is asked until the page is full.
 *
 * A cursor is u16 operation | u16 slot | where the slot goes on, as it told. */
#include "node/api/page_memory.h"
#include "node/reply.h"
#include "base/cursor.h"
#include "base/limits.h"

#define PAGE_DEFAULT 100

struct directory {
    struct wk_call call;
    struct wkim_node *node;
    struct wkim_queue *queue;
    struct wkim_reply *reply;
    uint16_t op, slot;
    uint32_t left;
    struct wk_buf rows, after;
    size_t held; /* of the read memory, for `rows` */
};

static int directory_fill(struct directory *d)
{
    struct wk_buf cursor = WK_BUF_INIT;

    if (d->slot < wk_cluster_slot_count(d->node->cluster)) {
        wk_buf_u16(&cursor, d->op);
        wk_buf_u16(&cursor, d->slot);
        wk_buf_bytes(&cursor, d->after.p, d->after.n);
    }
    d->reply->cursor = (char *)cursor.p;
    if (cursor.oom || d->rows.oom || d->after.oom)
        return WKIM_ENOMEM;
    WK_REPLY_PAGE(d->reply, .cursor = wk_buf_slice(&cursor), .more = cursor.n != 0);
    wk_reply_fill(d->reply, &d->rows, d->op == IM_CHANNELS ? WK_REPLY_CHANNELS : WK_REPLY_NAMES);
    return d->reply->code;
}

static void directory_end(struct directory *d, int code)
{
    wk_reply_result(d->reply, code == WKIM_OK ? directory_fill(d) : code, 0);
    (void)wk_page_memory_hold(d->queue, &d->held, 0);
    wk_queue_put(d->queue, d->reply);
    wk_queue_unref(d->queue);
    wk_buf_fini(&d->rows);
    wk_buf_fini(&d->after);
    wk_api_leave(d->node);
    wk_free(d);
}

static int directory_take(struct directory *d, const struct wk_call *c)
{
    struct wk_cursor out = wk_cursor(wk_buf_slice(&c->out));
    const wkim_slice rows = wk_cursor_bytes(&out, c->number[1]), after = wk_cursor_rest(&out);

    if (out.bad || c->number[0] > d->left)
        return WKIM_EPROTO;
    d->left -= (uint32_t)c->number[0];
    wk_buf_bytes(&d->rows, rows.p, rows.n);
    wk_buf_clear(&d->after);
    wk_buf_bytes(&d->after, after.p, after.n);
    if (after.n == 0)
        d->slot++;
    return wk_page_memory_hold(d->queue, &d->held, d->rows.n);
}

static void directory_ask(struct directory *d);

static void directory_answered(struct wk_call *c)
{
    struct directory *d = WK_CONTAINER(c, struct directory, call);
    const int rc = c->code == WKIM_OK ? directory_take(d, c) : c->code;

    wk_call_fini(c);
    if (rc != WKIM_OK || d->left == 0 || d->slot == wk_cluster_slot_count(d->node->cluster))
        directory_end(d, rc);
    else if (atomic_load(&d->node->stopping))
        directory_end(d, WKIM_ESTOPPED);
    else
        directory_ask(d);
}

static void directory_ask(struct directory *d)
{
    struct wk_buf in = WK_BUF_INIT;

    wk_buf_u32(&in, d->left);
    wk_buf_bytes(&in, d->after.p, d->after.n);
    struct wk_blob *blob = in.oom || d->after.oom ? NULL : wk_blob_copy(in.p, in.n);
    wk_buf_fini(&in);
    if (!blob) {
        directory_end(d, WKIM_ENOMEM);
        return;
    }
    wk_call_init(&d->call, d->op, blob, directory_answered);
    d->call.slot = d->slot;
    d->call.memory = wk_queue_memory(d->queue);
    wk_call_send(d->node->cluster, &d->call);
}

static int directory_page(wkim_node *n, uint16_t op, wkim_slice cursor, uint32_t limit,
                          wkim_queue *q, uint64_t tag)
{
    struct wk_cursor c = wk_cursor(cursor);
    const uint16_t of = wk_cursor_u16(&c), slot = wk_cursor_u16(&c);
    const wkim_slice after = wk_cursor_rest(&c);
    int rc = wk_api_started(n);

    if (rc == WKIM_OK && cursor.n &&
        (c.bad || of != op || slot >= wk_cluster_slot_count(n->cluster) ||
         after.n > 2 * WK_ID_BYTES_MAX))
        rc = wk_refuse(WKIM_EINVAL, "cursor is not of a page of this list");
    if (rc == WKIM_OK && limit > WKIM_DIRECTORY_PAGE_MAX)
        rc = wk_refuse(WKIM_ETOOBIG, "limit is %u, at most %d is allowed", limit,
                       WKIM_DIRECTORY_PAGE_MAX);
    if (rc == WKIM_OK)
        rc = wk_api_enter(n);
    if (rc != WKIM_OK)
        return rc;
    struct directory *d = wk_malloc(sizeof(*d));
    struct wkim_reply *r = d ? wk_reply_new(WKIM_REPLY_CALL, tag) : NULL;
    if (!r) {
        wk_free(d);
        wk_api_leave(n);
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    }
    *d = (struct directory){ .node = n,
                             .queue = wk_queue_ref(q),
                             .reply = r,
                             .op = op,
                             .slot = slot,
                             .left = limit ? limit : PAGE_DEFAULT };
    wk_buf_bytes(&d->after, after.p, after.n);
    directory_ask(d);
    return WKIM_OK;
}

int wkim_channels(wkim_node *n, wkim_slice cursor, uint32_t limit, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&cursor, &limit);
    return directory_page(n, IM_CHANNELS, cursor, limit, q, tag);
}

int wkim_users(wkim_node *n, wkim_slice cursor, uint32_t limit, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&cursor, &limit);
    return directory_page(n, IM_USERS, cursor, limit, q, tag);
}
