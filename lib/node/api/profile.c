/* The calls of wkim/profile.h for profiles, blocks and presence. */
#include "node/service/people.h"
#include "node/service/rooms.h"

#include <stdio.h>

#include "cluster/scatter.h"
#include "im/answer.h"
#include "im/company.h"
#include "im/files/file_records.h"
#include "im/profile.h"
#include "im/refusal.h"
#include "im/relation.h"
#include "node/reply.h"

/* With a separator, a uid would name the chat of two users. */
static int profile_check_uid(const char *name, wkim_slice uid)
{
    const int rc = wk_api_check_uid(name, uid);

    if (rc == WKIM_OK && wkim_uid_check(uid) != WKIM_ID_FINE)
        return wk_refuse(WKIM_EINVAL, "%s: a uid is blank, reserved, or has one of @ # &", name);
    return rc;
}

static int profile_ready(const wkim_node *n, wkim_slice login_uid)
{
    const int rc = wk_api_started(n);

    return rc == WKIM_OK && login_uid.n ? profile_check_uid("login_uid", login_uid) : rc;
}

int wk_people_need_lists(const wkim_node *n)
{
    const int rc = wk_api_started(n);

    if (rc == WKIM_OK && !im_relations_are_stored(n->im))
        return wk_refuse(WKIM_ECONFIG, "the data source supplies the users' allow and deny lists");
    return rc;
}

bool wk_people_hide_strangers(const wkim_node *n)
{
    return n->im && im_company_matters(n->im);
}

static int profile_key(struct wk_channel_key *key, const wkim_profile *p)
{
    if (!p->channel_id.n && !p->channel_type) {
        *key = (struct wk_channel_key){ WKIM_CHANNEL_PERSON, p->uid };
        return wk_api_check_uid("uid", p->uid);
    }
    *key = (struct wk_channel_key){ p->channel_type, p->channel_id };
    if (p->uid.n || p->channel_type <= WKIM_CHANNEL_PERSON)
        return wk_refuse(WKIM_EINVAL, "give either a uid, or a channel with channel_type above 1");
    const int rc = wk_api_check_id("channel_id", key->id);
    if (rc != WKIM_OK)
        return rc;
    wkim_channel_id id;
    wkim_channel_id_read(&id, key->type, key->id);
    return wk_channel_id_fits(&id) ? WKIM_OK : wk_refuse(WKIM_ETOOBIG, "channel_id is too long");
}

/* ---- changing a profile ---------------------------------------------------------------------- */

static int profile_take_fields(struct im_profile_change *c, const wkim_profile *p, uint32_t fields)
{
    const wkim_slice none = WK_LIT("");

    if (!fields || fields & ~(uint32_t)(IM_PROFILE_TEXTS | IM_PROFILE_FLAGS))
        return wk_refuse(WKIM_EINVAL, "fields is %u, not of enum wkim_profile_field", fields);
    if (fields & WKIM_PROFILE_KNOWN_ONLY && c->key.type != WKIM_CHANNEL_PERSON)
        return wk_refuse(WKIM_EINVAL, "known_only is for users");
    c->fields = (uint8_t)fields;
    c->to =
        (struct im_profile){ .flags = (uint8_t)((p->name_locked ? WKIM_PROFILE_NAME_LOCKED : 0) |
                                                (p->known_only ? WKIM_PROFILE_KNOWN_ONLY : 0)),
                             .name = fields & WKIM_PROFILE_NAME ? p->name : none,
                             .avatar = fields & WKIM_PROFILE_AVATAR ? p->avatar : none,
                             .extra = fields & WKIM_PROFILE_EXTRA ? p->extra : none };
    if (wk_api_check_given("name", c->to.name.p, c->to.name.n) != WKIM_OK ||
        wk_api_check_given("avatar", c->to.avatar.p, c->to.avatar.n) != WKIM_OK ||
        wk_api_check_given("extra", c->to.extra.p, c->to.extra.n) != WKIM_OK)
        return WKIM_EINVAL;
    /* Everybody who loads a URL tells its host their address. */
    if (c->actor.n && c->to.avatar.n && !im_is_avatar_id(c->to.avatar))
        return wk_refuse(WKIM_EINVAL, "avatar must be the file id of an avatar upload: only the "
                                      "back-end may set a URL");
    const char *problem = im_profile_problem(&c->to);
    return problem ? wk_refuse(WKIM_EINVAL, "%s", problem) : WKIM_OK;
}

void wk_reply_silenced(wkim_reply *r)
{
    r->refusal = "forbidden";
    (void)snprintf(r->text, sizeof(r->text), "the user has ban or send_ban");
}

static void profile_fill_set(struct wk_api_call *a, struct wkim_reply *r)
{
    const char *text = "the user is not a member of such a group";

    if (r->code != WKIM_EDENIED)
        return;
    r->refusal = "channel_not_accessible";
    if (a->refusal || a->call.number[0] == IM_REFUSED_ROLE) {
        r->refusal = "forbidden";
        text = a->refusal ? a->refusal : "only an admin may change the group's profile";
    } else if (a->call.number[0] == IM_REFUSED_MUTED ||
               a->call.number[0] == IM_REFUSED_CHANNEL_SEND_BAN ||
               a->call.number[0] == IM_REFUSED_NOT_ALLOWED) {
        r->refusal = "forbidden";
        text = im_refused_cause(&(struct im_refused){ .why = (enum im_refusal)a->call.number[0] });
    } else if (a->call.number[0] == IM_PERMITTED) {
        r->refusal = "name_locked";
        text = "name is locked by the back-end";
    }
    (void)snprintf(r->text, sizeof(r->text), "%s", text);
    if (a->call.number[0] == IM_REFUSED_USER_BAN || a->call.number[0] == IM_REFUSED_SENDER_SEND_BAN)
        wk_reply_silenced(r);
}

static void profile_answer(struct wk_api_call *a, int code)
{
    a->call.code = code == WKIM_OK && a->call.out.oom ? WKIM_ENOMEM : code;
    a->call.done(&a->call);
}

int wkim_profile_set(wkim_node *n, wkim_slice login_uid, const wkim_profile *profile,
                     uint32_t fields, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&login_uid, &profile, &fields);
    struct im_profile_change c = { .actor = login_uid };
    struct wk_buf in = WK_BUF_INIT;
    struct wk_api_call *a = NULL;
    wkim_profile p;
    int rc = WK_SIZED_IN(&p, profile, "wkim_profile");

    if (rc == WKIM_OK)
        rc = profile_ready(n, login_uid);
    if (rc == WKIM_OK)
        rc = profile_key(&c.key, &p);
    if (rc == WKIM_OK && p.uid.n)
        rc = profile_check_uid("uid", p.uid);
    if (rc == WKIM_OK)
        rc = profile_take_fields(&c, &p, fields);
    if (rc == WKIM_OK && fields & WKIM_PROFILE_KNOWN_ONLY)
        rc = wk_people_need_lists(n);
    if (rc != WKIM_OK)
        return rc;
    if (im_is_avatar_id(c.to.avatar) &&
        (!login_uid.n || im_file_is_uploader(c.to.avatar, login_uid)))
        c.holds_ms = im_profile_holds_ms(n->im, c.to.avatar);
    c.by_room_admin = login_uid.n && c.key.type == WKIM_CHANNEL_LIVE;
    im_profile_change_encode(&in, &c);
    rc = wk_api_prepare(&a, n, IM_PROFILE_SET, im_channel_slot(n->cluster, c.key.type, c.key.id),
                        &in, WK_LIT(""), q, tag);
    if (!a)
        return rc;
    a->fill = profile_fill_set;
    if (login_uid.n && fields & WKIM_PROFILE_NAME_LOCKED)
        a->refusal = "only the back-end may set name_locked";
    else if (login_uid.n && p.uid.n && !wk_slice_eq(p.uid, login_uid))
        a->refusal = "uid is another user than login_uid";
    if (a->refusal)
        profile_answer(a, WKIM_EDENIED);
    else
        wk_api_moderate_profile(a, 0);
    return WKIM_OK;
}

/* ---- reading profiles ------------------------------------------------------------------------ */

/* The call's request lists them, channels first.  In its answer, each is followed by its profile.
 */
#define WANTED_FIELDS(X) X(varint, index) X(u32, slot) X(key, key)
IM_REQUEST(wanted, WANTED_FIELDS)

static void profile_fill_list(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&r->bytes));
    struct im_profile p;
    struct wanted w;

    if (r->code != WKIM_OK)
        return;
    wkim_profile *all = r->items = wk_calloc(a->call.number[0] + 1, sizeof(*all));
    if (!all) {
        wk_reply_result(r, WKIM_ENOMEM, 0);
        return;
    }
    r->answer = WK_ANSWER_PROFILES;
    for (; wanted_next(&w, &rows) && im_profile_take(&p, &rows); r->n_items++) {
        const bool user = w.key.type == WKIM_CHANNEL_PERSON;

        all[w.index] = (wkim_profile){ .size = sizeof(*all),
                                       .uid = user ? w.key.id : WK_LIT(""),
                                       .channel_id = user ? WK_LIT("") : w.key.id,
                                       .channel_type = user ? 0 : w.key.type,
                                       .name = p.name,
                                       .avatar = p.avatar,
                                       .extra = p.extra,
                                       .name_locked = !!(p.flags & WKIM_PROFILE_NAME_LOCKED),
                                       .known_only = !!(p.flags & WKIM_PROFILE_KNOWN_ONLY) };
    }
}

/* Whether clients.startChats shows this profile only if its user is in the reader's chats. */
static bool profile_needs_company(const struct wk_api_call *a, const struct wanted *w,
                                  const struct im_profile *p)
{
    return w->key.type == WKIM_CHANNEL_PERSON && (im_profile_has_text(p) || p->flags) &&
           !wk_slice_eq(w->key.id, wk_buf_slice(&a->text)) &&
           !wk_slice_eq(w->key.id, WK_LIT(WKIM_SYSTEM_UID));
}

static void profile_hide_strangers(void *user, int code, const bool *found)
{
    struct wk_api_call *a = user;
    struct wk_buf all = a->call.out;
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&all));
    struct im_profile p;
    struct wanted w;

    a->call.out = (struct wk_buf)WK_BUF_INIT;
    while (found && wanted_next(&w, &rows) && im_profile_take(&p, &rows)) {
        if (profile_needs_company(a, &w, &p) && !*found++)
            p = (struct im_profile){ .flags = 0 };
        wanted_encode(&a->call.out, &w);
        im_profile_encode(&a->call.out, &p);
    }
    wk_buf_fini(&all);
    profile_answer(a, code);
}

/* The call has its answer, from which strangers have yet to be taken. */
static void profile_ask_company(struct wk_api_call *a)
{
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&a->call.out));
    struct wk_buf others = WK_BUF_INIT, named = WK_BUF_INIT;
    struct im_profile p;
    struct wanted w;

    while (wanted_next(&w, &rows) && im_profile_take(&p, &rows)) {
        if (w.key.type != WKIM_CHANNEL_PERSON)
            im_channel_key_encode(&named, w.key.type, w.key.id);
        else if (profile_needs_company(a, &w, &p))
            wk_buf_str(&others, w.key.id);
    }
    if (a->call.out.oom || others.oom || named.oom)
        profile_answer(a, WKIM_ENOMEM);
    else if (!others.n)
        profile_answer(a, WKIM_OK);
    else
        im_company_ask(a->node->im, wk_buf_slice(&a->text), wk_buf_slice(&others),
                       wk_buf_slice(&named), profile_hide_strangers, a);
    wk_buf_fini(&others);
    wk_buf_fini(&named);
}

/* a->text has the reader. */
static void profile_gathered(struct wk_scatter *s)
{
    struct wk_api_call *a = wk_scatter_user(s);
    struct wk_cursor list = wk_cursor(wk_blob_slice(a->call.in));
    int rc = wk_scatter_code(s);
    struct im_profile p;
    struct wanted w;

    for (; rc == WKIM_OK && wanted_next(&w, &list); a->call.number[0]++) {
        rc = im_profile_take(&p, wk_scatter_answer(s, w.slot)) ? WKIM_OK : WKIM_EPROTO;
        wanted_encode(&a->call.out, &w);
        im_profile_encode(&a->call.out, &p);
    }
    wk_scatter_free(s);
    if (rc == WKIM_OK && a->text.n && wk_people_hide_strangers(a->node))
        profile_ask_company(a);
    else
        profile_answer(a, rc);
}

static void profile_gather(struct wk_api_call *a, wkim_slice reader)
{
    struct wk_cursor list = wk_cursor(wk_blob_slice(a->call.in));
    struct wk_scatter *s;
    struct wanted w;

    a->fill = profile_fill_list;
    if (wk_scatter_new(&s, a->node->cluster, NULL) != WKIM_OK) {
        profile_answer(a, WKIM_ENOMEM);
        return;
    }
    while (wanted_next(&w, &list)) {
        struct wk_buf *request = wk_scatter_request(s, w.slot);

        if (!request->n)
            im_profiles_encode(request, &(struct im_profiles){ .reader = reader });
        im_channel_key_encode(request, w.key.type, w.key.id);
    }
    wk_scatter_share_memory(s, a->call.memory);
    wk_scatter_send(s, IM_PROFILES, profile_gathered, a);
}

int wkim_profiles_get(wkim_node *n, wkim_slice login_uid, const wkim_profile *wanted,
                      size_t n_wanted, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &wanted, &n_wanted);
    struct wk_buf in = WK_BUF_INIT, users = WK_BUF_INIT;
    struct wk_api_call *a = NULL;
    int rc = profile_ready(n, login_uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_given("wanted", wanted, n_wanted);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("wanted", n_wanted, WKIM_PROFILES_MAX);
    for (struct wanted w = { .index = 0 }; rc == WKIM_OK && w.index < n_wanted; w.index++) {
        wkim_profile p;

        rc = WK_SIZED_IN(&p, (const char *)wanted + w.index * wanted->size, "wkim_profile");
        if (rc == WKIM_OK)
            rc = profile_key(&w.key, &p);
        if (rc != WKIM_OK)
            break;
        w.slot = im_channel_slot(n->cluster, w.key.type, w.key.id);
        wanted_encode(p.uid.n ? &users : &in, &w);
    }
    wk_buf_bytes(&in, users.p, users.n);
    in.oom |= users.oom;
    if (rc == WKIM_OK)
        rc = wk_api_prepare(&a, n, IM_PROFILES, 0, &in, login_uid, q, tag);
    wk_buf_fini(&in);
    wk_buf_fini(&users);
    if (a)
        profile_gather(a, login_uid);
    return rc;
}

const wkim_profile *wkim_reply_profile(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    const wkim_profile *all = r->items;

    return r->answer == WK_ANSWER_PROFILES && i < r->n_items ? &all[i] : NULL;
}

/* ---- blocks and presence --------------------------------------------------------------------- */

static int profile_check_others(wkim_slice login_uid, const wkim_slice *uids, size_t n_uids)
{
    int rc = profile_check_uid("login_uid", login_uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_count("uids", n_uids, WKIM_PROFILES_MAX);
    return rc == WKIM_OK ? wk_api_check_uids("uids", uids, n_uids) : rc;
}

static void profile_fill_block(struct wk_api_call *a, struct wkim_reply *r)
{
    (void)a;
    if (r->code == WKIM_ETOOBIG)
        (void)snprintf(r->text, sizeof(r->text),
                       "uids: a user can block at most %d people, with 2 MiB of uids",
                       WKIM_BLOCKED_MAX);
    else if (r->code == WKIM_EINVAL)
        (void)snprintf(r->text, sizeof(r->text), "uids: a system account cannot be blocked");
}

int wkim_user_block(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids, size_t n_uids,
                    int on, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&login_uid, &uids, &n_uids, &on);
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_people_need_lists(n);

    if (rc == WKIM_OK)
        rc = profile_check_others(login_uid, uids, n_uids);
    for (size_t i = 0; rc == WKIM_OK && on && i < n_uids; i++)
        rc = wk_slice_eq(uids[i], login_uid)
                 ? wk_refuse(WKIM_EINVAL, "uids[%zu] is the user who blocks", i)
                 : profile_check_uid("uids", uids[i]);
    if (rc != WKIM_OK)
        return rc;
    im_block_encode(&in, &(struct im_block){ .key = { WKIM_CHANNEL_PERSON, login_uid },
                                             .list = WK_LIST_DENY,
                                             .change = on ? WKIM_LIST_OP_ADD : WKIM_LIST_OP_REMOVE,
                                             .now_ms = wk_clock_wall_ms(n->clock) });
    for (size_t i = 0; i < n_uids; i++)
        wk_buf_str(&in, uids[i]);
    return wk_api_send(n, on ? IM_BLOCK : IM_LIST_CHANGE, wk_api_slot(n, login_uid), &in,
                       WK_REPLY_NONE, profile_fill_block, WK_LIT(""), q, tag);
}

/* The call's request has the uids, and number[0] the relations that each must have. */
static void profile_on_relations(void *user, int code, const uint8_t *relations)
{
    struct wk_api_call *a = user;
    struct wk_cursor uids = wk_cursor(wk_blob_slice(a->call.in));
    const uint64_t needed = a->call.number[0];

    while (relations && wk_cursor_left(&uids)) {
        const wkim_slice uid = wk_cursor_str(&uids);

        if ((*relations++ & (needed | IM_RELATION_BLOCKS)) == needed)
            im_row_a(&a->call.out, uid, 0, 0, 0);
    }
    profile_answer(a, code);
}

int wk_people_presence(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids, size_t n_uids,
                       bool wrote, wkim_slice group, wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    struct wk_api_call *a = NULL;
    int rc = profile_check_others(login_uid, uids, n_uids);

    if (rc != WKIM_OK)
        return rc;
    for (size_t i = 0; i < n_uids; i++)
        wk_buf_str(&in, uids[i]);
    rc = wk_api_prepare(&a, n, IM_RELATIONS, 0, &in, WK_LIT(""), q, tag);
    if (!a)
        return rc;
    a->layout = WK_REPLY_NAMES;
    a->call.number[0] = IM_RELATION_ONLINE | (wrote ? IM_RELATION_WROTE : 0);
    im_relations_ask(n->im, NULL, login_uid, wk_blob_slice(a->call.in), wrote, group,
                     profile_on_relations, a);
    return WKIM_OK;
}

int wkim_user_presence(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids, size_t n_uids,
                       wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &uids, &n_uids);
    const int rc = wk_people_need_lists(n);

    return rc != WKIM_OK ? rc
                         : wk_people_presence(n, login_uid, uids, n_uids, true, WK_LIT(""), q, tag);
}
