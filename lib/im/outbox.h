/* Effects in other slots: a durable row, written with the command that causes them, then calls,
 * then the row goes away.  Each slot applies those of this one once and in the order of the log,
 * whoever leads.  @shard of the slot. */
#ifndef WK_IM_OUTBOX_H
#define WK_IM_OUTBOX_H
#include "im/dormancy_requests.h"
#include "im/internal.h"

/* Bits of an effect: the channel is a person, each uid means the pair with it; also the other
 * side; from level 4, a new conversation is listed and announced without a message. */
enum { IM_ENSURE_PAIR = 1, IM_ENSURE_OWNER = 2, IM_ENSURE_SHOWN = 4 };
/* From feature level 7: this user of the channel's id was erased, so a new row starts cleared. */
enum { IM_ENSURE_FIRST_ERASED = 8, IM_ENSURE_SECOND_ERASED = 16 };
/* RENEW (feature level 3) goes to the channel's slot: its one "uid" is the channel's id.  The
 * "uids" of PUSH (level 3) are the effects of push_store.c; their first str names their slot. */
enum im_effect {
    IM_EFFECT_ENSURE = 1,
    IM_EFFECT_REMOVE = 2,
    IM_EFFECT_RENEW = 3,
    IM_EFFECT_PUSH = 4,
    IM_EFFECT_SUSPEND = 5, /* from level 4 */
    IM_EFFECT_NOTICES = 6, /* from level 5; its "uids" are im_notice */
    IM_EFFECT_HOLDS = 7    /* from level 10; its "uids" are im_file_hold */
};
struct im_effect_spec {
    uint8_t kind;
    uint8_t bits;
    struct wk_channel_key key;
    uint64_t read_seq, now_ms;
};
/* Those whom the id of the channel names, as repeated str; not the system account: nothing is kept
 * for it. */
void im_named_put(struct wk_buf *uids, const wkim_channel_id *id);
/* Write the outbox row; uids: repeated str. */
void im_outbox_put(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                   const struct im_effect_spec *e, wkim_slice uids);
/* Runs the effects of the command (call->stage is not 0: it has the row id, id + 0x8000 or both).
 * The call is then finished when every other slot has answered, or one has failed. */
bool im_outbox_applied(struct im_slot *is, const struct im_command *cmd);
/* The same without waiting; returns true. */
bool im_outbox_start(struct im_slot *is, const struct im_command *cmd);
int im_outbox_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
void im_outbox_recover(struct im_slot *is);
void im_outbox_drop_all(struct im_slot *is);

/* 1 with the log index of the oldest row in the store, which is 0 if a restore brought the row;
 * 0 if there is none; or an error.  Any thread */
int im_outbox_oldest(struct wk_store *store, uint32_t slot, uint64_t *index);
/* Appends an ENSURE for one user to a list of effects.  Any thread */
void im_effect_add(struct wk_buf *effects, const struct im_effect_spec *e, wkim_slice uid);
/* On the leader, between rounds: sends such a list, which the slot's present rows call for, behind
 * all stored effects.  It is retried until it has arrived or the leadership ends.  loss_ms: when
 * this slot's positions may last have gone back.  WKIM_EAGAIN: an earlier list is under way. */
int im_outbox_repeat(struct im_slot *is, wkim_slice effects, uint64_t loss_ms);
bool im_outbox_is_repeating(const struct im_slot *is);
/* On the leader: whether every effect so far has arrived. */
bool im_outbox_is_idle(const struct im_slot *is);

/* Any command can cause notices, also one that uses both of its rows.  So they are gathered, and
 * written as the row of `cmd`, or with NULL as the last row of their log entry. */
void im_notices_add(struct im_slot *is, const struct im_notice *n, uint64_t now_ms);
/* The holds of files are gathered too, and get a row of their own at the end of the log entry.
 * now_ms is 0 if the command has no time. */
struct im_file_hold;
void im_holds_add(struct im_slot *is, const struct im_file_hold *hold, uint64_t now_ms);
void im_notices_write(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
void im_notices_send(struct im_slot *is); /* on the leader, between rounds */
struct wk_cursor im_notices_of(wkim_slice part); /* its (str im_notice)*, or its holds */
enum wk_call_result im_wakes_handle(struct im_slot *is, struct wk_call *c);
#endif
