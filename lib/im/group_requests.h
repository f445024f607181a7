/* The requests, answers and rows of groups with roles; ops.def says which operation takes which. */
#ifndef WK_IM_GROUP_REQUESTS_H
#define WK_IM_GROUP_REQUESTS_H
#include <wkim/group.h>
#include "im/flag_requests.h"

/* clang-format off */
/* actor: empty for the back-end.  uids and admitted are (str uid)*; ROLE, MUTE and LEAVE have one
 * uid.  request and content are digests of a CREATE, and profile is the im_profile_change with its
 * name.  The leader sets the fields from now_ms to admitted, and from level 5 the im_group_rules of
 * any other action.  slow_mode comes from im_setting_to_log.  A CLEAR
 * enters the log as IM_TRIM.
 * strangers_plus_1, for a CREATE from level 6 and never in the log: the entry node has found the
 * actor unbanned and has set `admitted`, without the actor.  It is one more than the number of
 * those who have not written to the actor.
 * From level 6, JOIN has the actor in uids and the code that they gave, and INVITE has the
 * im_invite to store.  history is an enum wkim_group_history, or 0 to keep it.
 * From level 9, SETTINGS with sets_url replaces the link by url, which may be empty. */
#define IM_GROUP_CHANGE_FIELDS(X) \
    X(key, key) X(str, actor) X(u8, action) X(str, uids) X(u8, role, history) \
    X(u64, mute_until, slow_mode, through_seq) X(tag1, sets_url) X(tag2_str, url) \
    X(flag, ban) X(u8, who_adds) X(u8, who_sends) X(u32, max_members) \
    X(str, request, code, invite) X(u64, content) X(tagged, strangers_plus_1) \
    X(u64, now_ms) X(flag, quiet) X(flag, webhook) X(str, admitted) X(bytes, profile, rules)
IM_REQUEST(im_group_change, IM_GROUP_CHANGE_FIELDS)
#define IM_GROUP_DIGEST_BYTES 16
#define IM_GROUP_MEMBERS_DEFAULT 1000 /* the limit of a group that a user has made */
/* current: always set, so it is false for a command of level 4.  accounts: see channel/roles.h.
 * buckets: from level 6, a room's mute is stored as channel/mutes.h describes.
 * applications: from level 7, a JOIN that needs approval ends the actor's staying out.
 * entry_rows: from level 7, entries may get rows of their own (channel/entries.h).
 * uninvites: from level 10, a REMOVE ends the invitation for the members whom it takes out.
 * A tagged field has no bytes while it is 0, so it may be set only if those before it are. */
#define IM_GROUP_RULES_FIELDS(X) \
    X(flag, current) X(tag1, uninvites) X(flag, admins_mute) X(str, accounts) \
    X(tagged, buckets) X(tagged, entry_rows) X(tagged, applications)
IM_REQUEST(im_group_rules, IM_GROUP_RULES_FIELDS)

/* A change answers with str id and (str uid)* of those who were not added.  From level 7, an empty
 * str and one of these for each of them follow.  PRIVATE covers what the actor may not know. */
enum im_skipped { IM_SKIPPED_PRIVATE, IM_SKIPPED_BANNED, IM_SKIPPED_STAYS_OUT, IM_SKIPPED_CAUSES };

/* mute_until: what IM_GROUP_FORGET leaves of an entry in a live channel. */
#define IM_GROUP_USER_FIELDS(X) X(key, key) X(str, uid) X(tagged, mute_until)
IM_REQUEST(im_group_user, IM_GROUP_USER_FIELDS)

/* IM_GROUP_GET and IM_GROUP_JOINING.  range: nothing for all entries, or from level 7 an
 * im_uid_range.  The answer then has at least the entries in it, those of the owner and of uid, and
 * one role or mute if the group has any.  They are in no order. */
#define IM_GROUP_READ_FIELDS(X) X(key, key) X(str, uid) X(bytes, range)
IM_REQUEST(im_group_read, IM_GROUP_READ_FIELDS)
#define IM_UID_RANGE_FIELDS(X) X(str, first) X(str, last)
IM_REQUEST(im_uid_range, IM_UID_RANGE_FIELDS)

/* uid: who asks, or empty for the back-end.  IM_GROUP_MUTES reads after and limit, and
 * IM_LIVE_SENDERS reads uids, which is (str uid)*.  IM_GROUP_PREVIEW reads code. */
#define IM_GROUP_QUERY_FIELDS(X) \
    X(key, key) X(str, uid) X(str, after) X(u32, limit) X(bytes, uids, code)
IM_REQUEST(im_group_query, IM_GROUP_QUERY_FIELDS)
#define IM_ROOM_STATE_FIELDS(X) \
    X(u32, slow_mode) X(flag, admins_send) X(u8, role) X(varint, mute_until) \
    X(str, name) X(str, avatar) X(str, extra)
IM_REQUEST(im_room_state, IM_ROOM_STATE_FIELDS)
/* history: enum wkim_group_history.  owner: empty without approval. */
#define IM_GROUP_PREVIEW_FIELDS(X) \
    X(varint, member_count) X(u8, history) X(flag, approval) X(str, owner) \
    X(str, name) X(str, avatar) X(str, extra)
IM_REQUEST(im_group_preview, IM_GROUP_PREVIEW_FIELDS)
/* roles: an im_roles, or nothing for the defaults.  It is last, and ends with `invite`. */
#define IM_GROUP_JOINING_FIELDS(X) X(varint, member_count) X(u8, history) X(bytes, roles)
IM_REQUEST(im_group_joining, IM_GROUP_JOINING_FIELDS)

/* A row of IM_TABLE_GROUP.  owned: it has had an owner, so it has one whenever it has members.
 * part: 0, or for a room from level 6 IM_ROLES_SPLIT or a bucket's number (channel/mutes.h).
 * From level 7 also IM_ROLES_LISTED, or IM_ROLES_ENTRY in the row of one entry (channel/entries.h).
 * invite: nothing, or for an owned group from level 6 an im_invite.
 * url: the link of a group, from level 9. */
#define IM_ROLES_SPLIT 1
#define IM_ROLES_FIRST_BUCKET 2
#define IM_ROLES_BUCKETS 256
#define IM_ROLES_LISTED (IM_ROLES_FIRST_BUCKET + IM_ROLES_BUCKETS)
#define IM_ROLES_ENTRY (IM_ROLES_LISTED + 1)
#define IM_ROLES_FIELDS(X) \
    X(flag, owned) X(tag1_str, url) X(flag, all_add) X(flag, admins_send) X(u32, max_members) \
    X(str, entries) X(tagged, part) X(bytes, invite)
IM_REQUEST(im_roles, IM_ROLES_FIELDS)
/* code: 16 random bytes as hexadecimal digits.  expires_s: Unix time, or 0 for never.  The flag
 * comes first, so that the first byte is never the tag of `part`.
 * removed: from level 10, a u64 digest of each user who was removed from the group while it had
 * this invitation.  The list ends with the invitation. */
#define IM_INVITE_CODE_BYTES 32
#define IM_INVITE_REMOVED_MAX 10000 /* The next removal ends the invitation for everybody. */
#define IM_INVITE_FIELDS(X) \
    X(flag, approval) X(tag1_str, removed) X(varint, expires_s) X(str, code)
IM_REQUEST(im_invite, IM_INVITE_FIELDS)
/* An entry, for each user with a higher role or a mute, or who stays out.  absent: 0 for a member,
 * else 1, or from level 5 IM_STAYS_OUT: users cannot add them. */
#define IM_STAYS_OUT 2
#define IM_ENTRY_FIELDS(X) X(uid, uid) X(u8, role) X(u8, absent) X(varint, mute_until)
IM_REQUEST(im_entry, IM_ENTRY_FIELDS)
/* clang-format on */

/* In number[1] of a failed call; the numbers travel between nodes. */
enum im_group_refusal {
    IM_GROUP_ACCEPTED,
    IM_GROUP_NO_ACCESS,
    IM_GROUP_ROLE_TOO_LOW,
    IM_GROUP_UNOWNED,
    IM_GROUP_SILENCED,
    IM_GROUP_NOT_OFFERED,
    IM_GROUP_NO_MEMBER,
    IM_GROUP_FULL,
    IM_GROUP_MANY_ENTRIES,
    IM_GROUP_MANY_BANS,
    IM_GROUP_OWNER_REQUIRED,
    IM_GROUP_OTHER_REQUEST,
    IM_GROUP_OVER_BUDGET, /* number[0]: as charge.h says */
    IM_GROUP_NOT_OPEN,
    IM_GROUP_NOT_INVITED,
    IM_GROUP_NEEDS_APPROVAL,
    IM_GROUP_NEEDS_OWNER,
    IM_GROUP_STARTS_CHAT,
    IM_GROUP_REFUSALS
};

static inline bool im_group_type_fits(const struct im_group_change *r)
{
    if (r->key.type != WKIM_CHANNEL_LIVE)
        return r->key.type == WKIM_CHANNEL_GROUP && r->action != WKIM_GROUP_CLEAR;
    switch (r->action) {
    case WKIM_GROUP_MUTE:
    case WKIM_GROUP_UNBAN: return r->uids.n;
    case WKIM_GROUP_ROLE: return r->uids.n && r->role != WKIM_ROLE_OWNER;
    case WKIM_GROUP_REMOVE: return r->uids.n && r->ban;
    case WKIM_GROUP_SETTINGS:
        return !r->who_adds && !r->max_members && !r->history && !r->sets_url &&
               r->slow_mode <= im_setting_to_log(IM_SLOW_MODE_MAX_S);
    default: return r->action == WKIM_GROUP_CLEAR;
    }
}

/* The invitation in these bytes.  Its code is empty if there is none, or if it has expired. */
static inline struct im_invite im_invite_at(wkim_slice bytes, uint64_t now_ms)
{
    struct im_invite invite;
    const bool valid = im_invite_decode(&invite, bytes) == WKIM_OK &&
                       invite.code.n == IM_INVITE_CODE_BYTES &&
                       (!invite.expires_s || invite.expires_s > now_ms / 1000);

    return valid ? invite : (struct im_invite){ .approval = false };
}

/* role: a valid enum wkim_role. */
static inline const char *im_role_name(int role)
{
    return role == WKIM_ROLE_OWNER ? "owner" : role == WKIM_ROLE_ADMIN ? "admin" : "member";
}
#endif
