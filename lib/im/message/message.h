/* Messages on their way in: SEND and the data source.  @shard of the slot. */
#ifndef WK_IM_MESSAGE_MESSAGE_H
#define WK_IM_MESSAGE_MESSAGE_H
#include "im/files/file_links.h"
#include "im/internal.h"

/* message.c */
int im_send_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_send_applied(struct im_slot *is, const struct im_command *cmd);
enum wk_call_result im_send_find_handle(struct im_slot *is, struct wk_call *c);
/* The message as it is, behind the last one of the channel, with all that is kept for it. */
int im_message_put(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                   const struct wk_record *r, wkim_slice bytes, enum im_origin origin);
/* What an edited record keeps of its first payload: u32 length and HMAC-SHA-256. */
#define IM_PAYLOAD_DIGEST_BYTES 36
void im_payload_digest(uint8_t out[IM_PAYLOAD_DIGEST_BYTES], wkim_slice payload);
/* Whether its recipients are told of it while they are away. */
bool im_message_calls_for_attention(const struct wk_record *r);
void im_fresh_clear(struct im_slot *is);
/* enforce.c */
enum wk_call_result im_read_as_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_members_as_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_access_handle(struct im_slot *is, struct wk_call *c);
/* user_check.c */
enum wk_call_result im_user_check_handle(struct im_slot *is, struct wk_call *c);
/* live.c */
enum wk_call_result im_live_renew_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_live_info_handle(struct im_slot *is, struct wk_call *c);
/* membership.c */
enum wk_call_result im_membership_handle(struct im_slot *is, struct wk_call *c);
/* source.c */
enum wk_call_result im_send_peer_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_send_handle(struct im_slot *is, struct wk_call *c);
void im_source_forget(struct im_slot *is, wkim_slice in); /* in: begins with a channel key */
void im_source_open(struct im_slot *is, uint64_t seed);
void im_source_close(struct im_slot *is);
void im_source_free(struct im *im);
/* prefetch.c: for the handlers and for apply (cluster/prefetch.h) */
void im_send_prefetch(struct im_slot *is, wkim_slice in);
void im_send_peer_prefetch(struct im_slot *is, wkim_slice in);
void im_send_find_prefetch(struct im_slot *is, wkim_slice in);
void im_send_apply_prefetch(struct im_slot *is, wkim_slice in);
uint32_t im_receiver_parts(const struct im *im, uint8_t type); /* for im_channel_want */
/* privacy.c */
void im_send_if_known_prefetch(struct im_slot *is, wkim_slice in);
enum wk_call_result im_send_if_known_handle(struct im_slot *is, struct wk_call *c);
#endif
