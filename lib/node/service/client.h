/* Reads that only the HTTP routes make, above all those of the client API.  They follow the access
 * rule and the call rules of wkim/node.h. */
#ifndef WK_NODE_SERVICE_CLIENT_H
#define WK_NODE_SERVICE_CLIENT_H
#include <stdbool.h>
#include <wkim/conversation.h>
#include <wkim/message.h>
#include <wkim/node.h>

/* As wkim_channel_list_get for the subscribers, who may come from a data source. */
int wk_members_as(wkim_node *n, wkim_slice uid, wkim_slice channel_id, uint8_t channel_type,
                  wkim_slice after, uint32_t limit, wkim_queue *q, uint64_t tag);
/* Public calls that have no `enforce`, for routes that have one. */
int wk_commands_sync(wkim_node *n, wkim_slice uid, uint32_t limit, bool enforce, wkim_queue *q,
                     uint64_t tag);
int wk_message_own(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id, uint8_t channel_type,
                   bool enforce, wkim_queue *q, uint64_t tag);
struct wk_conversation_move {
    wkim_slice uid, channel_id;
    uint8_t channel_type;
    bool enforce;
    int64_t unread; /* for wk_conversation_set_unread */
    bool forward;   /* as in WuKongIM 3: the position only advances, and the chat is activated */
};
int wk_conversation_clear_unread(wkim_node *n, const struct wk_conversation_move *m, wkim_queue *q,
                                 uint64_t tag);
int wk_conversation_set_unread(wkim_node *n, const struct wk_conversation_move *m, wkim_queue *q,
                               uint64_t tag);
int wk_conversation_activate(wkim_node *n, const struct wk_conversation_move *m, wkim_queue *q,
                             uint64_t tag);
/* As wkim_conversation_list, but WuKongIM 3's list: it is always whole, and in the order of
 * activation.  The order goes on in its cursors. */
int wk_conversation_list_by_activation(wkim_node *n, const wkim_conversation_page *p, wkim_queue *q,
                                       uint64_t tag);
/* As wkim_reaction_counts, for a page whose reader has been checked. */
int wk_reaction_counts_of_page(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, uint64_t first_seq, uint64_t last_seq,
                               wkim_queue *q, uint64_t tag);
#define WK_BACKEND_ONLY                                                                            \
    "no user may do this; the back-end leaves out login_uid, and names a direct chat \"a@b\""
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
