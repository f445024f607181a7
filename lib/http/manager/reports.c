/* /manager/v1/reports: the messages that users have reported. */
#include "http/manager/steps.h"

#include <wkim/profile.h>

#include "base/base64.h"
#include "base/json.h"
#include "http/api/coded.h"
#include "http/auth/auth.h"
#include "http/manager/audit.h"
#include "node/service/people.h"

struct dismiss_body {
    struct wk_strs ids;
};
static const struct wk_field dismiss_fields[] = { WK_FIELD(struct dismiss_body, ids, STRS) };
WK_BODY(manager_dismiss, "reports", dismiss_fields);

/* The SDKs' pictures, videos and files name their attachment in `url`. */
static void reports_link_file(struct wk_req *r, json_t *report)
{
    const wkim_slice text = wk_json_member(report, "payload");
    uint8_t *bytes = wk_req_alloc(r, text.n + 1);
    const wkim_ssize n = bytes ? wk_base64_decode(bytes, text.p, text.n) : 0;
    json_t *payload = n > 0 ? wk_json_load(wk_slice(bytes, (size_t)n), 0, NULL) : NULL;
    struct wk_buf link = WK_BUF_INIT;

    wk_file_link(&link, wk_req_node(r), wk_json_member(report, "channel_id"),
                 (uint8_t)wk_doc_int(report, "channel_type"), wk_json_member(payload, "url"));
    if (link.n && !link.oom) {
        (void)json_object_set_new(report, "file_url", wk_doc_text(wk_buf_slice(&link)));
        (void)json_object_set_new(report, "file_id", wk_doc_text(wk_json_member(payload, "url")));
    }
    wk_buf_fini(&link);
    json_decref(payload);
}

static void reports_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;
    const bool reveal = c->index;

    if (wk_coded_failed(c, reply))
        return;
    json_t *found = wk_json_load(wkim_reply_json(reply), 0, NULL);
    json_t *items = json_object_get(found, "items");

    for (size_t i = 0; !reveal && i < json_array_size(items); i++) {
        (void)json_object_del(json_array_get(items, i), "payload");
        (void)json_object_del(json_array_get(items, i), "stream_data");
    }
    for (size_t i = 0; reveal && i < json_array_size(items); i++)
        reports_link_file(c->req, json_array_get(items, i));
    if (json_array_extend(page->rows, items) != 0)
        wk_answer_code(c->req, WKIM_ENOMEM, NULL);
    else if (wk_page_set_cursor(page, wk_json_member(found, "next_cursor")))
        wk_page_answer_items(page);
    json_decref(found);
}

void wk_manager_reports(struct wk_req *r)
{
    wkim_slice cursor = { 0 };
    uint64_t reveal = 0;
    uint32_t limit = 0;

    if (!wk_page_new(r, 0) || !wk_param_paging(r, &limit, &cursor) ||
        !wk_param_number(r, "reveal", 1, &reveal) ||
        (reveal && !wk_auth_require(r, WK_GRANT_PAYLOAD)))
        return;
    if (reveal)
        wk_audit_mark(r);
    r->call.index = reveal;
    wk_coded_call(
        r, reports_received,
        wkim_reports_get(wk_req_node(r), cursor, limit, wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_manager_reports_dismiss(struct wk_req *r)
{
    struct dismiss_body b = { 0 };

    if (wk_decode_object(r, r->route->body, &b) == WKIM_OK)
        wk_coded_call(r, wk_coded_then_ok,
                      wkim_reports_dismiss(wk_req_node(r), b.ids.p, b.ids.n, wk_req_queue(r),
                                           WKIM_TAG(&r->call)));
}
