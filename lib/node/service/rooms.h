/* What the HTTP API needs of rooms and groups, beside wkim/room.h and wkim/group.h. */
#ifndef WK_NODE_SERVICE_ROOMS_H
#define WK_NODE_SERVICE_ROOMS_H
#include <stdbool.h>
#include <wkim/group.h>
#include <wkim/node.h>

/* WKIM_OK, or WKIM_ECONFIG with its text if a data source supplies the deny lists. */
int wk_bans_are_stored(const wkim_node *n);
/* WKIM_EDENIED unless the room is open and login_uid may read it.  Otherwise it answers with a
 * wkim_reply_name for each of `uids`, which is (str uid)*, who has written there. */
int wk_room_senders(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, wkim_slice uids,
                    wkim_queue *q, uint64_t tag);
/* Why skipped[i] of a local reply was not added, or NULL. */
const char *wk_group_why_skipped(const wkim_group_result *result, size_t i);
#endif
