/* What the HTTP API and other calls need of people, beside wkim/profile.h. */
#ifndef WK_NODE_SERVICE_PEOPLE_H
#define WK_NODE_SERVICE_PEOPLE_H
#include <stdbool.h>
#include <wkim/profile.h>

/* Passes the im_profile_change with which a prepared call's request ends, from offset `at` on,
 * through moderation, which may rewrite it, and sends the call.  After a refusal
 * it is answered instead.  Call it on the thread of the public call. */
struct wk_api_call;
void wk_api_moderate_profile(struct wk_api_call *a, size_t at);

/* wkim_channel_set for bans.  The flags in `keep` stay as they are stored.
 * open and slow_mode: as in wkim_room_set, and already checked. */
int wk_channel_change_flags(wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                            uint32_t flags, uint64_t keep, int open, int slow_mode, wkim_queue *q,
                            uint64_t tag);
/* WKIM_OK if users can block each other here; else the error, with its text for wkim_last_error. */
int wk_people_need_lists(const wkim_node *n);
/* As wkim_user_presence.  wrote: they must have written to the user, or in `group` if it is named.
 */
int wk_people_presence(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids, size_t n_uids,
                       bool wrote, wkim_slice group, wkim_queue *q, uint64_t tag);
void wk_reply_silenced(wkim_reply *r); /* explains a refusal of im/actor.h */
/* wkim_avatar_upload for a back-end, which files.bytesPerDay does not limit. */
int wk_avatar_upload_uncharged(wkim_node *n, wkim_slice login_uid, uint64_t bytes,
                               wkim_slice content_type, wkim_queue *q, uint64_t tag);
bool wk_is_avatar_id(wkim_slice id);
/* Appends a download link without asking the access rule; nothing unless `id` is a file of that
 * stored channel.  With an empty channel_id, any id is signed. */
struct wk_buf;
void wk_file_link(struct wk_buf *out, wkim_node *n, wkim_slice channel_id, uint8_t channel_type,
                  wkim_slice id);
/* wkim_node_conn_kick; with `banned`, the DISCONNECT names the ban. */
int wk_conn_kick(wkim_node *n, uint64_t node_id, wkim_slice uid, int64_t conn_id, bool silent,
                 bool banned, wkim_queue *q, uint64_t tag);
/* Whether clients.startChats keeps the profiles of strangers from users. */
bool wk_people_hide_strangers(const wkim_node *n);
#endif
