/* /manager/v1/channels and /manager/v1/channel: flags and member lists. */
#include "http/manager/steps.h"

#include <wkim/directory.h>
#include <wkim/group.h>

#include "http/api/group.h"
#include "node/service/flags.h"
#include "node/service/people.h"

struct channel_body {
    wkim_slice channel_id, list;
    uint8_t channel_type;
    struct wk_strs uids;
    const json_t *ban, *disband, *send_ban, *allow_stranger;
};
#define F(name, kind) WK_FIELD(struct channel_body, name, kind)
static const struct wk_field flag_fields[] = { F(channel_id, STR), F(channel_type, U8),
                                               F(ban, BOOL),       F(disband, BOOL),
                                               F(send_ban, BOOL),  F(allow_stranger, BOOL) };
static const struct wk_field member_fields[] = { F(channel_id, STR), F(channel_type, U8),
                                                 F(list, STR), F(uids, STRS) };
#undef F
WK_BODY(manager_flags, "flags", flag_fields);
WK_BODY(manager_members, "members", member_fields);

wkim_search_query wk_one_channel_query(wkim_slice channel_id, uint8_t channel_type)
{
    return (wkim_search_query){ .size = sizeof(wkim_search_query),
                                .kind = WKIM_SEARCH_CHANNELS,
                                .options = WKIM_SEARCH_IMPLICIT,
                                .channel_id = channel_id,
                                .channel_type = channel_type };
}

void wk_manager_channels(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;

    if (!page || !wk_param_channel_query(r, &query))
        return;
    if (query.channel_type || query.channel_id.n)
        query.options |= WKIM_SEARCH_IMPLICIT;
    wk_page_search(page, &query, wk_page_answer_items);
}

static void channels_on_room(struct wk_http_call *c, const wkim_reply *reply)
{
    json_t *row = json_array_get(((struct wk_page *)c->req->state)->rows, 0);
    const wkim_room *room = wkim_reply_room(reply);

    if (room && (room->open || room->slow_mode) &&
        json_object_update_new(row, json_pack("{s:b, s:i, s:I}", "open", room->open, "slow_mode",
                                              (int)room->slow_mode, "viewers",
                                              (json_int_t)room->viewers)) != 0)
        wk_answer_code(c->req, WKIM_ENOMEM, NULL);
    else if (wkim_reply_code(reply) == WKIM_ENOTFOUND || !wk_answer_failed(c, reply))
        wk_respond(c->req, 200, json_incref(row));
}

/* Returns 0, or -1 for lack of memory. */
static int channels_add_group(json_t *row, const wkim_group *g)
{
    const bool managed = g->owner.n || g->max_members || g->who_sends != WKIM_GROUP_ALL;

    if (g->url.n && json_object_set_new(row, "url", wk_doc_text(g->url)) != 0)
        return -1;
    if (!managed)
        return 0;
    return json_object_update_new(
        row, json_pack("{s:o, s:s, s:s, s:I}", "owner", wk_doc_text(g->owner), "who_adds",
                       wk_group_who(g->who_adds), "who_sends", wk_group_who(g->who_sends),
                       "max_members", (json_int_t)g->max_members));
}

static void channels_answer_one(struct wk_page *page)
{
    struct wk_req *r = page->req;
    const wkim_group *g = page->req->group ? wkim_reply_group(page->req->group) : NULL;
    json_t *row = json_array_get(page->rows, 0);

    if (!row)
        wk_page_refuse(page->req, 404, "channel not found");
    else if (wk_req_query_u8(r, "channel_type") == WKIM_CHANNEL_LIVE &&
             wk_room_check(wk_req_node(r), -1, -1) == WKIM_OK)
        wk_page_call(r, channels_on_room,
                     wkim_room_get(wk_req_node(r), WK_LIT(""), wk_req_query(r, "channel_id"),
                                   wk_req_queue(r), WKIM_TAG(&r->call)));
    else if (g && channels_add_group(row, g) != 0)
        wk_answer_code(page->req, WKIM_ENOMEM, NULL);
    else
        wk_respond(page->req, 200, json_incref(row));
}

static void channels_find_one(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, 0);
    wkim_search_query query;

    if (!page || !wk_param_query(r, WKIM_SEARCH_CHANNELS, &query))
        return;
    query = wk_one_channel_query(query.channel_id, query.channel_type);
    wk_page_search(page, &query, channels_answer_one);
}

void wk_manager_channel(struct wk_req *r)
{
    wk_group_load(r, WK_LIT(""), WK_LIT(""), channels_find_one);
}

void wk_flag_change_add(struct wk_page *page, const json_t *value, uint32_t flag)
{
    struct wk_flag_change *change = page->own;

    change->set |= json_is_true(value) ? flag : 0;
    change->clear |= json_is_false(value) ? flag : 0;
}

static void channels_flags_stored(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_page *page = c->req->state;

    if (!wk_answer_failed(c, reply))
        page->next(page);
}

static void channels_flags_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    const struct wk_page *page = r->state;
    const struct wk_flag_change *change = page->own;
    const wkim_channel_info *info = wkim_reply_channel_info(reply);
    const uint32_t flags = ((info ? info->flags : 0) | change->set) & ~change->clear;

    if (wkim_reply_code(reply) == WKIM_ENOTFOUND || !wk_answer_failed(c, reply))
        wk_page_call(r, channels_flags_stored,
                     wk_channel_change_flags(wk_req_node(r), change->channel_id,
                                             change->channel_type, flags,
                                             ~(change->set | change->clear | WK_KEEP_DIRECT_BAN),
                                             -1, -1, wk_req_queue(r), WKIM_TAG(c)));
}

void wk_step_change_flags(struct wk_page *page, wk_page_step *next)
{
    struct wk_req *r = page->req;
    const struct wk_flag_change *change = page->own;

    page->next = next;
    wk_page_call(r, channels_flags_received,
                 wkim_channel_get(wk_req_node(r), change->channel_id, change->channel_type,
                                  wk_req_queue(r), WKIM_TAG(&r->call)));
}

static void channels_answer_ok(struct wk_page *page)
{
    wk_answer_ok(page->req);
}

void wk_manager_channel_flags(struct wk_req *r)
{
    struct wk_page *page = wk_page_new(r, sizeof(struct wk_flag_change));
    struct channel_body body = { 0 };

    if (!page || wk_decode_object(r, &wk_body_manager_flags, &body) != WKIM_OK)
        return;
    *(struct wk_flag_change *)page->own =
        (struct wk_flag_change){ .channel_id = body.channel_id, .channel_type = body.channel_type };
    wk_flag_change_add(page, body.ban, WKIM_CHANNEL_FLAG_BAN);
    wk_flag_change_add(page, body.disband, WKIM_CHANNEL_FLAG_DISBAND);
    wk_flag_change_add(page, body.send_ban, WKIM_CHANNEL_FLAG_SEND_BAN);
    wk_flag_change_add(page, body.allow_stranger, WKIM_CHANNEL_FLAG_ALLOW_STRANGER);
    wk_step_change_flags(page, channels_answer_ok);
}

/* An enum wkim_list, or 0 after answering. */
static int channels_list(struct wk_req *r, wkim_slice name)
{
    if (!name.n || wk_text_equal(name, "subscribers"))
        return WKIM_LIST_SUBSCRIBER;
    if (wk_text_equal(name, "allowlist"))
        return WKIM_LIST_ALLOW;
    if (wk_text_equal(name, "denylist"))
        return WKIM_LIST_DENY;
    wk_page_refuse(r, 400, "list must be subscribers, allowlist or denylist");
    return 0;
}

static void channels_answer_members(struct wk_req *r)
{
    struct wk_page *page = r->state;
    const wkim_page *rest = wkim_reply_page(page->reply);
    const wkim_member *member;

    for (size_t i = 0; (member = wkim_reply_member(page->reply, i)); i++) {
        int64_t mute_until = 0;
        const char *role = wk_group_role(r, member->uid, &mute_until);

        if (!wk_page_add(page, json_pack("{s:o, s:I, s:s*, s:o*}", "uid", wk_doc_text(member->uid),
                                         "created_ms", (json_int_t)member->created_ms, "role", role,
                                         "mute_until", role ? json_integer(mute_until) : NULL)))
            return;
    }
    if (!rest || wk_page_set_cursor(page, rest->cursor))
        wk_page_answer_items(page);
}

static void channels_members_received(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    struct wk_page *page = r->state;
    const size_t n = wkim_reply_count(reply);

    if (wk_answer_failed(c, reply))
        return;
    page->reply = r->thread->reply;
    r->thread->reply = NULL;
    if (n && channels_list(r, wk_req_query(r, "list")) == WKIM_LIST_SUBSCRIBER)
        wk_group_load(r, wkim_reply_member(reply, 0)->uid, wkim_reply_member(reply, n - 1)->uid,
                      channels_answer_members);
    else
        channels_answer_members(r);
}

void wk_manager_members(struct wk_req *r)
{
    const int list = channels_list(r, wk_req_query(r, "list"));
    wkim_search_query query;
    int rc;

    if (!list || !wk_page_new(r, 0) || !wk_param_query(r, WKIM_SEARCH_CHANNELS, &query))
        return;
    if (query.uid.n)
        rc = wkim_channel_list_has(wk_req_node(r), list, query.channel_id, query.channel_type,
                                   query.uid, wk_req_queue(r), WKIM_TAG(&r->call));
    else
        rc = wkim_channel_list_get(wk_req_node(r), list, query.channel_id, query.channel_type,
                                   query.cursor, query.limit, wk_req_queue(r), WKIM_TAG(&r->call));
    wk_page_call(r, channels_members_received, rc);
}

static void channels_change_members(struct wk_req *r, int op)
{
    struct channel_body body = { 0 };

    if (wk_decode_object(r, &wk_body_manager_members, &body) != WKIM_OK)
        return;
    const int list = channels_list(r, body.list);

    if (list == WKIM_LIST_SUBSCRIBER && body.channel_type == WKIM_CHANNEL_PERSON)
        wk_page_refuse(r, 400, "a person channel has no subscribers");
    else if (list)
        wk_page_call(r, wk_answer_then_ok,
                     wkim_channel_list_change(wk_req_node(r), list, op, body.channel_id,
                                              body.channel_type, body.uids.p, body.uids.n,
                                              wk_req_queue(r), WKIM_TAG(&r->call)));
}

void wk_manager_members_add(struct wk_req *r)
{
    channels_change_members(r, WKIM_LIST_OP_ADD);
}

void wk_manager_members_remove(struct wk_req *r)
{
    channels_change_members(r, WKIM_LIST_OP_REMOVE);
}
