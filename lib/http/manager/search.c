/* /manager/v1/messages, and /manager/v1/search for the console's search box. */
#include "http/manager/steps.h"

#include "http/auth/auth.h"
#include "http/manager/audit.h"

#include <wkim/id.h>

void wk_manager_messages(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;
    uint64_t reveal = 0;

    if (!page || !wk_param_message_query(r, &query) || !wk_param_number(r, "reveal", 1, &reveal))
        return;
    query.options |= WKIM_SEARCH_IMPLICIT;
    if (reveal)
        query.options |= WKIM_SEARCH_SECRETS;
    query.text = wk_req_query(r, "text");
    if (reveal || query.text.n) { /* matches also disclose what payloads contain */
        if (!wk_auth_require(r, WK_GRANT_PAYLOAD))
            return;
        wk_audit_mark(r);
    }
    wk_page_search(page, &query, wk_page_answer_items);
}

/* The search box tries these in order.  A user need not have a token, so a conversation or a
 * connection also counts.  BY_CLIENT_MSG_NO scans all messages, so it is the last resort. */
enum lookup { BY_TOKEN, BY_CONVERSATION, BY_CHANNEL, BY_MESSAGE_ID, BY_CLIENT_MSG_NO, LOOKUPS };

struct search_box {
    wkim_slice text;
    int lookup;
    bool is_user, found;
};

/* False: this lookup does not apply. */
static bool search_box_query(struct wk_page *page, wkim_search_query *query)
{
    const struct search_box *box = page->own;
    wkim_channel_id pair;

    *query = (wkim_search_query){ .size = sizeof(*query),
                                  .kind = WKIM_SEARCH_MESSAGES,
                                  .limit = WK_PAGE_LIMIT_DEFAULT };
    switch (box->lookup) {
    case BY_TOKEN:
    case BY_CONVERSATION:
        query->kind = box->lookup == BY_TOKEN ? WKIM_SEARCH_USERS : WKIM_SEARCH_CONVERSATIONS;
        query->uid = box->text;
        return !box->is_user;
    case BY_CHANNEL:
        wkim_channel_id_read(&pair, WKIM_CHANNEL_PERSON, box->text);
        *query = wk_one_channel_query(box->text, pair.n_uids == 2 ? WKIM_CHANNEL_PERSON : 0);
        return wk_auth_has(page->req, "channel:r");
    case BY_MESSAGE_ID:
        return wk_text_i64(box->text, &query->message_id) && query->message_id > 0 &&
               wk_auth_has(page->req, "message:r");
    default:
        query->client_msg_no = box->text;
        return !box->found && !box->is_user && wk_auth_has(page->req, "message:r");
    }
}

static void search_box_next(struct wk_page *page);

static void search_box_collect(struct wk_page *page)
{
    struct search_box *box = page->own;

    if (box->lookup < BY_CHANNEL) {
        box->is_user = json_array_size(page->rows) != 0;
    } else {
        box->found |= json_array_size(page->rows) != 0;
        json_array_extend(
            json_object_get(page->response, box->lookup == BY_CHANNEL ? "channels" : "messages"),
            page->rows);
    }
    if (box->lookup >= BY_MESSAGE_ID && wk_page_has_more(page))
        json_object_set_new(page->response, "more", json_true());
    box->lookup++;
    search_box_next(page);
}

static void search_box_next(struct wk_page *page)
{
    struct search_box *box = page->own;
    wkim_search_query query;

    for (; box->lookup < LOOKUPS; box->lookup++) {
        if (search_box_query(page, &query)) {
            wk_page_search(page, &query, search_box_collect);
            return;
        }
    }
    if (box->is_user)
        json_array_append_new(json_object_get(page->response, "users"),
                              json_pack("{s:o}", "uid", wk_doc_text(box->text)));
    json_object_del(page->response, "next_cursor");
    wk_respond(page->req, 200, json_incref(page->response));
}

static void search_box_online_counted(struct wk_page *page)
{
    struct search_box *box = page->own;

    box->is_user = wk_doc_int(json_array_get(page->rows, 0), "conn_count") != 0;
    search_box_next(page);
}

void wk_manager_search(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, sizeof(struct search_box));
    const wkim_slice text = wk_req_query(r, "q");

    if (!page)
        return;
    ((struct search_box *)page->own)->text = text;
    if (json_object_update_new(
            page->response, json_pack("{s:[], s:[], s:[]}", "users", "channels", "messages")) != 0)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (wk_page_add(page, json_pack("{s:o}", "uid", wk_doc_text(text))))
        wk_step_count_online(page, search_box_online_counted);
}
