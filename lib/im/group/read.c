/* IM_GROUP_GET and IM_GROUP_JOINING for members, and IM_GROUP_PREVIEW for the invited. */
#include "im/group/internal.h"
#include "im/actor.h"
#include "im/message/check.h"
#include "im/profile.h"

/* An answer with an invitation, while it waits for the account of the user who asked. */
struct held_answer {
    struct wk_call *call, question;
};

static uint8_t read_history(const struct im *im, const struct wk_row_channel *row)
{
    return (row->history ? row->history : im->opt.history) == WK_HISTORY_JOINED
               ? WKIM_GROUP_HISTORY_JOINED
               : WKIM_GROUP_HISTORY_ALL;
}

/* The entries that an answer needs of a group that has them in rows of their own. */
struct selection {
    struct im_uid_range range;
    uint64_t now_ms;
    struct wk_buf entries;
};

static int read_take_in_range(void *arg, struct im_entry s)
{
    struct selection *x = arg;

    if (wk_slice_cmp(s.uid, x->range.last) > 0)
        return 1;
    if (!s.absent)
        im_entry_encode(&x->entries, &s);
    return 0;
}

static int read_take_any(void *arg, struct im_entry s)
{
    struct selection *x = arg;
    const bool shown = !s.absent && (s.role > WKIM_ROLE_MEMBER || im_is_muted(s, x->now_ms));

    if (shown)
        im_entry_encode(&x->entries, &s);
    return shown;
}

/* Appends the roles of a group that has the part IM_ROLES_LISTED, as im_group_read describes. */
static int read_selected(struct im_slot *is, const struct im_group_read *r, struct im_roles roles,
                         struct wk_buf *out)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    struct selection x = { .now_ms = im_wall_ms(is->im) };
    int rc = im_uid_range_decode(&x.range, r->range);

    wk_buf_bytes(&x.entries, roles.entries.p, roles.entries.n); /* the owner */
    if (rc == WKIM_OK && !roles.entries.n)
        rc = im_entry_rows_scan(store, slot, &r->key, WK_LIT(""), read_take_any, &x);
    if (rc == WKIM_OK && r->uid.n)
        rc = im_entry_rows_get(store, slot, &r->key, r->uid, &x.entries);
    if (rc == WKIM_OK && x.range.last.n)
        rc = im_entry_rows_scan(store, slot, &r->key, x.range.first, read_take_in_range, &x);
    roles.part = 0;
    roles.entries = wk_buf_slice(&x.entries);
    im_roles_encode(out, &roles);
    if (x.entries.oom || out->oom)
        rc = WKIM_ENOMEM;
    wk_buf_fini(&x.entries);
    return rc;
}

static int read_roles(struct im_slot *is, const struct im_group_read *r, struct wk_buf *out)
{
    struct wk_store *store = wk_slot_store(is->slot);
    struct wk_buf row = WK_BUF_INIT;
    int rc = im_roles_read(store, wk_slot_id(is->slot), &r->key, &row);
    const struct im_roles roles = im_roles_from(wk_buf_slice(&row));

    if (rc == WKIM_OK && r->range.n && roles.part == IM_ROLES_LISTED)
        rc = read_selected(is, r, roles, out);
    else if (rc == WKIM_OK)
        rc = im_roles_whole(store, wk_slot_id(is->slot), &r->key, wk_buf_slice(&row), out);
    wk_buf_fini(&row);
    return rc;
}

/* Reads the channel's row and the bytes of its roles, if the request's user is a member.  Sets the
 * call's result, and returns whether it is WKIM_OK. */
static bool read_as_member(struct im_slot *is, struct wk_call *c, struct im_group_read *r,
                           struct wk_row_channel *row, struct wk_buf *roles)
{
    struct wk_store *store = wk_slot_store(is->slot);
    uint64_t first_seq;
    int rc = im_group_read_decode(r, wk_blob_slice(c->in));

    if (rc == WKIM_OK && r->uid.n)
        rc = im_check_stored(is, &r->key, r->uid, &first_seq);
    if (rc == WKIM_OK)
        rc = wk_channel_get(store, c->slot, &r->key, row);
    if (rc == WKIM_OK && row->disband)
        rc = WKIM_ENOTFOUND;
    if (rc == WKIM_OK && row->has_roles)
        rc = read_roles(is, r, roles);
    im_group_result(c, rc == WKIM_EDENIED || rc == WKIM_ENOTFOUND ? IM_GROUP_NO_ACCESS : rc);
    return c->code == WKIM_OK;
}

static void read_group(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_channel row = { 0 };
    struct im_group_read r;

    if (read_as_member(is, c, &r, &row, &c->out))
        c->out.n -= im_roles_from(wk_buf_slice(&c->out)).invite.n; /* the row's last field */
    else
        wk_buf_clear(&c->out);
    c->number[0] = row.n_subscribers;
}

enum wk_call_result im_group_get_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), read_group, NULL);
}

static void read_joining(struct im_slot *is, struct wk_call *c)
{
    struct wk_row_channel row = { 0 };
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_group_read r;

    if (read_as_member(is, c, &r, &row, &bytes)) {
        const struct im_roles roles = im_roles_from(wk_buf_slice(&bytes));
        struct im_group_joining answer = { .member_count = row.n_subscribers,
                                           .history = read_history(is->im, &row),
                                           .roles = wk_buf_slice(&bytes) };

        if (roles.invite.n && r.uid.n &&
            !im_group_may_add(&row, roles, im_roles_find(roles, r.uid), im_wall_ms(is->im)))
            answer.roles.n -= roles.invite.n;
        im_group_joining_encode(&c->out, &answer);
        c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    wk_buf_fini(&bytes);
}

/* The size of the invitation with which an answer of IM_GROUP_JOINING ends; 0: it has none. */
static size_t read_invite_bytes(const struct wk_call *c)
{
    struct im_group_joining answer;

    (void)im_group_joining_decode(&answer, wk_buf_slice(&c->out));
    return im_roles_from(answer.roles).invite.n;
}

static void read_got_account(struct wk_call *question)
{
    struct held_answer *held = WK_CONTAINER(question, struct held_answer, question);
    struct wk_call *c = held->call;
    const int rc = im_actor_verdict(question);

    wk_free(held);
    if (rc == WKIM_EDENIED) {
        c->out.n -= read_invite_bytes(c);
    } else if (rc != WKIM_OK) {
        c->code = rc;
        wk_buf_clear(&c->out);
    }
    wk_call_finish(c);
}

/* A user with ban or send_ban may not add people either, which only the user's own slot knows. */
static void read_check_account(struct im_slot *is, struct wk_call *c)
{
    struct im_group_read r;

    if (c->code != WKIM_OK || !read_invite_bytes(c) ||
        im_group_read_decode(&r, wk_blob_slice(c->in)) != WKIM_OK || !r.uid.n) {
        wk_call_finish(c);
        return;
    }
    struct held_answer *held = wk_malloc(sizeof(*held));
    if (!held) {
        c->code = WKIM_ENOMEM;
        wk_buf_clear(&c->out);
        wk_call_finish(c);
        return;
    }
    held->call = c;
    im_actor_ask(is->im, wk_slot_shard(is->slot), &held->question, r.uid, read_got_account);
}

enum wk_call_result im_group_joining_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_small(is, c, WK_LIT(""), read_joining, read_check_account);
}

static int read_describe(struct im_slot *is, struct wk_call *c, const struct wk_channel_key *key,
                         const struct wk_row_channel *row, struct im_roles roles)
{
    const bool approval = im_invite_at(roles.invite, 0).approval;
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_profile profile;
    const int rc = im_profile_get(wk_slot_store(is->slot), c->slot, key, &bytes, &profile);

    if (rc == WKIM_OK) {
        const struct im_group_preview preview = {
            .member_count = row->n_subscribers,
            .history = read_history(is->im, row),
            .approval = approval,
            .owner = approval ? im_roles_owner(roles) : WK_LIT(""),
            .name = profile.name,
            .avatar = profile.avatar,
            .extra = profile.extra,
        };
        im_group_preview_encode(&c->out, &preview);
    }
    wk_buf_fini(&bytes);
    return c->out.oom ? WKIM_ENOMEM : rc;
}

/* Whether a valid code is one for this user, as judge_invited decides it for a join. */
static int read_invited(struct wk_store *store, uint32_t slot, const struct im_group_query *r,
                        struct im_invite invite)
{
    struct wk_row_member member;
    int rc = wk_member_get(store, slot, &r->key, WK_LIST_DENY, r->uid, &member);

    if (rc != WKIM_ENOTFOUND)
        return rc == WKIM_OK ? IM_GROUP_NOT_INVITED : rc;
    if (!im_invite_has_removed(invite, r->uid))
        return WKIM_OK;
    rc = wk_member_get(store, slot, &r->key, WK_LIST_SUBSCRIBER, r->uid, &member);
    return rc == WKIM_ENOTFOUND ? IM_GROUP_NOT_INVITED : rc;
}

static void read_preview(struct im_slot *is, struct wk_call *c)
{
    struct wk_store *store = wk_slot_store(is->slot);
    struct wk_row_channel row = { 0 };
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_group_query r;
    int rc = im_group_query_decode(&r, wk_blob_slice(c->in));

    if (rc == WKIM_OK)
        rc = im_roles_read(store, c->slot, &r.key, &bytes);
    if (rc == WKIM_OK)
        rc = wk_channel_get(store, c->slot, &r.key, &row);
    const struct im_roles roles = im_roles_from(wk_buf_slice(&bytes));
    if (rc == WKIM_ENOTFOUND ||
        (rc == WKIM_OK && !im_group_code_admits(&row, roles, r.code, im_wall_ms(is->im))))
        rc = IM_GROUP_NOT_INVITED;
    if (rc == WKIM_OK && r.uid.n)
        rc = read_invited(store, c->slot, &r, im_invite_at(roles.invite, 0));
    im_group_result(c, rc == WKIM_OK ? read_describe(is, c, &r.key, &row, roles) : rc);
    wk_buf_fini(&bytes);
}

enum wk_call_result im_group_preview_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_group_query r;

    if (im_group_query_decode(&r, wk_blob_slice(c->in)) == WKIM_OK &&
        im_group_is_confined(is, r.uid)) {
        im_group_result(c, IM_GROUP_STARTS_CHAT);
        return WK_CALL_DONE;
    }
    return im_read_small(is, c, WK_LIT(""), read_preview, NULL);
}
