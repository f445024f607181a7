/* Inside im/group only.  An int result is WKIM_OK, an error, or an enum im_group_refusal. */
#ifndef WK_IM_GROUP_INTERNAL_H
#define WK_IM_GROUP_INTERNAL_H
#include "im/channel/channel.h"
#include "im/channel/roles.h"
#include "im/group/group.h"

#define IM_GROUP_MEMBERS_DEFAULT 1000 /* the limit of a group that a user has made */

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

/* judge.c */
int im_group_parse(struct im_group_change *out, wkim_slice in);
/* The channel, with its subscribers and its deny list in memory. */
int im_group_open(struct im_slot *is, const struct wk_channel_key *key, struct im_channel **out);
int im_group_judge(struct im_slot *is, struct im_channel *ch, const struct im_group_change *r);
void im_group_result(struct wk_call *c, int result);

/* notify.c: in apply, after a change that had an effect on r->uids or on the group. */
int im_group_notify(const struct im_roles_edit *e, const struct im_command *cmd,
                    const struct im_group_change *r);
#endif
