/* Delivery of messages and events after their commit.  @shard of the slot. */
#ifndef WK_IM_DELIVER_DELIVER_H
#define WK_IM_DELIVER_DELIVER_H
#include "im/deliver/written.h"

/* A list beyond this is long.  A walk is heavy, and goes in pieces, when its list is long or its
 * copies are large (im_walk_is_heavy). */
#define IM_LONG_MEMBERS 192

/* receivers.c: who gets messages of the channel beside those whom its id names; counted, NULL:
 * nobody */
int im_receivers(struct im_slot *is, const struct wk_channel_key *key, struct im_members **out);
bool im_source_owns(const struct im *im, uint8_t type); /* its members come from the data source */
/* The members as the data source says, counted; NULL: nobody, or not known. */
struct im_members *im_source_receivers(struct im_slot *is, struct im_channel *ch);
/* offline.c */
/* There is no list: the message has no receivers, or (lost) there was no memory for it. */
void im_offline_none(struct im_slot *is, const struct im_offline_row *row, bool lost);
/* The list of a row that names who has not acknowledged the message, which is a stored record. */
void im_offline_unacked(struct im_slot *is, const struct im_offline_row *row, wkim_slice message,
                        bool named, wkim_slice uids);
/* fanout.c */
/* How many get a message, as far as is known before the list is read.  told: the members as the
 * data source says; NULL: those that are stored. */
uint64_t im_fanout_size(const struct im_channel *ch, const struct im_members *told);
/* row: of msg.offline; ticket 0 none.  quiet: nothing is pushed, only the list of those who are
 * away is made.  subscribers: at the time of the message; NULL: those of now.  Returns how many
 * receivers it has. */
uint64_t im_fanout(struct im_slot *is, struct im_channel *ch, struct im_members *subscribers,
                   struct wk_blob *blob, const struct im_send_head *h, const wkim_channel_id *id,
                   const struct im_offline_row *row, bool quiet);
/* EVENT to every connection of the receivers; only: to this uid alone.  A live channel drops it
 * beyond its budget for events.  An event of a message goes through message/tell.h instead. */
void im_fanout_event(struct im_slot *is, uint8_t type, wkim_slice stored_id, wkim_slice only,
                     const struct wk_event *e);
/* The same outside that budget, for a sender that limits its own rate. */
void im_fanout_paced_event(struct im_slot *is, uint8_t type, wkim_slice stored_id, wkim_slice only,
                           const struct wk_event *e);
/* The same for the members that the caller has chosen, which may be NULL. */
void im_fanout_event_to(struct im_slot *is, struct im_channel *ch, const struct im_event_push *e,
                        struct im_members *members);
/* When the shards have stopped: deliveries that did not come to their end. */
void im_walks_drop_all(struct im *im);
void im_walks_unlead(struct im_slot *is); /* while its users are known, before im_posts_unlead */
/* post.c: with other nodes, clients of slots that this node leads */
enum wk_call_result im_confirm_handle(struct im_slot *is, struct wk_call *c);
void im_post_again(struct im_slot *is, struct im_holder *h); /* it is whole: all it may lack */
void im_posts_unlead(struct im_slot *is);
int im_posts_new(struct im *im);
void im_posts_free(struct im *im);
void im_deliveries_free(struct im *im);
void im_mirrors_free(struct im *im);
/* arrive.c: from another node, or from this one */
enum wk_call_result im_deliver_handle(struct im *im, struct wk_call *c);
enum wk_call_result im_push_handle(struct im *im, struct wk_call *c);
/* kept.c: with other nodes, what the next leader has to deliver again */
void im_kept_add(struct im_slot *is, uint64_t id, struct wk_blob *blob);           /* in apply */
void im_kept_announce(struct im_slot *is, uint64_t id, const struct wk_record *r); /* on_stored */
int im_delivered_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
void im_kept_before_change(struct im_slot *is, wkim_slice change); /* an IM_LIST_CHANGE, in apply */
void im_kept_before_members(struct im_slot *is, struct wk_channel_key key); /* any other change */
void im_kept_undo(struct im_slot *is);
void im_kept_drop_all(struct im_slot *is);
void im_kept_lead(struct im_slot *is);
void im_kept_each(struct im_slot *is, void (*each)(struct im_slot *is, wkim_slice send));
/* window.c: what nodes were asked to deliver */
enum wk_call_result im_settled_handle(struct im *im, struct wk_call *c);
/* c: a SEND that is not stored and has just gone out.  True: deliveries are behind, and it is
 * answered when its own are. */
bool im_window_holds(struct im_slot *is, struct wk_call *c);
/* Marks the slots that have yet to answer the IM_DELIVER of the message with this command id. */
void im_window_unanswered(const struct im_slot *is, uint64_t id, bool *slots);
void im_window_lead(struct im_slot *is); /* before im_kept_lead */
/* Whether the log says that messages up to `id` are settled; if not, it will once they are. */
bool im_window_settle(struct im_slot *is, uint64_t id);
/* Whether the next leader would announce no message again; if not, that is put into the log. */
bool im_window_save(struct im_slot *is);
void im_window_unlead(struct im_slot *is);
int im_windows_new(struct im *im);
void im_windows_free(struct im *im);
/* anchor.c: stream messages of late.  Those that are not stored, in the slot of the channel; and
 * who sent one of a person channel, in the slots of both.  api: a back-end sent it. */
struct im_anchor {
    wkim_slice from_uid; /* borrowed until the next note */
    int64_t message_id;
};
void im_anchor_passed(struct im_slot *is, const struct wk_record *r, bool api);
bool im_anchor_find(struct im_slot *is, const struct wk_channel_key *channel,
                    wkim_slice client_msg_no, struct im_anchor *out);
void im_anchor_sent(struct im_slot *is, wkim_slice uid, const struct wk_record *r, bool api);
void im_anchor_found(struct im_slot *is, wkim_slice uid, wkim_slice client_msg_no,
                     wkim_slice from_uid); /* in the store */
bool im_anchor_sender(struct im_slot *is, wkim_slice uid, wkim_slice client_msg_no,
                      struct im_anchor *out);
void im_anchors_close(struct im_slot *is);
#endif
