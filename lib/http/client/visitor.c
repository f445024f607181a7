/* Lets visitors, who have no token, watch a room.
 *
 * Anybody can be any number of visitors.  So they get only the routes below, each request must name
 * one open room, and all of them share one rate.  The handlers then apply the access rule as they
 * do for users.  Whatever else a visitor asks for is refused like a request without a token. */
#include "http/client/client.h"

#include "base/clock.h"
#include "base/json.h"
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/route.h"
#include "http/text.h"
#include "http/validate/validate.h"
#include "node/service/rooms.h"

#define BODY_BYTES_MAX 16384

static const char *const paths[] = { "/route",
                                     "/room/info",
                                     "/room/join",
                                     "/room/leave",
                                     "/group/info",
                                     "/channel/messagesync",
                                     "/channel/messageupdates",
                                     "/messages",
                                     "/message/eventsync",
                                     "/file/links",
                                     "/file/list",
                                     "/profiles" };

static bool visitor_calls(const struct wk_req *r, const char *path)
{
    return strcmp(r->route->path, path) == 0;
}

static bool visitor_may_call(const struct wk_req *r)
{
    for (size_t i = 0; i < WK_COUNT(paths); i++) {
        if (visitor_calls(r, paths[i]))
            return true;
    }
    return false;
}

static void visitor_refuse(struct wk_req *r)
{
    wk_answer_coded(r, 401, "unauthorized",
                    "a visitor can only watch a room, named by channel_id and channel_type 9");
}

/* False: it is answered. */
static bool visitor_charge(struct wk_req *r)
{
    struct wk_client_api *api = r->thread->http->client_api;
    const uint64_t now_us = wk_now_us();
    uint64_t wait_us;
    int rc = wk_rates_take(&api->visitors.each, r->user, api->rate, 1, now_us, &wait_us);
    const char *text = "more than clientApi.requestsPerSecond";

    if (rc == WKIM_OK) {
        rc = wk_rates_take(&api->visitors.all, WK_LIT(""), api->visitors.rate, 1, now_us, &wait_us);
        text = "all visitors together exceed customerService.visitorsSendPerSecond";
    }
    if (rc == WKIM_EBUSY)
        wk_answer_coded(r, 429, "rate_limited", text);
    else if (rc != WKIM_OK)
        wk_answer_code(r, rc, NULL);
    r->paid = rc == WKIM_OK;
    return r->paid;
}

/* Profiles are public only as far as their users have written in the room. */
static bool visitor_keep_senders(struct wk_req *r, const wkim_reply *senders)
{
    json_t *uids = json_array();
    int rc = json_object_set_new(r->root, "uids", uids);

    for (size_t i = 0; rc == 0 && i < wkim_reply_count(senders); i++) {
        const wkim_slice uid = wkim_reply_name(senders, i);

        rc = json_array_append_new(uids, json_stringn((const char *)uid.p, uid.n));
    }
    (void)json_object_del(r->root, "channels");
    return rc == 0;
}

static void visitor_on_room(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;

    if (wk_coded_failed(c, reply))
        return;
    if (!wk_req_reads_body(r))
        wk_validate_and_handle(r);
    else if (visitor_calls(r, "/profiles") && !visitor_keep_senders(r, reply))
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else
        wk_client_restrict(r);
}

/* uids: the JSON array of those who may have written in the room, or NULL. */
static void visitor_check_room(struct wk_req *r, wkim_slice channel_id, const json_t *uids)
{
    struct wk_buf list = WK_BUF_INIT;

    if (!wk_decode_at_most(r, "uids", json_array_size(uids), wk_quotas[WK_CLASS_USER].page_items))
        return;
    for (size_t i = 0; i < json_array_size(uids); i++)
        wk_buf_str(&list, wk_decode_text(json_array_get(uids, i)));
    wk_coded_call(r, visitor_on_room,
                  list.oom
                      ? WKIM_ENOMEM
                      : wk_room_senders(wk_req_node(r), r->user, channel_id, wk_buf_slice(&list),
                                        wk_req_queue(r), WKIM_TAG(&r->call)));
    wk_buf_fini(&list);
}

static void visitor_get(struct wk_req *r)
{
    const wkim_slice type = wk_req_query(r, "channel_type");

    if (type.n && !wk_text_equal(type, "9"))
        visitor_refuse(r);
    else if (visitor_calls(r, "/route"))
        wk_validate_and_handle(r);
    else
        visitor_check_room(r, wk_req_query(r, "channel_id"), NULL);
}

static void visitor_post(struct wk_req *r)
{
    if (r->body.n > BODY_BYTES_MAX) {
        wk_answer_coded(r, 413, "too_large", "the body of a visitor has at most 16 KiB");
        return;
    }
    if (wk_decode_root(r) != WKIM_OK)
        return;
    if (json_integer_value(json_object_get(r->root, "channel_type")) != WKIM_CHANNEL_LIVE)
        visitor_refuse(r);
    else
        visitor_check_room(r, wk_decode_text(json_object_get(r->root, "channel_id")),
                           visitor_calls(r, "/profiles") ? json_object_get(r->root, "uids") : NULL);
}

void wk_client_visit(struct wk_req *r)
{
    if (!visitor_may_call(r))
        visitor_refuse(r);
    else if (!r->paid && !visitor_charge(r))
        return;
    else if (wk_req_reads_body(r))
        visitor_post(r);
    else
        visitor_get(r);
}
