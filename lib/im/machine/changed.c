/* What a change of a channel means to several parts, once it is durable. */
#include "im/machine/internal.h"
#include "im/group/group.h"
#include "im/history/history.h"
#include "im/message/message.h"
#include "im/user/user.h"

bool im_channel_set_applied(struct im_slot *is, const struct im_command *cmd)
{
    im_source_forget(is, cmd->in);
    return im_user_gate(is, cmd);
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
