/* Edits, recalls, reactions, pins and read receipts; see the README.  @shard of the slot, except
 * codec.c. */
#ifndef WK_IM_UPDATE_UPDATE_H
#define WK_IM_UPDATE_UPDATE_H
#include <wkim/update.h>
#include "im/channel/revision_rows.h"
#include "im/internal.h"

enum im_update_flag {
    IM_UPDATE_ON = 1,
    IM_UPDATE_ENFORCE = 2,
    IM_UPDATE_CHECK_EPOCH = 4,
    IM_UPDATE_PURGE_EVENTS = 8, /* set by the leader */
    IM_UPDATE_WITH_REACTIONS = 16,
    IM_UPDATE_WITH_RECEIPTS = 32,
    /* From feature level 3: */
    IM_UPDATE_AS_USER = 64, /* as an enforced read */
    IM_UPDATE_MEMBER = 128  /* the proposer has checked the membership, which may not be stored */
};

/* The request of every operation. */
/* clang-format off */
#define IM_UPDATE_FIELDS(X) \
    X(key, key) X(uid, uid) X(u64, message_id) X(u64, seq) X(u64, now_ms) \
    X(u64, version, include /* UPDATES: the WKIM_INCLUDE_* from level 3 on */, \
      blocks_nobody /* READ_MARK: the user's slot has said so */, \
      any_spelling /* REACT: set by the leader from level 3 (spelling.h) */) \
    X(u64, epoch /* EDIT, REVOKE */, checked /* others: as in struct im_check; not in the log */) \
    X(u64, window_ms /* EDIT, REVOKE */, last_seq /* REACTION_COUNTS */, page_size) \
    X(u8, flags) \
    X(tag1_str, file_ids /* EDIT from level 9, as in a record; a blank alone lists none */) \
    X(tag2, time_in_doubt /* EDIT: set by the leader from level 9 */) \
    X(str, request_id /* EDIT, REVOKE */, emoji) \
    X(bytes, payload /* EDIT, REVOKE */, cursor /* UPDATES */, after_uid /* REACTION_USERS */, \
      stale_pins /* PIN: (u64 seq)* of pins that the leader found without a message */)
/* clang-format on */
IM_REQUEST(im_update, IM_UPDATE_FIELDS)

/* In `include`, from feature level 6: the leader reads the update cursor for all viewers of a live
 * channel.  Only the cursor's revision counts, and stream messages come without their lanes. */
#define IM_INCLUDE_FOR_VIEWERS (UINT64_C(1) << 32)
/* With that one, for a chat: each IM_ITEM_REACTION is followed by an IM_ITEM_USER for each user. */
#define IM_INCLUDE_REACTORS (UINT64_C(1) << 33)

/* An item of im_update_row.edits. */
struct im_recent_edit {
    wkim_slice id, request; /* digests */
    uint64_t version, updated_ms;
};

/* In number[1] of a failed call; the numbers travel between nodes. */
enum im_update_refusal {
    IM_UPDATE_ACCEPTED,
    IM_UPDATE_INVALID,
    IM_UPDATE_NO_ACCESS,
    IM_UPDATE_NOT_AUTHOR,
    IM_UPDATE_WINDOW_OVER,
    IM_UPDATE_NOT_FOUND,
    IM_UPDATE_OTHER_VERSION,
    IM_UPDATE_OTHER_EPOCH,
    IM_UPDATE_OTHER_REQUEST,
    IM_UPDATE_NOT_UPDATABLE,
    IM_UPDATE_CHANNEL_LARGE,
    IM_UPDATE_EXHAUSTED,
    IM_UPDATE_FORBIDDEN,
    IM_UPDATE_MANY_PINS,
    IM_UPDATE_REFUSALS
};

/* A read answers with number[0] bytes of records, then rows (im_row_a) whose `a` is one of these.
 */
enum im_update_item {
    IM_ITEM_PAGE,     /* cursor; b: epoch, c: more | reset << 1 | pins_changed << 2 */
    IM_ITEM_REACTION, /* emoji; b: seq, c: count << 1 | mine */
    IM_ITEM_RECEIPT,  /* uid; b: seq; c: it does not cover the messages up to this one */
    IM_ITEM_USER,     /* uid; b: seq, with IM_INCLUDE_REACTORS */
    IM_ITEM_DELETED,  /* b: seq */
    IM_ITEM_TRIMMED,  /* b: the last seq that is gone */
    IM_ITEM_THREAD,   /* one for each message of a view; b: last_seq, c: count */
};

/* A cursor is hexadecimal: the revision, then a digest of epoch, user and membership. */
#define IM_CURSOR_BYTES 32

/* codec.c */
bool im_update_cursor_parse(wkim_slice text, uint64_t words[2]); /* words must be zeros */
int im_update_parse(struct im_update *out, wkim_slice in);       /* decodes and checks lengths */
bool im_update_is_late(const struct im_update *u, const struct wk_record *message); /* window_ms */
/* The request that recreates a row of IM_TABLE_REACTION or IM_TABLE_RECEIPT; WKIM_ECORRUPT. */
int im_update_of_row(struct im_update *out, uint8_t table, wkim_slice key, wkim_slice value);
/* Sets the call's code from a result: WKIM_OK, a negative error or an im_update_refusal. */
void im_update_result(struct wk_call *c, int result);
const char *im_update_refusal_name(uint64_t refusal); /* NULL: it is none */
/* admit.c */
enum wk_call_result im_update_handle(struct im_slot *is, struct wk_call *c);
/* apply.c.  With op IM_IMPORT it enters an imported, edited message into the index. */
int im_update_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
bool im_recent_edit_take(struct im_recent_edit *out, struct wk_cursor *c); /* Any thread */
/* read.c, on a reader thread.  c->mark is the view. */
struct im_update_view {
    uint64_t first_seq;             /* earlier messages are hidden */
    struct im_members *from_source; /* the subscribers, if a data source supplies them */
    bool hides_receipts;
};
void im_update_read(struct im_slot *is, struct wk_call *c);
/* Appends the IM_ITEM_REACTION rows of one message, as uid sees them. */
int im_reactions_read(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq,
                      wkim_slice uid, struct wk_buf *items);
/* conversation.c */
enum wk_call_result im_conv_state_handle(struct im_slot *is, struct wk_call *c);
/* What an answered IM_READ_MARK means for marking a chat as read.  That the user has no receipt in
 * this channel is no failure. */
int im_receipt_code(const struct wk_call *mark);
/* sdk_command.c: tells the user's mobile SDKs the state that the conversation has now. */
void im_sdk_command_send(struct im_slot *is, wkim_slice uid, const struct wk_channel_key *key);
/* hint.c */
/* For a command that starts with a uid and a key, and whose apply sets the call's stage. */
bool im_conv_hint_applied(struct im_slot *is, const struct im_command *cmd);
/* Notes that this leader has announced the command, so that its hint row is not sent again. */
bool im_update_applied(struct im_slot *is, const struct im_command *cmd);
/* In apply: stores the encoded hint of the command with this id, for a later leader to repeat. */
void im_hint_put(struct im_slot *is, struct wk_txn *txn, uint64_t id, wkim_slice row);
/* group_updated, for the command with this id: in apply, and then in applied, where `fields` are
 * further members of its JSON object, each after a comma. */
int im_group_hint_put(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                      const struct wk_channel_key *key);
void im_group_hint(struct im_slot *is, uint64_t id, const struct wk_channel_key *key,
                   wkim_slice fields);
int im_hints_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
void im_hints_announce(struct im_slot *is); /* empties is->announcements and is->departures */
void im_hints_lead(struct im_slot *is);
void im_hints_close(struct im_slot *is);
#endif
