/* The requests about agent groups (group/agents.c), from feature level 10. */
#ifndef WK_IM_AGENT_REQUESTS_H
#define WK_IM_AGENT_REQUESTS_H
#include "im/request.h"

#define IM_AGENT_GROUP_MEMBERS_MAX 1024
#define IM_TURNS_DEFAULT 16 /* This is the default of both limits of a policy. */
#define IM_TURNS_MAX 64

enum im_agent_change_kind {
    IM_AGENTS_ADD,
    IM_AGENTS_SET,   /* Members whom the request does not name are removed. */
    IM_AGENTS_UPDATE /* The group must exist, and all whom the request names must be members. */
};

/* clang-format off */
/* A limit of 0 stays as it is.  With `quiet`, new members get no conversations.  `members` is
 * (im_agent_member)*, and names nobody twice. */
#define IM_AGENT_CHANGE_FIELDS(X) \
    X(key, key) X(u8, kind) X(flag, quiet) X(u8, max_agent_turns) X(u8, max_hop_depth) \
    X(u64, now_ms) X(bytes, members)
IM_REQUEST(im_agent_change, IM_AGENT_CHANGE_FIELDS)
/* Both fields have bits of enum wk_member_attribute.  `given` says which of them to set. */
#define IM_AGENT_MEMBER_FIELDS(X) X(uid, uid) X(u8, attributes) X(u8, given)
IM_REQUEST(im_agent_member, IM_AGENT_MEMBER_FIELDS)

#define IM_AGENT_PAGE_FIELDS(X) X(key, key) X(str, after) X(u32, limit)
IM_REQUEST(im_agent_page, IM_AGENT_PAGE_FIELDS)

/* These end an imported row of a channel that is an agent group, and of a member of one. */
#define IM_AGENT_POLICY_FIELDS(X) X(u8, max_agent_turns) X(u8, max_hop_depth) X(varint, changes)
IM_REQUEST(im_agent_policy, IM_AGENT_POLICY_FIELDS)
#define IM_AGENT_ATTRIBUTES_FIELDS(X) X(u8, attributes) X(varint, changes)
IM_REQUEST(im_agent_attributes, IM_AGENT_ATTRIBUTES_FIELDS)
/* clang-format on */

/* A limit as it applies.  A row has 0 until it is set. */
static inline unsigned im_turns_limit(uint8_t stored)
{
    return stored ? stored : IM_TURNS_DEFAULT;
}

/* Appends what an imported row of a channel has behind its times, if it is an agent group. */
static inline void im_agent_policy_import(struct wk_buf *row, bool send_ban_direct,
                                          uint64_t send_bans_lifted, struct im_agent_policy policy)
{
    wk_buf_u8(row, send_ban_direct);
    wk_buf_u64(row, send_bans_lifted);
    wk_buf_u8(row, false); /* These two are a room's `open` and `slow_mode`. */
    wk_buf_u32(row, 0);
    im_agent_policy_encode(row, &policy);
}
#endif
