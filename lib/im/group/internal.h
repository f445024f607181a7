/* Inside im/group only.  An int result is WKIM_OK, an error, or an enum im_group_refusal. */
#ifndef WK_IM_GROUP_INTERNAL_H
#define WK_IM_GROUP_INTERNAL_H
#include "im/channel/channel.h"
#include "im/channel/roles.h"
#include "im/group/group.h"

static inline bool im_uid_next(wkim_slice *uid, struct wk_cursor *uids)
{
    *uid = wk_cursor_str(uids);
    return !uids->bad;
}
static inline wkim_slice im_group_subject(const struct im_group_change *r)
{
    struct wk_cursor uids = wk_cursor(r->uids);

    return wk_cursor_str(&uids);
}
static inline bool im_group_may_join(const struct im_channel *ch, wkim_slice uid)
{
    return !im_members_has(ch->lists[WK_LIST_SUBSCRIBER], uid) &&
           !im_members_has(ch->lists[WK_LIST_DENY], uid);
}
static inline bool im_group_stays_out(const struct im_channel *ch, wkim_slice uid)
{
    return im_entry_of(ch, uid).absent == IM_STAYS_OUT;
}
static inline bool im_group_leaves(const struct im_group_change *r)
{
    return r->action == WKIM_GROUP_LEAVE || r->action == WKIM_GROUP_STAY_OUT;
}
static inline bool im_group_sets_invite(const struct im_group_change *r)
{
    return r->action == WKIM_GROUP_INVITE || r->action == WKIM_GROUP_END_INVITE;
}
/* Whether clients.startChats keeps this actor from bringing people together.  @shard */
static inline bool im_group_is_confined(struct im_slot *is, wkim_slice actor)
{
    return is->im->opt.clients.given_chats && actor.n &&
           !im_is_system(is->im, wk_slot_shard(is->slot)->index, actor);
}
/* A leader that has not yet heard of level 6 may follow one that had. */
static inline bool im_group_mutes_in_bucket(const struct im_channel *ch,
                                            const struct im_group_change *r,
                                            struct im_group_rules rules)
{
    return r->action == WKIM_GROUP_MUTE && ch->type == WKIM_CHANNEL_LIVE &&
           (rules.buckets || im_roles_of(ch).part);
}

/* Whether a user who stays out has applied to come back.  The join is refused until somebody
 * approves it by adding them, so that must be possible again. */
static inline bool im_group_returns(const struct im_channel *ch, const struct im_group_change *r,
                                    struct im_group_rules rules, int verdict)
{
    return verdict == IM_GROUP_NEEDS_APPROVAL && rules.applications &&
           im_group_stays_out(ch, r->actor);
}

/* heir.c */
/* Whether a change that takes these users out may need a new owner.  ch is open. */
bool im_heirs_needed(const struct im_channel *ch, wkim_slice leaving);
/* done() borrows the accounts (channel/roles.h), and may run before this returns. */
typedef void im_heirs_fn(void *user, int code, wkim_slice accounts);
void im_heirs_ask(struct im_slot *is, const struct im_channel *ch, wkim_slice joining,
                  im_heirs_fn *done, void *user);

/* judge.c */
/* Whether the code opens this group now, for a user who is not on its deny list.  Any thread. */
bool im_group_code_admits(const struct wk_row_channel *row, struct im_roles roles, wkim_slice code,
                          uint64_t now_ms);
bool im_group_may_add(const struct wk_row_channel *row, struct im_roles roles,
                      struct im_entry member, uint64_t now_ms);
int im_group_highest_role(const struct im_channel *ch, wkim_slice uids);
int im_group_parse(struct im_group_change *out, wkim_slice in);
/* The channel, with its subscribers and its deny list in memory. */
int im_group_open(struct im_slot *is, const struct wk_channel_key *key, struct im_channel **out);
int im_group_judge(struct im_slot *is, struct im_channel *ch, const struct im_group_change *r,
                   struct im_group_rules rules);
void im_group_result(struct wk_call *c, int result);

/* In number[0], from apply to applied. */
enum { IM_GROUP_HINT = 1, IM_GROUP_WEBHOOK = 2, IM_GROUP_NEW_OWNER = 4 };
/* notify.c: in apply, after a change that had an effect on r->uids or on the group. */
int im_group_notify(const struct im_roles_edit *e, const struct im_command *cmd,
                    const struct im_group_change *r, bool new_owner);
#endif
