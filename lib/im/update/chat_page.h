/* Sends messages_changed to the connections that show a group or a direct chat.
 * @shard of the slot */
#ifndef WK_IM_UPDATE_CHAT_PAGE_H
#define WK_IM_UPDATE_CHAT_PAGE_H
#include "im/update/page_json.h"

/* False: the data source would be asked again before a read, so nobody knows who may get a page. */
bool im_chat_readers_are_known(struct im_slot *is, const struct wk_channel_key *key);
/* messages_from: where the last page for connections without receipts ended.  Returns whether this
 * one was for them too. */
bool im_chat_page_send(struct im_slot *is, const struct wk_channel_key *key,
                       const struct im_page *page, uint64_t messages_from);
/* Sends members of a JSON object that name no message, and frees them. */
void im_chat_page_send_empty(struct im_slot *is, const struct wk_channel_key *key,
                             struct wk_buf *fields);
#endif
