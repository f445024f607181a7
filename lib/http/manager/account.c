/* What the cluster knows about the account behind a uid.  A user needs no row of any one kind, so
 * this reads their flags, their profile, their connections and the user list, in that order. */
#include "http/manager/steps.h"

#include "node/support/support.h"

#include <wkim/profile.h>
#include <wkim/user.h>

typedef void account_step(struct wk_http_call *c, const wkim_reply *reply);

static json_t *account_row(const struct wk_http_call *c)
{
    return json_array_get(((struct wk_page *)c->req->state)->rows, c->index);
}

static void account_set(const struct wk_http_call *c, const char *name, bool value)
{
    json_object_set_new(account_row(c), name, json_boolean(value));
}

static bool account_has(const struct wk_http_call *c, const char *name)
{
    return json_is_true(json_object_get(account_row(c), name));
}

static void account_end(struct wk_http_call *c)
{
    wk_many_next(&((struct wk_page *)c->req->state)->many, c);
}

/* Ends the row if the code is an error. */
static bool account_failed(struct wk_http_call *c, int code)
{
    if (code == WKIM_OK)
        return false;
    json_object_set_new(account_row(c), "failed", json_integer(code));
    account_end(c);
    return true;
}

static void account_call(struct wk_http_call *c, account_step *then, int rc)
{
    (void)account_failed(c, wk_req_try(c, then, rc));
}

static void account_end_signed_up(struct wk_http_call *c)
{
    account_set(c, "known", true);
    account_set(c, "signed_up", true);
    account_end(c);
}

static void account_listing_received(struct wk_http_call *c, const wkim_reply *reply)
{
    if (account_failed(c, wkim_reply_code(reply)))
        return;
    json_t *listed = wk_json_load(wkim_reply_json(reply), JSON_ALLOW_NUL, NULL);
    const bool is_listed = listed, has_device = wk_doc_int(listed, "device_count") != 0;
    /* Anybody can be banned, and is then listed. */
    const bool is_restricted = account_has(c, "banned") || account_has(c, "send_banned");

    json_decref(listed);
    if (has_device || (is_listed && !is_restricted)) {
        account_end_signed_up(c);
        return;
    }
    account_set(c, "known", is_listed);
    if (!is_listed && wk_support_rules(wk_req_node(c->req)).sign_ins_are_recorded)
        account_set(c, "signed_up", false);
    account_end(c);
}

static void account_connections_received(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_search_query query = { .size = sizeof(query),
                                      .kind = WKIM_SEARCH_USERS,
                                      .limit = 1,
                                      .uid = wk_json_member(account_row(c), "uid") };

    if (account_failed(c, wkim_reply_code(reply)))
        return;
    if (wkim_reply_device(reply, 0))
        account_end_signed_up(c);
    else
        account_call(c, account_listing_received,
                     wkim_search(wk_req_node(c->req), &query, wk_req_queue(c->req), WKIM_TAG(c)));
}

static void account_profile_received(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_slice uid = wk_json_member(account_row(c), "uid");

    if (account_failed(c, wkim_reply_code(reply)))
        return;
    const wkim_profile *p = wkim_reply_profile(reply, 0);

    json_object_set_new(account_row(c), "who_may_write",
                        json_string(p->known_only ? "known" : "everyone"));
    if (p->name.n || p->avatar.n || p->extra.n || p->known_only)
        account_end_signed_up(c);
    else
        account_call(
            c, account_connections_received,
            wkim_user_online(wk_req_node(c->req), &uid, 1, wk_req_queue(c->req), WKIM_TAG(c)));
}

/* A user's flags are those of the person channel with their uid. */
static void account_flags_received(struct wk_http_call *c, const wkim_reply *reply)
{
    const wkim_profile wanted = { .size = sizeof(wanted),
                                  .uid = wk_json_member(account_row(c), "uid") };
    const wkim_channel_info *info = wkim_reply_channel_info(reply);
    const uint32_t flags = info ? info->flags : 0;

    if (wkim_reply_code(reply) != WKIM_ENOTFOUND && account_failed(c, wkim_reply_code(reply)))
        return;
    account_set(c, "banned", flags & WKIM_CHANNEL_FLAG_BAN);
    account_set(c, "send_banned", flags & WKIM_CHANNEL_FLAG_SEND_BAN);
    account_set(c, "allow_stranger", flags & WKIM_CHANNEL_FLAG_ALLOW_STRANGER);
    account_call(c, account_profile_received,
                 wkim_profiles_get(wk_req_node(c->req), WK_LIT(""), &wanted, 1,
                                   wk_req_queue(c->req), WKIM_TAG(c)));
}

static int account_begin(struct wk_req *r, struct wk_http_call *c, size_t i)
{
    (void)i;
    return wk_req_try(c, account_flags_received,
                      wkim_channel_get(wk_req_node(r), wk_json_member(account_row(c), "uid"),
                                       WKIM_CHANNEL_PERSON, wk_req_queue(r), WKIM_TAG(c)));
}

void wk_step_accounts(struct wk_page *page, wk_page_step *next)
{
    wk_page_each(page, json_array_size(page->rows), account_begin, next);
}
