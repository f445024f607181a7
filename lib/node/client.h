/* Reads that only the HTTP routes make, above all those of the client API.  They follow the access
 * rule and the call rules of wkim/node.h. */
#ifndef WK_NODE_CLIENT_H
#define WK_NODE_CLIENT_H
#include <stdbool.h>
#include <wkim/message.h>
#include <wkim/node.h>

/* As wkim_channel_list_get for the subscribers, who may come from a data source. */
int wk_members_as(wkim_node *n, wkim_slice uid, wkim_slice channel_id, uint8_t channel_type,
                  wkim_slice after, uint32_t limit, wkim_queue *q, uint64_t tag);
/* As wkim_command_sync, without the commands of channels that uid may not read. */
int wk_commands_as(wkim_node *n, wkim_slice uid, uint32_t limit, wkim_queue *q, uint64_t tag);
/* As wkim_message_get, but it may answer WKIM_ETOOBIG as soon as the payloads have more than
 * payload_max bytes together.  0 sets no such limit. */
int wk_message_get_within(wkim_node *n, const wkim_message_find *find, uint64_t payload_max,
                          wkim_queue *q, uint64_t tag);

/* As wkim_group_get or wkim_group_joining, but the answer may lack the admins and muted members
 * whose uids are not from first to last.  It has at least one if the group has any. */
struct wk_group_part {
    wkim_slice login_uid, channel_id;
    wkim_slice first, last; /* both empty: none is needed */
    bool joining;
};
int wk_group_get_part(wkim_node *n, const struct wk_group_part *part, wkim_queue *q, uint64_t tag);
#endif
