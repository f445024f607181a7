/* Who may change what.  Apply uses it, so it depends on neither the clock nor the configuration. */
#include "im/group/internal.h"
#include "im/message/check.h"

#define BANS_MAX 10000 /* that users can put on a deny list */
#define BAN_BYTES_MAX (512u << 10)

static bool judge_uids_valid(wkim_slice uids)
{
    struct wk_cursor c = wk_cursor(uids);
    wkim_slice uid;

    for (unsigned n = 0; wk_cursor_left(&c); n++) {
        if (n > WKIM_GROUP_UIDS_MAX || !im_uid_next(&uid, &c) || !wk_uid_fits(uid) ||
            wk_slice_blank(uid))
            return false;
    }
    return true;
}

static bool judge_names_only(wkim_slice uids, wkim_slice uid)
{
    struct wk_cursor c = wk_cursor(uids);
    wkim_slice first;

    return im_uid_next(&first, &c) && wk_slice_eq(first, uid) && !wk_cursor_left(&c);
}

/* The fields that only this action reads. */
static bool judge_fields_valid(const struct im_group_change *r)
{
    switch (r->action) {
    case WKIM_GROUP_CREATE: return r->request.n == IM_GROUP_DIGEST_BYTES;
    case WKIM_GROUP_ROLE: return r->role >= WKIM_ROLE_MEMBER && r->role <= WKIM_ROLE_OWNER;
    case WKIM_GROUP_SETTINGS: return r->history <= WKIM_GROUP_HISTORY_JOINED;
    case WKIM_GROUP_INVITE: return im_invite_valid(r->invite);
    case WKIM_GROUP_JOIN: return judge_names_only(r->uids, r->actor);
    default: return true;
    }
}

int im_group_parse(struct im_group_change *out, wkim_slice in)
{
    const struct im_group_change *r = out;

    if (im_group_change_decode(out, in) != WKIM_OK || !im_group_type_fits(r) ||
        r->action < WKIM_GROUP_CREATE || r->action > WKIM_GROUP_JOIN ||
        r->actor.n > WK_UID_BYTES_MAX || !judge_uids_valid(r->uids) ||
        !judge_uids_valid(r->admitted))
        return WKIM_EPROTO;
    return judge_fields_valid(r) ? WKIM_OK : WKIM_EPROTO;
}

int im_group_open(struct im_slot *is, const struct wk_channel_key *key, struct im_channel **out)
{
    struct im_members *list;
    int rc = im_channel_get(is, key->type, key->id, out);

    if (rc == WKIM_OK)
        rc = im_channel_list(is, *out, WK_LIST_SUBSCRIBER, &list);
    return rc == WKIM_OK ? im_channel_list(is, *out, WK_LIST_DENY, &list) : rc;
}

void im_group_result(struct wk_call *c, int result)
{
    c->code = result > 0 ? WKIM_EDENIED : result;
    c->number[1] = result > 0 ? (uint64_t)result : 0;
}

int im_group_highest_role(const struct im_channel *ch, wkim_slice uids)
{
    int highest = WKIM_ROLE_MEMBER;
    wkim_slice uid;

    for (struct wk_cursor c = wk_cursor(uids); im_uid_next(&uid, &c);) {
        const int role = im_entry_of(ch, uid).role;

        highest = role > highest ? role : highest;
    }
    return highest;
}

bool im_group_code_admits(const struct wk_row_channel *row, struct im_roles roles, wkim_slice code,
                          uint64_t now_ms)
{
    const struct im_invite invite = im_invite_at(roles.invite, now_ms);

    return wk_slice_eq_ct(invite.code, code) && code.n && !row->disband && !row->ban;
}

/* The lowest role that may make the change.  Above the owner: only the back-end.
 * highest: the highest role among the users whom it names. */
static int judge_role_needed(struct im_roles roles, const struct im_group_change *r, int highest)
{
    switch (r->action) {
    case WKIM_GROUP_ADD: return roles.all_add ? WKIM_ROLE_MEMBER : WKIM_ROLE_ADMIN;
    case WKIM_GROUP_SETTINGS:
        if (r->max_members || r->sets_url)
            return WKIM_ROLE_OWNER + 1;
        return r->history ? WKIM_ROLE_OWNER : WKIM_ROLE_ADMIN;
    case WKIM_GROUP_INVITE:
    case WKIM_GROUP_END_INVITE:
    case WKIM_GROUP_CLEAR: return WKIM_ROLE_ADMIN;
    case WKIM_GROUP_UNBAN: /* in a room a banned admin keeps the role, and would have it again */
        return r->key.type == WKIM_CHANNEL_LIVE ? highest + 1 : WKIM_ROLE_ADMIN;
    case WKIM_GROUP_REMOVE:
    case WKIM_GROUP_MUTE: return highest + 1;
    default: return WKIM_ROLE_OWNER;
    }
}

/* Whether a user who may read the group, and is not leaving it, has the role for the change. */
static int judge_power(const struct wk_row_channel *row, struct im_entry actor,
                       const struct im_group_change *r, int role_needed)
{
    const bool needs_voice = r->action == WKIM_GROUP_ADD || im_group_sets_invite(r);

    if (row->ban || (needs_voice && im_is_muted(actor, r->now_ms)))
        return IM_GROUP_SILENCED;
    return actor.role >= role_needed ? WKIM_OK : (int)IM_GROUP_ROLE_TOO_LOW;
}

bool im_group_may_add(const struct wk_row_channel *row, struct im_roles roles,
                      struct im_entry member, uint64_t now_ms)
{
    const struct im_group_change r = { .action = WKIM_GROUP_ADD, .now_ms = now_ms };

    return judge_power(row, member, &r, judge_role_needed(roles, &r, 0)) == WKIM_OK;
}

static int judge_actor(struct im_slot *is, struct im_channel *ch, const struct im_group_change *r,
                       bool admins_mute)
{
    const struct im_roles roles = im_roles_of(ch);

    if (r->action == WKIM_GROUP_STAY_OUT && roles.owned) /* the leader refuses outsiders */
        return WKIM_OK;
    if (im_may_here(is, ch, r->actor, WKIM_ACTION_READ) != IM_PERMITTED)
        return IM_GROUP_NO_ACCESS;
    if (!roles.owned && !ch->row.open && !(admins_mute && r->action == WKIM_GROUP_MUTE))
        return IM_GROUP_UNOWNED;
    if (im_group_leaves(r))
        return WKIM_OK;
    return judge_power(&ch->row, im_entry_of(ch, r->actor), r,
                       judge_role_needed(roles, r, im_group_highest_role(ch, r->uids)));
}

static int judge_joins(const struct im_channel *ch, wkim_slice uids)
{
    const uint32_t max = im_roles_of(ch).max_members;
    uint64_t n = 0;
    wkim_slice uid;

    for (struct wk_cursor c = wk_cursor(uids); im_uid_next(&uid, &c);)
        n += im_group_may_join(ch, uid);
    return n && max && ch->row.n_subscribers + n > max ? (int)IM_GROUP_FULL : WKIM_OK;
}

/* The code comes first, so that every refusal without it is the same. */
static int judge_invited(const struct im_channel *ch, const struct im_group_change *r)
{
    const struct im_roles roles = im_roles_of(ch);

    if (!im_group_code_admits(&ch->row, roles, r->code, r->now_ms) ||
        im_members_has(ch->lists[WK_LIST_DENY], r->actor))
        return IM_GROUP_NOT_INVITED;
    if (!im_group_may_join(ch, r->actor)) /* a member already */
        return WKIM_OK;
    const struct im_invite invite = im_invite_at(roles.invite, r->now_ms);
    if (im_invite_has_removed(invite, r->actor))
        return IM_GROUP_NOT_INVITED;
    return invite.approval ? (int)IM_GROUP_NEEDS_APPROVAL : judge_joins(ch, r->uids);
}

static int judge_entry(const struct im_channel *ch, const struct im_group_change *r)
{
    const struct im_roles roles = im_roles_of(ch);
    const wkim_slice uid = im_group_subject(r);
    const bool mutes = r->action == WKIM_GROUP_MUTE;
    size_t bytes = uid.n + IM_ENTRY_BYTES;
    struct im_entry s;

    if (!(ch->row.open || im_members_has(ch->lists[WK_LIST_SUBSCRIBER], uid)) ||
        (!mutes && r->role == WKIM_ROLE_OWNER && im_members_has(ch->lists[WK_LIST_DENY], uid)))
        return IM_GROUP_NO_MEMBER;
    if (!mutes && r->role != WKIM_ROLE_OWNER && wk_slice_eq(uid, im_owner_of(ch)))
        return IM_GROUP_OWNER_REQUIRED;
    if (mutes ? !r->mute_until : r->role == WKIM_ROLE_MEMBER)
        return WKIM_OK;
    if (ch->entries && bytes + ch->entries->members_bytes <= IM_ROLES_BYTES_MAX)
        return WKIM_OK;
    for (struct wk_cursor c = wk_cursor(roles.entries); im_entry_next(&s, &c);) {
        if (wk_slice_eq(s.uid, uid))
            return WKIM_OK;
        if (!s.absent && (s.role > WKIM_ROLE_MEMBER || im_is_muted(s, r->now_ms)))
            bytes += s.uid.n + IM_ENTRY_BYTES;
    }
    return bytes > IM_ROLES_BYTES_MAX ? (int)IM_GROUP_MANY_ENTRIES : WKIM_OK;
}

/* These entries have room of their own, so that admins cannot crowd them out. */
static int judge_staying_out(const struct im_channel *ch, wkim_slice uid)
{
    size_t bytes = uid.n + IM_ENTRY_BYTES;
    struct im_entry s;

    if (ch->entries && bytes + ch->entries->staying_out_bytes <= IM_ROLES_BYTES_MAX / 2)
        return WKIM_OK;
    for (struct wk_cursor c = wk_cursor(im_roles_of(ch).entries); im_entry_next(&s, &c);) {
        if (s.absent == IM_STAYS_OUT && !wk_slice_eq(s.uid, uid))
            bytes += s.uid.n + IM_ENTRY_BYTES;
    }
    return bytes > IM_ROLES_BYTES_MAX / 2 ? (int)IM_GROUP_MANY_ENTRIES : WKIM_OK;
}

int im_group_judge(struct im_slot *is, struct im_channel *ch, const struct im_group_change *r,
                   struct im_group_rules rules)
{
    if (r->action == WKIM_GROUP_JOIN)
        return judge_invited(ch, r);
    if (im_key_id(&r->key).command)
        return IM_GROUP_NO_ACCESS;
    if (r->action == WKIM_GROUP_CREATE)
        return ch->row_stored || ch->last_seq ? (int)IM_GROUP_NO_ACCESS : WKIM_OK;
    if (!im_roles_apply(ch->type, &ch->row))
        return IM_GROUP_NOT_OPEN;
    if (ch->row.disband || !(ch->row.exists || ch->row.n_subscribers))
        return IM_GROUP_NO_ACCESS;
    const int rc = r->actor.n ? judge_actor(is, ch, r, rules.admins_mute) : WKIM_OK;
    if (rc != WKIM_OK)
        return rc;
    if (im_group_mutes_in_bucket(ch, r, rules)) /* apply finds out whether it has room */
        return WKIM_OK;
    if (r->action == WKIM_GROUP_ROLE || r->action == WKIM_GROUP_MUTE)
        return judge_entry(ch, r);
    if (r->action == WKIM_GROUP_INVITE)
        return im_owner_of(ch).n ? WKIM_OK : (int)IM_GROUP_NEEDS_OWNER;
    if (r->action == WKIM_GROUP_STAY_OUT)
        return r->ban ? judge_staying_out(ch, r->actor) : WKIM_OK;
    if (r->ban && r->actor.n &&
        (rules.current
             ? !im_members_have_room(ch->lists[WK_LIST_DENY], r->uids, BANS_MAX, BAN_BYTES_MAX)
             : ch->row.n_deny >= BANS_MAX))
        return IM_GROUP_MANY_BANS;
    return judge_joins(ch, r->admitted);
}
