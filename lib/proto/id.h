/* Ids of users and channels; wkim/id.h explains their forms.  Only this file and id.c know
 * separators and suffixes: a stored id is split into its parts once, where its command is read. */
#ifndef WK_PROTO_ID_H
#define WK_PROTO_ID_H
#include <wkim/id.h>
#include "base/buf.h"
#include "base/limits.h"

/* Whether back-ends and other clients can write the name back and mean the same.  It must be UTF-8
 * (JSON shows other bytes as another name, whose kick or ban hits nobody) and hold no NUL (with C
 * strings "ann\0" is ann) and nothing like ":2:99|" (that ends a position in last_msg_seqs).
 * Asked of the names that clients give, not in apply: logs and imported data may hold others. */
bool wk_name_is_unambiguous(wkim_slice name);

/* Whether the id is short enough for every key that is made from it (with a second uid, the suffix
 * or a number).  Checked both before a command enters the log and when it is applied, so that a
 * command in the log can always be stored. */
bool wk_uid_fits(wkim_slice uid); /* also false when it is empty */
bool wk_channel_id_fits(const wkim_channel_id *id);

/* Appends the stored id of the channel that `uid` calls `name`.  `name` may also be a stored id
 * already, with the two uids in either order.  With an empty uid, a person channel gets the id
 * under which its lists and flags are stored: the name alone.  `command`: the id of the channel's
 * commands. */
void wk_channel_id_put(struct wk_buf *out, uint8_t type, wkim_slice name, wkim_slice uid,
                       bool command);
/* Appends the stored id of the channel's commands.  `id` may be that id already. */
void wk_channel_id_put_command(struct wk_buf *out, const wkim_channel_id *id);
/* Whether it names an agent channel as "user@agent". */
bool wk_names_agent_pair(uint8_t type, wkim_slice name);

#define WK_CMD_SUFFIX "____cmd"
static inline bool wk_id_is_command(wkim_slice stored)
{
    return wk_slice_ends_with(stored, WK_LIT(WK_CMD_SUFFIX));
}
#endif
