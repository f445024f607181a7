/* What a change of a channel means to several parts, once it is durable. */
#include "im/machine/internal.h"
#include <wkim/channel.h>
#include "im/channel/channel.h"
#include "im/deliver/live.h"
#include "im/flag_requests.h"
#include "im/group/group.h"
#include "im/history/history.h"
#include "im/message/message.h"
#include "im/user/user.h"

bool im_channel_set_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_flags_set q;
    struct im_channel *ch;

    (void)im_flags_set_decode(&q, cmd->in);
    im_source_forget(is, cmd->in);
    im_live_announce(is, &q.key);
    if (q.keep && im_channel_get(is, q.key.type, q.key.id, &ch) == WKIM_OK)
        q.flags |= im_channel_flags(&ch->row) & WKIM_CHANNEL_FLAG_SEND_BAN;
    return im_user_gate(is, cmd, q.key, q.flags);
}

bool im_send_ban_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct im_send_ban q;

    (void)im_send_ban_decode(&q, cmd->in);
    return im_user_gate(is, cmd, q.key, q.on ? WKIM_CHANNEL_FLAG_SEND_BAN : 0);
}

bool im_list_change_applied(struct im_slot *is, const struct im_command *cmd)
{
    im_source_forget(is, cmd->in);
    return im_group_applied(is, cmd);
}

bool im_channel_delete_applied(struct im_slot *is, const struct im_command *cmd)
{
    im_keep_wake(is); /* rows of its messages are to be erased */
    return im_list_change_applied(is, cmd);
}
