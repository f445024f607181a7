/* Why a user cannot write: /manager/v1/refusals and /manager/v1/channel/blocks.
 *
 * A refused send is not stored.  The node of the sender's connection keeps it in a ring of a fixed
 * size, so every node is asked, and the answer says how far back it reaches. */
#include "http/manager/page.h"

#include "base/buf.h"
#include "http/manager/relay.h"
#include "node/support/support.h"

#include <wkim/directory.h>
#include <wkim/id.h>

/* False: the request has been answered. */
static bool refusals_read_query(struct wk_req *r, uint32_t *limit)
{
    wkim_slice cursor;

    return wk_param_paging(r, limit, &cursor);
}

void wk_manager_refusals_node(struct wk_req *r)
{
    struct wk_buf json = WK_BUF_INIT;
    uint32_t limit;

    if (!refusals_read_query(r, &limit))
        return;
    wk_support_refusals(wk_req_node(r), wk_req_query(r, "from_uid"), limit, &json);
    wk_respond(r, 200, json.oom ? NULL : wk_json_load(wk_buf_slice(&json), JSON_ALLOW_NUL, NULL));
    wk_buf_fini(&json);
}

static json_t *refusals_items_of(const json_t *node)
{
    return json_object_get(json_object_get(node, "body"), "items");
}

static json_t *refusals_last_of(const json_t *node)
{
    const json_t *items = refusals_items_of(node);

    return json_array_get(items, json_array_size(items) - 1);
}

/* The node whose last item is the newest, or NULL if none has items left. */
static json_t *refusals_newest_node(const json_t *nodes)
{
    json_t *newest = NULL;

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i);
        const json_t *item = refusals_last_of(node);

        if (item &&
            (!newest || wk_doc_int(item, "at_ms") > wk_doc_int(refusals_last_of(newest), "at_ms")))
            newest = node;
    }
    return newest;
}

static void refusals_merge(struct wk_req *r, json_t *nodes)
{
    json_int_t total = 0, since_ms = 0;
    uint32_t limit;

    if (!refusals_read_query(r, &limit))
        return;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *body = json_object_get(json_array_get(nodes, i), "body");

        total += wk_doc_int(body, "total");
        if (wk_doc_int(body, "known_since_ms") > since_ms)
            since_ms = wk_doc_int(body, "known_since_ms");
    }
    json_t *items = json_array();

    for (json_t *node; json_array_size(items) < limit && (node = refusals_newest_node(nodes));) {
        json_t *item = refusals_last_of(node), *own = refusals_items_of(node);

        /* The manager API gives message ids as strings. */
        json_object_set_new(item, "message_id",
                            json_sprintf("%lld", wk_doc_int(item, "message_id")));
        json_object_set(item, "node_id", json_object_get(node, "node_id"));
        json_array_append(items, item);
        json_array_remove(own, json_array_size(own) - 1);
    }
    wk_respond(r, 200,
               json_pack("{s:o, s:I, s:I, s:o}", "items", items, "total", total, "known_since_ms",
                         since_ms, "unreachable", wk_relay_unreachable(nodes)));
}

void wk_manager_refusals(struct wk_req *r)
{
    uint32_t limit;

    if (refusals_read_query(r, &limit))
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
