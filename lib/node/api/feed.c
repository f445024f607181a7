/* The calls of wkim/feed.h. */
#include "node/reply.h"
#include "im/feed/feed.h"
#include <stdio.h>
#include "node/service/feed.h"

int wk_node_feed_ready(const wkim_node *n)
{
    const int rc = wk_api_started(n);

    if (rc == WKIM_OK && !n->im->opt.feed.on)
        return wk_refuse(WKIM_EUNSUPPORTED, "the change feed is off: set feed.on on every node");
    return rc;
}

static int feed_check(const wkim_node *n, uint32_t slot, wkim_slice consumer, wkim_slice cursor)
{
    int rc = wk_api_started(n);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("consumer", consumer.p, consumer.n);
    if (rc == WKIM_OK)
        rc = wk_api_check_given("cursor", cursor.p, cursor.n);
    if (rc == WKIM_OK)
        rc = wk_node_feed_ready(n);
    if (rc != WKIM_OK)
        return rc;
    const uint32_t slots = wk_cluster_slot_count(n->cluster);
    if (slot >= slots)
        return wk_refuse(WKIM_EINVAL, "slot is %u, but the last slot is %u", slot, slots - 1);
    if (consumer.n && !im_feed_consumer_is_valid(consumer))
        return wk_refuse(WKIM_EINVAL,
                         "consumer must be at most %d letters, digits, '.', '_' or '-'",
                         WKIM_FEED_CONSUMER_MAX);
    return WKIM_OK;
}

/* Completes a request, or frees it on failure. */
static int feed_encode(struct wk_buf *in, uint32_t slot, wkim_slice consumer, wkim_slice cursor)
{
    wk_buf_str(in, consumer);
    const int rc = cursor.n ? im_feed_cursor_parse(in, slot, cursor) : WKIM_OK;

    if (rc == WKIM_OK)
        return rc;
    wk_buf_fini(in);
    return rc == WKIM_EINVAL ? wk_refuse(rc, "cursor is not a feed cursor of slot %u", slot)
                             : wk_refuse(rc, "%s", wkim_strerror(rc));
}

static void feed_fill_page(struct wk_api_call *a, struct wkim_reply *r)
{
    const size_t start = sizeof(IM_FEED_PAGE_START) - 1;
    const uint64_t end = a->call.number[1];

    if (r->code == WKIM_EUNSUPPORTED)
        snprintf(r->text, sizeof(r->text),
                 "the change feed is off on the slot's leader: set feed.on on every node");
    if (r->code != WKIM_OK)
        return;
    if (end < start || end > r->bytes.n)
        wk_reply_result(r, WKIM_ECORRUPT, 0);
    else
        WK_REPLY_PAGE(r, .cursor = wk_slice(r->bytes.p + start, end - start),
                      .more = a->call.number[0] != 0);
}

int wkim_feed_read(wkim_node *n, uint32_t slot, wkim_slice consumer, wkim_slice cursor,
                   uint32_t limit, uint32_t max_bytes, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&slot, &consumer, &cursor, &limit, &max_bytes);
    struct wk_buf in = WK_BUF_INIT;
    int rc = feed_check(n, slot, consumer, cursor);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_u32(&in, limit && limit < WKIM_FEED_PAGE_MAX ? limit : WKIM_FEED_PAGE_MAX);
    wk_buf_u32(&in, max_bytes && max_bytes < WKIM_FEED_BYTES_MAX ? max_bytes : WKIM_FEED_BYTES_MAX);
    rc = feed_encode(&in, slot, consumer, cursor);
    if (rc != WKIM_OK)
        return rc;
    return wk_api_send(n, cursor.n ? IM_FEED_READ : IM_FEED_START, slot, &in, WK_REPLY_JSON,
                       feed_fill_page, wk_slice(NULL, 0), q, tag);
}

int wk_node_feed_searchable(wkim_node *n, uint32_t slot, wkim_slice cursor, uint32_t max_bytes,
                            wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    struct wk_api_call *a;

    wk_buf_u32(&in, WKIM_FEED_PAGE_MAX);
    wk_buf_u32(&in, max_bytes);
    int rc = feed_encode(&in, slot, WK_LIT(""), cursor);
    if (rc == WKIM_OK)
        rc = wk_api_prepare(&a, n, IM_FEED_READ, slot, &in, WK_LIT(""), q, tag);
    if (rc != WKIM_OK)
        return rc;
    a->call.op = IM_FEED_SEARCHABLE; /* it stays on this node, so FEED_READ's level is enough */
    a->layout = WK_REPLY_JSON;
    wk_call_send_node(n->cluster, &a->call, (uint16_t)n->set.node_id);
    return WKIM_OK;
}

static void feed_fill_ack(struct wk_api_call *a, struct wkim_reply *r)
{
    (void)a;
    if (r->code == WKIM_ECONFLICT)
        snprintf(r->text, sizeof(r->text),
                 "the cursor is from another content epoch or history: a backup was restored, "
                 "or this is another cluster");
    else if (r->code == WKIM_ETOOBIG)
        snprintf(r->text, sizeof(r->text), "the slot already has %d consumers",
                 WKIM_FEED_CONSUMERS_MAX);
}

int wkim_feed_ack(wkim_node *n, uint32_t slot, wkim_slice consumer, wkim_slice cursor,
                  wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&slot, &consumer, &cursor);
    struct wk_buf in = WK_BUF_INIT;
    int rc = feed_check(n, slot, consumer, cursor);

    if (rc == WKIM_OK && !consumer.n)
        rc = wk_refuse(WKIM_EINVAL, "consumer is empty");
    if (rc == WKIM_OK)
        rc = feed_encode(&in, slot, consumer, cursor);
    if (rc != WKIM_OK)
        return rc;
    return wk_api_send(n, IM_FEED_ACK, slot, &in, WK_REPLY_NONE, feed_fill_ack, wk_slice(NULL, 0),
                       q, tag);
}
