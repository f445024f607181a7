/* GET /channel/subscribers as objects: for clients, and for a back-end that asks for profiles. */
#include "http/client/client.h"

#include <wkim/channel.h>
#include <wkim/group.h>
#include <wkim/user.h>

#include "http/answer.h"
#include "http/api/channel_body.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/api/group.h"
#include "http/api/profile.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/client.h"
#include "node/service/people.h"

struct members {
    wkim_reply *list; /* owned */
    size_t n;
    bool online[];
};

bool wk_members_want_profiles(struct wk_req *r)
{
    bool wanted;

    return wk_text_bool(wk_req_query(r, "include_profiles"), &wanted) && wanted;
}

/* profiles may be NULL. */
static void members_answer(struct wk_req *r, const wkim_reply *profiles)
{
    const struct members *all = r->state;
    const wkim_page *page = wkim_reply_page(all->list);
    struct wk_jsonbuf b;

    wk_jsonbuf_init(&b);
    wk_jsonbuf_lit(&b, "{\"subscribers\":[");
    for (size_t i = 0; i < all->n; i++) {
        const wkim_slice uid = wkim_reply_member(all->list, i)->uid;
        int64_t mute_until;
        const char *role = wk_group_role(r, uid, &mute_until);

        wk_jsonbuf_lit(&b, "{\"uid\":");
        wk_jsonbuf_str(&b, uid);
        if (role) {
            wk_jsonbuf_member_cstr(&b, "role", role);
            wk_jsonbuf_lit(&b, ",\"mute_until\":");
            wk_jsonbuf_i64(&b, mute_until);
        }
        if (profiles) {
            wk_jsonbuf_lit(&b, ",\"profile\":{");
            wk_profile_json(&b, wkim_reply_profile(profiles, i));
            wk_jsonbuf_char(&b, '}');
        }
        wk_jsonbuf_lit(&b, all->online[i] ? ",\"online\":true}," : ",\"online\":false},");
    }
    wk_jsonbuf_chop(&b, ',');
    wk_jsonbuf_lit(&b, "],\"next_cursor\":");
    wk_jsonbuf_str(&b, page->cursor);
    wk_jsonbuf_lit(&b, page->more ? ",\"more\":1}" : ",\"more\":0}");
    wk_answer_json(r, &b);
}

static void members_on_profiles(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_coded_failed(c, reply))
        members_answer(c->req, reply);
}

static void members_ask_profiles(struct wk_req *r)
{
    const struct members *all = r->state;
    wkim_profile *wanted = wk_req_alloc(r, all->n * sizeof(*wanted));

    for (size_t i = 0; wanted && i < all->n; i++)
        wanted[i] =
            (wkim_profile){ .size = sizeof(*wanted), .uid = wkim_reply_member(all->list, i)->uid };
    wk_coded_call(r, members_on_profiles,
                  wanted ? wkim_profiles_get(wk_req_node(r), WK_LIT(""), wanted, all->n,
                                             wk_req_queue(r), WKIM_TAG(&r->call))
                         : WKIM_ENOMEM);
}

static wkim_slice members_online_uid(const wkim_reply *reply, size_t i)
{
    const wkim_device *d = wkim_reply_device(reply, i);

    return d ? d->uid : wkim_reply_name(reply, i);
}

/* The reply has names, or a device for each connection, in the order of the members. */
static void members_on_online(struct wk_http_call *c, const wkim_reply *reply)
{
    struct members *all = c->req->state;

    if (wk_answer_failed(c, reply))
        return;
    for (size_t i = 0, next = 0; i < all->n; i++) {
        const wkim_slice uid = wkim_reply_member(all->list, i)->uid;

        for (; uid.n && wk_slice_eq(members_online_uid(reply, next), uid); next++)
            all->online[i] = true;
    }
    if (wk_members_want_profiles(c->req))
        members_ask_profiles(c->req);
    else
        members_answer(c->req, NULL);
}

static int members_ask_online(struct wk_req *r, const struct members *all)
{
    wkim_slice *uids = wk_req_alloc(r, all->n * sizeof(*uids));
    wkim_node *node = wk_req_node(r);

    if (!uids)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < all->n; i++)
        uids[i] = wkim_reply_member(all->list, i)->uid;
    /* Users fill a group that has an owner, so being in it is no sign of consent. */
    const bool owned = r->group && wkim_reply_group(r->group)->owner.n;
    if (r->user.n && (owned || r->thread->http->client_api->self_service) &&
        wk_people_need_lists(node) == WKIM_OK)
        return wk_people_presence(node, r->user, uids, all->n, owned,
                                  owned ? wk_req_query(r, "channel_id") : WK_LIT(""),
                                  wk_req_queue(r), WKIM_TAG(&r->call));
    return wkim_user_online(node, uids, all->n, wk_req_queue(r), WKIM_TAG(&r->call));
}

static void members_on_roles(struct wk_req *r)
{
    wk_req_call(&r->call, members_on_online, members_ask_online(r, r->state));
}

static void members_free(void *state)
{
    wkim_reply_free(((struct members *)state)->list);
}

static void members_on_list(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;

    if (wk_enforce_refused(c, reply) || wk_answer_failed(c, reply))
        return;
    struct members *all = wk_req_alloc(r, sizeof(*all) + wkim_reply_count(reply) * sizeof(bool));
    if (!all) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    all->list = r->thread->reply;
    all->n = wkim_reply_count(reply);
    r->thread->reply = NULL;
    r->state = all;
    r->state_free = members_free;
    if (all->n)
        wk_group_load(r, wkim_reply_member(all->list, 0)->uid,
                      wkim_reply_member(all->list, all->n - 1)->uid, members_on_roles);
    else
        members_answer(r, NULL);
}

void wk_client_subscribers(struct wk_req *r)
{
    const uint32_t max = wk_quotas[WK_CLASS_USER].page_items;
    const int64_t asked = wk_req_query_i64(r, "limit");
    const uint32_t limit = asked > 0 && asked < max ? (uint32_t)asked : max;
    const wkim_slice cursor = wk_req_query(r, "cursor");
    const wkim_slice id = wk_req_query(r, "channel_id");
    const uint8_t type = wk_req_query_u8(r, "channel_type");

    wk_req_call(&r->call, members_on_list,
                wk_req_is_client(r)
                    ? wk_members_as(wk_req_node(r), r->user, id, type, cursor, limit,
                                    wk_req_queue(r), WKIM_TAG(&r->call))
                    : wkim_channel_list_get(wk_req_node(r), WKIM_LIST_SUBSCRIBER, id, type, cursor,
                                            limit, wk_req_queue(r), WKIM_TAG(&r->call)));
}
