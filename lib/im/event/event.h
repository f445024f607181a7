/* Events on messages: what the other parts call.  @shard of the slot unless a line says so. */
#ifndef WK_IM_EVENT_EVENT_H
#define WK_IM_EVENT_EVENT_H
#include "im/internal.h"
#include "im/event/requests.h"

/* event.c */
int im_events_open(struct im_slot *is, uint64_t seed);
void im_events_close(struct im_slot *is);
/* The slot loses its leadership: drops the streams in memory.  Calls under way are answered
 * later. */
void im_events_drop_all(struct im_slot *is);
bool im_events_save(struct im_slot *is); /* deltas go to the log now; true: all are there */
enum wk_call_result im_event_handle(struct im_slot *is, struct wk_call *c);
/* cache.c: the lanes in memory that this user writes, which may have no row yet. */
void im_events_visit_lanes_of(struct im_slot *is, wkim_slice uid,
                              void (*visit)(void *arg, const struct im_lane_key *k), void *arg);
/* life.c */
int im_stream_open_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_stream_end_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_stream_end_applied(struct im_slot *is, const struct im_command *cmd);
/* timeout.c */
void im_events_lead(struct im_slot *is);
bool im_stream_open_applied(struct im_slot *is, const struct im_command *cmd);
enum wk_call_result im_streams_due_handle(struct im_slot *is, struct wk_call *c);
/* answer.c, reader thread */
/* Puts the start of a stream's saved answer into its payload, as `content`.  *r is the decoded
 * *record, and both are replaced. */
int im_events_show_answer(struct im_slot *is, struct wk_buf *record, struct wk_record *r);
/* Turns rows of im_pending_read into those of msg.stream (hook/body.c has their form). */
int im_events_fill_webhook(struct im *im, uint32_t slot, struct wk_buf *rows);
/* sync.c, sweep.c */
enum wk_call_result im_event_sweep_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_event_sync_handle(struct im_slot *is, struct wk_call *c);
/* peer.c: events on messages of a person channel whose sender is not named */
enum wk_call_result im_event_peer_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_event_find_handle(struct im_slot *is, struct wk_call *c);
/* parent.c, any thread */
/* The client_msg_no if the events under it go with this message, else empty. */
wkim_slice im_events_shared_name(const struct im *im, const struct wk_record *r);
/* The message of the events under a client_msg_no.  WKIM_ENOTFOUND. */
int im_events_message_seq(struct im_slot *is, const struct wk_channel_key *key,
                          wkim_slice client_msg_no, uint64_t *seq);
/* Sets *text to the saved text of the message's lane "main"; empty if there is none. */
int im_events_answer(struct im_slot *is, const struct wk_record *r, struct wk_buf *text);
uint64_t im_stream_name_seq(wkim_slice name); /* 0: it is a client_msg_no */
/* rows.c */
int im_lane_forget_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* Deletes the streams that are named after these sequence numbers. */
int im_events_purge_messages(struct im_slot *is, struct wk_txn *txn,
                             const struct wk_channel_key *key, uint64_t first, uint64_t last);
int im_event_put_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_event_chunks_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* Delete the events under a client_msg_no; those of all messages of a channel. */
int im_events_purge(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                    wkim_slice client_msg_no);
void im_events_purge_channel(struct im_slot *is, struct wk_txn *txn,
                             const struct wk_channel_key *key);
void im_events_round_end(struct im_slot *is);
/* annotate.c: put what came of events behind the stream messages of an answer.  memory: false on a
 * reader thread, which reads the store; then true on the slot's shard, which alone knows the newest
 * deltas.  The records grow to `room` bytes at most.  1: something had no room; < 0: an error. */
int im_events_annotate(struct im_slot *is, struct wk_buf *records, bool basic, bool memory,
                       size_t room);
/* The same without the private lanes of others than `reader`.  An empty one is a back-end. */
int im_events_annotate_for(struct im_slot *is, struct wk_buf *records, wkim_slice reader,
                           bool basic, bool memory, size_t room);
bool im_events_in_memory(const struct im_slot *is);
/* prefetch.c */
void im_event_prefetch(struct im_slot *is, wkim_slice in);
#endif
