/* Why a user cannot write: /manager/v1/refusals and /manager/v1/channel/blocks.
 *
 * A refused send is not stored.  The node of the sender's connection keeps it in a ring of a fixed
 * size, so every node is asked, and the answer says how far back it reaches.
 *
 * Refusals have no ids.  They are listed by time, then by node, then in the order of the ring.  So
 * a cursor is a time, and the number of refusals of that millisecond that earlier pages had. */
#include "http/manager/page.h"

#include "base/buf.h"
#include "base/cursor.h"
#include "http/manager/relay.h"
#include "node/support/support.h"

#include <wkim/directory.h>
#include <wkim/id.h>

struct refusal_query {
    wkim_search_query filter;
    wkim_slice peer; /* The sender names a direct chat by this user. */
    uint64_t until_ms;
    uint32_t skip;
};

/* False: the request has been answered. */
static bool refusals_read_query(struct wk_req *r, struct refusal_query *q)
{
    wkim_channel_id pair;

    *q = (struct refusal_query){ .until_ms = INT64_MAX };
    if (!wk_param_message_query(r, &q->filter))
        return false;
    wkim_channel_id_read(&pair, WKIM_CHANNEL_PERSON, q->filter.channel_id);
    q->peer = wkim_channel_id_peer(&pair, q->filter.uid);
    if (!q->filter.cursor.n)
        return true;
    struct wk_cursor in = wk_cursor(q->filter.cursor);

    q->until_ms = wk_cursor_u64(&in);
    q->skip = wk_cursor_u32(&in);
    if (!in.bad && !wk_cursor_left(&in))
        return true;
    wk_page_refuse(r, 400, "cursor does not belong to this list");
    return false;
}

static uint64_t refusals_time_of(const json_t *item)
{
    return (uint64_t)wk_doc_int(item, "at_ms");
}

static bool refusals_match(const struct refusal_query *q, const json_t *item)
{
    const wkim_search_query *f = &q->filter;
    const wkim_slice channel = wk_json_member(item, "channel_id");
    const json_int_t type = wk_doc_int(item, "channel_type");
    const bool is_to_peer =
        type == WKIM_CHANNEL_PERSON && q->peer.n && wk_slice_eq(channel, q->peer);

    return (!f->channel_id.n || is_to_peer || wk_slice_eq(channel, f->channel_id)) &&
           (!f->channel_type || type == f->channel_type) &&
           (!f->message_id || wk_doc_int(item, "message_id") == f->message_id) &&
           (!f->client_msg_no.n ||
            wk_doc_int(item, "client_msg_no_hash") == wk_support_hash(f->client_msg_no)) &&
           refusals_time_of(item) >= f->since_ms &&
           (!f->until_ms || refusals_time_of(item) <= f->until_ms);
}

/* Adds those of a node's items, which are oldest first, that can be on this page or begin the next.
 * `newest` stays sorted, with the newest first.  Returns how many match the filters. */
static json_int_t refusals_select(const struct refusal_query *q, const json_t *items,
                                  json_t *newest)
{
    const size_t wanted = (size_t)q->skip + q->filter.limit + 1;
    json_int_t matches = 0;

    for (size_t i = json_array_size(items); i-- > 0;) {
        json_t *item = json_array_get(items, i);
        size_t at = json_array_size(newest);

        if (!refusals_match(q, item))
            continue;
        matches++;
        if (refusals_time_of(item) > q->until_ms)
            continue;
        while (at && refusals_time_of(json_array_get(newest, at - 1)) < refusals_time_of(item))
            at--;
        json_array_insert(newest, at, item);
        json_array_remove(newest, wanted);
    }
    return matches;
}

void wk_manager_refusals_node(struct wk_req *r)
{
    struct wk_buf json = WK_BUF_INIT;
    struct refusal_query q;

    if (!refusals_read_query(r, &q))
        return;
    wk_support_refusals(wk_req_node(r), q.filter.uid, UINT32_MAX, &json);
    json_t *all = json.oom ? NULL : wk_json_load(wk_buf_slice(&json), JSON_ALLOW_NUL, NULL);
    json_t *newest = json_array(), *items = json_array();
    const json_int_t total = refusals_select(&q, json_object_get(all, "items"), newest);

    for (size_t i = json_array_size(newest); i-- > 0;)
        json_array_append(items, json_array_get(newest, i));
    json_object_set_new(all, "items", items);
    json_object_set_new(all, "total", json_integer(total));
    wk_respond(r, 200, all);
    json_decref(newest);
    wk_buf_fini(&json);
}

/* Takes the page from `newest`, and sets the cursor if an item follows it. */
static bool refusals_fill(struct wk_page *page, const struct refusal_query *q, const json_t *newest)
{
    struct wk_buf cursor = WK_BUF_INIT;
    uint64_t last_ms = q->until_ms;
    uint32_t of_last_ms = 0;
    size_t i = 0;

    for (; i < json_array_size(newest) && json_array_size(page->rows) < q->filter.limit; i++) {
        json_t *item = json_array_get(newest, i);

        of_last_ms = refusals_time_of(item) == last_ms ? of_last_ms + 1 : 1;
        last_ms = refusals_time_of(item);
        if (last_ms == q->until_ms && of_last_ms <= q->skip)
            continue;
        /* The manager API gives message ids as strings. */
        json_object_set_new(item, "message_id",
                            json_sprintf("%lld", wk_doc_int(item, "message_id")));
        json_object_del(item, "client_msg_no_hash");
        if (!wk_page_add(page, json_incref(item)))
            return false;
    }
    if (i < json_array_size(newest)) {
        wk_buf_u64(&cursor, last_ms);
        wk_buf_u32(&cursor, of_last_ms);
    }
    if (cursor.oom)
        wk_answer_code(page->req, WKIM_ENOMEM, NULL);
    const bool ok = !cursor.oom && wk_page_set_cursor(page, wk_buf_slice(&cursor));

    wk_buf_fini(&cursor);
    return ok;
}

static void refusals_merge(struct wk_req *r, json_t *nodes)
{
    json_int_t total = 0, since_ms = 0;
    struct refusal_query q;

    if (!refusals_read_query(r, &q))
        return;
    /* The relay has r->state. */
    struct wk_page page = { .req = r, .rows = json_array(), .response = json_object() };
    json_t *newest = json_array();

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i), *body = json_object_get(node, "body");
        const json_t *items = json_object_get(body, "items");

        for (size_t k = 0; k < json_array_size(items); k++)
            json_object_set(json_array_get(items, k), "node_id", json_object_get(node, "node_id"));
        (void)refusals_select(&q, items, newest);
        total += wk_doc_int(body, "total");
        if (wk_doc_int(body, "known_since_ms") > since_ms)
            since_ms = wk_doc_int(body, "known_since_ms");
    }
    json_object_update_new(page.response,
                           json_pack("{s:I, s:I, s:o}", "total", total, "known_since_ms", since_ms,
                                     "unreachable", wk_relay_unreachable(nodes)));
    if (refusals_fill(&page, &q, newest))
        wk_page_answer_items(&page);
    json_decref(newest);
    json_decref(page.rows);
    json_decref(page.response);
}

void wk_manager_refusals(struct wk_req *r)
{
    struct refusal_query q;

    if (refusals_read_query(r, &q))
        wk_relay_gather(r, "/manager/v1/refusals/node", refusals_merge);
}

/* A block is an entry in the deny list of the person channel with the blocker's uid. */
static void refusals_block_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;
    const wkim_channel_id *chat = page->own;
    const wkim_member *entry = wkim_reply_member(reply, 0);

    if (c->req->answered || wk_answer_failed(c, reply))
        return;
    if (!entry ||
        wk_page_add(page, json_pack("{s:o, s:o, s:I}", "uid", wk_doc_text(chat->uids[c->index]),
                                    "blocked_uid", wk_doc_text(entry->uid), "created_ms",
                                    (json_int_t)entry->created_ms)))
        wk_many_next(&page->many, c);
}

static int refusals_ask_block(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    const struct wk_page *page = r->state;
    const wkim_channel_id *chat = page->own;

    return wk_req_try(c, refusals_block_received,
                      wkim_channel_list_has(wk_req_node(r), WKIM_LIST_DENY, chat->uids[i],
                                            WKIM_CHANNEL_PERSON, chat->uids[1 - i], wk_req_queue(r),
                                            WKIM_TAG(c)));
}

void wk_manager_blocks(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, sizeof(wkim_channel_id));
    const bool elsewhere = wk_support_rules(wk_req_node(r)).lists_in_data_source;

    if (!page)
        return;
    wkim_channel_id *chat = page->own;

    wkim_channel_id_read(chat, WKIM_CHANNEL_PERSON, wk_req_query(r, "channel_id"));
    if (chat->n_uids != 2)
        wk_page_refuse(r, 400, "channel_id must name two users, as in alice@bob");
    else if (json_object_set_new(page->response, "lists_in_data_source", json_boolean(elsewhere)))
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (elsewhere)
        wk_page_answer_items(page);
    else
        wk_page_each(page, chat->n_uids, refusals_ask_block, wk_page_answer_items);
}
