/* Groups (channel type 2) with an owner, admins and muted members (docs/features/groups.md).
 * Call rules: node.h.  All of this fails with WKIM_ECONFIG if a data source supplies the members.
 *
 * A call with a login_uid is judged as that user.  Without one it acts as the back-end, which may
 * do everything.  A refusal has a wkim_reply_refusal:
 *   WKIM_EDENIED    "channel_not_accessible" (no member, or no such group), "forbidden" (the role,
 *                   ban or send_ban), "budget_exceeded", "moderation_refused" (a new group),
 *                   "approval_required" (the invitation needs the owner to add the user)
 *   WKIM_ENOTFOUND  "member_not_found"
 *   WKIM_ECONFLICT  "group_full", "limit_reached", "owner_required", "idempotency_conflict" */
#ifndef WKIM_GROUP_H
#define WKIM_GROUP_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_GROUP_UIDS_MAX 500 /* in one call */
#define WKIM_GROUP_URL_BYTES_MAX 2048

enum wkim_role { WKIM_ROLE_MEMBER = 1, WKIM_ROLE_ADMIN = 2, WKIM_ROLE_OWNER = 3 };
enum wkim_group_who { WKIM_GROUP_ALL = 1, WKIM_GROUP_ADMINS = 2 };
/* Which messages a member sees: all, or those since they joined. */
enum wkim_group_history { WKIM_GROUP_HISTORY_ALL = 1, WKIM_GROUP_HISTORY_JOINED = 2 };

/* With the members of wkim_group_request that each reads, beside login_uid and channel_id. */
enum wkim_group_action {
    WKIM_GROUP_CREATE = 1,   /* name, uids, request_id; no channel_id.  login_uid is the owner */
    WKIM_GROUP_ADD = 2,      /* uids */
    WKIM_GROUP_REMOVE = 3,   /* uids, ban */
    WKIM_GROUP_LEAVE = 4,    /* needs login_uid */
    WKIM_GROUP_ROLE = 5,     /* member, role.  A new owner makes the previous one an admin */
    WKIM_GROUP_MUTE = 6,     /* member, mute_until */
    WKIM_GROUP_SETTINGS = 7, /* who_adds, who_sends, max_members, url; 0 keeps the value */
    WKIM_GROUP_DISBAND = 8,
    WKIM_GROUP_UNBAN = 9,     /* uids.  wkim_channel_list_get with WKIM_LIST_DENY lists the bans */
    WKIM_GROUP_STAY_OUT = 10, /* as LEAVE.  With ban, no user can add login_uid again, until it is
                               * repeated without */
    WKIM_GROUP_CLEAR = 11,    /* through_seq.  Deletes a room's history for everybody */
    WKIM_GROUP_INVITE = 12,   /* expires_at, approval.  Answers a new code, and ends the old */
    WKIM_GROUP_END_INVITE = 13, /* ends the code, if there is one */
    WKIM_GROUP_JOIN = 14        /* code; needs login_uid.  Safe to repeat */
};

typedef struct wkim_group_request {
    size_t size;
    wkim_slice login_uid;
    wkim_slice channel_id;
    wkim_slice name;
    wkim_slice request_id; /* optional; a repeat answers with the group of the first call */
    const wkim_slice *uids;
    size_t n_uids;
    wkim_slice member;
    int64_t mute_until;   /* Unix time in seconds; 0 unmutes, -1 is for always */
    int32_t action;       /* enum wkim_group_action */
    int32_t role;         /* enum wkim_role */
    int32_t who_adds;     /* enum wkim_group_who */
    int32_t who_sends;    /* likewise */
    uint32_t max_members; /* the back-end only */
    int32_t ban;          /* not 0: also puts them on the deny list */
    /* 0 means 2.  9 names an open room (room.h), which has no owner and counts every user as a
     * member.  It takes ROLE, MUTE, REMOVE with ban, UNBAN, CLEAR, and SETTINGS with who_sends and
     * slow_mode.  All but the bans work with a data source. */
    uint8_t channel_type;
    uint8_t reserved[7];
    uint64_t through_seq; /* the last message to delete, at least 1 */
    int64_t slow_mode;    /* SETTINGS of a room: seconds, up to 3600.  -1 ends it, 0 keeps it */
    wkim_slice code;      /* of an invitation.  A wrong one gets "channel_not_accessible" */
    int64_t expires_at;   /* Unix time in seconds at which the code ends; 0: never */
    int32_t approval;     /* not 0: the code shows the group and its owner, but admits nobody */
    int32_t history;      /* SETTINGS, by the owner: enum wkim_group_history; 0 keeps it */
    /* SETTINGS of a group, by the back-end only: a link to what the group is about.  Its scheme is
     * http, https, mailto or tel.  An empty one keeps the stored link. */
    wkim_slice url;
    int32_t remove_url; /* not 0: the group has no link afterwards */
    int32_t reserved2;
} wkim_group_request;

typedef struct wkim_group_result {
    size_t size;
    wkim_slice channel_id;
    const wkim_slice *skipped; /* not added: they are banned, or login_uid may not write to them */
    size_t n_skipped;
    wkim_slice code; /* after WKIM_GROUP_INVITE */
} wkim_group_result;

typedef struct wkim_group_member {
    size_t size;
    wkim_slice uid;
    int64_t mute_until; /* 0: not muted now */
    int32_t role;
    uint32_t reserved;
} wkim_group_member;

typedef struct wkim_group {
    size_t size;
    wkim_slice owner; /* empty: the group belongs to the back-end */
    uint64_t member_count;
    int64_t mute_until; /* of login_uid */
    int32_t role;       /* of login_uid; 0 without one */
    int32_t who_adds;
    int32_t who_sends;
    uint32_t max_members; /* 0: no limit */
    int32_t history;      /* enum wkim_group_history; 0 from wkim_group_get */
    /* The invitation, from wkim_group_joining.  Without one, code is empty. */
    int32_t approval;
    int64_t expires_at;
    wkim_slice code;
    /* The group's profile, from wkim_group_preview only. */
    wkim_slice name;
    wkim_slice avatar;
    wkim_slice extra;
    wkim_slice url; /* empty if the group has none, and from wkim_group_preview */
} wkim_group;

/* Answers wkim_group_result.  A change happens as a whole or not at all. */
WKIM_API int wkim_group_change(wkim_node *n, const wkim_group_request *request, wkim_queue *q,
                               uint64_t tag);
/* Answers wkim_group, and a wkim_group_member for the owner, each admin and each muted member.
 * wkim_channel_list_get lists all members. */
WKIM_API int wkim_group_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                            wkim_queue *q, uint64_t tag);
/* As wkim_group_get.  The wkim_group also has history, and the invitation if login_uid may add
 * people. */
WKIM_API int wkim_group_joining(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                wkim_queue *q, uint64_t tag);
/* Shows a group to a user who has its invitation.  Answers a wkim_group with only member_count,
 * history, approval and the profile, and with approval the owner.  A wrong or ended code, an
 * unknown group and a banned user all get "channel_not_accessible". */
WKIM_API int wkim_group_preview(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                wkim_slice code, wkim_queue *q, uint64_t tag);
/* For admins of a group (channel_type 2) or an open room (9).  Answers wkim_page and a
 * wkim_group_member for each muted user, in the order of their uids.  cursor is empty or that of
 * the previous page.  limit is at most WKIM_GROUP_UIDS_MAX, which 0 stands for. */
WKIM_API int wkim_group_mutes(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, wkim_slice cursor, uint32_t limit,
                              wkim_queue *q, uint64_t tag);

/* Owned by the reply; NULL if it has no such part. */
WKIM_API const wkim_group_result *wkim_reply_group_result(const wkim_reply *r);
WKIM_API const wkim_group *wkim_reply_group(const wkim_reply *r);
WKIM_API const wkim_group_member *wkim_reply_group_member(const wkim_reply *r, size_t i);

#ifdef __cplusplus
}
#endif
#endif
