/* Editing, recalling and pinning messages, reactions and read receipts.  Call rules: node.h.
 * Channels are named as in message.h.
 *
 * An edit or recall replaces the stored message, so every read returns the current content; see
 * `version`, `updated_ms` and `revoker` of wkim_message.  Connections that enabled
 * `message_updates` get an event as a hint; wkim_updates_sync is the reliable way to catch up. */
#ifndef WKIM_UPDATE_H
#define WKIM_UPDATE_H

#include <wkim/message.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_EDIT_BYTES_MAX 1048576
#define WKIM_REQUEST_ID_BYTES_MAX 128
#define WKIM_EMOJI_BYTES_MAX 64
#define WKIM_REACTION_KINDS_MAX 50     /* per message */
#define WKIM_REACTIONS_PER_USER_MAX 10 /* per message */
#define WKIM_REACTIONS_MAX 10000       /* per message */
#define WKIM_RECEIPT_MEMBERS_MAX 1000
#define WKIM_UPDATES_LIMIT_MAX 200
#define WKIM_PINS_MAX 20 /* per channel */

/* Why a call of this header was refused, as a constant string; NULL after success and other errors.
 *   WKIM_EINVAL        invalid_request
 *   WKIM_EDENIED       channel_not_accessible, not_author, window_over, moderation_refused,
 *                      content_not_allowed, forbidden
 *   WKIM_ENOTFOUND     message_not_found
 *   WKIM_ECONFLICT     version_conflict, content_epoch_conflict, idempotency_conflict,
 * limit_reached WKIM_EUNSUPPORTED  message_not_updatable, channel_too_large WKIM_ETOOBIG
 * resource_exhausted WKIM_EUNKNOWN      notification_failed: changed, but notify_cmd failed; repeat
 * the call */
WKIM_API const char *wkim_reply_refusal(const wkim_reply *r);

typedef struct wkim_edit {
    size_t size;
    wkim_slice login_uid, channel_id;
    int64_t message_id;
    wkim_slice payload;    /* recall: the placeholder; empty: a system message of type 1006 */
    wkim_slice request_id; /* edit, optional: a retry within eight edits gets the first result */
    uint64_t expected_version; /* edit: 0 for a message that was never edited */
    uint64_t expected_epoch;   /* with check_epoch: the content epoch */
    uint64_t window_ms;        /* for a user: the greatest age of the message; 0: any */
    uint8_t channel_type;
    uint8_t check_epoch;
    uint8_t enforce; /* access.h; a user must be the author, and an edit is checked like a SEND */
    uint8_t reserved[5];
    uint64_t notify_cmd; /* 1: also store a command message, for SDKs that get no hints */
    /* Edit: these replace the file_ids of wkim_send.  With none, the message keeps its list, unless
     * clear_file_ids is 1. */
    const wkim_slice *file_ids;
    size_t n_file_ids;
    uint64_t clear_file_ids;
} wkim_edit;

typedef struct wkim_edited {
    size_t size;
    int64_t message_id;
    uint64_t message_seq, version, updated_ms, epoch;
} wkim_edited;
WKIM_API const wkim_edited *wkim_reply_edited(const wkim_reply *r);
/* Replaces the payload.  Commands, streams and recalled messages cannot be edited.  wkim_edited. */
WKIM_API int wkim_message_edit(wkim_node *n, const wkim_edit *e, wkim_queue *q, uint64_t tag);
/* Recalls the message and removes its reactions and events.  Final and repeatable.  wkim_edited. */
WKIM_API int wkim_message_revoke(wkim_node *n, const wkim_edit *e, wkim_queue *q, uint64_t tag);

typedef struct wkim_react {
    size_t size;
    wkim_slice login_uid, channel_id;
    int64_t message_id;
    wkim_slice emoji;
    wkim_slice after; /* wkim_reaction_users: the last uid of the previous page */
    int32_t limit;    /* wkim_reaction_users: 0 means 100 */
    uint8_t channel_type;
    uint8_t on; /* wkim_reaction_set: 1 adds, 0 removes */
    uint8_t reserved[2];
    uint64_t enforce; /* access.h; WKIM_ENFORCE_OFF checks only the membership */
} wkim_react;
/* Adds or removes a reaction of login_uid, who must be allowed to send.  Repeatable. */
WKIM_API int wkim_reaction_set(wkim_node *n, const wkim_react *r, wkim_queue *q, uint64_t tag);
/* Who reacted with this emoji, ordered by uid: wkim_updates with `uids` and `more`. */
WKIM_API int wkim_reaction_users(wkim_node *n, const wkim_react *r, wkim_queue *q, uint64_t tag);
/* wkim_updates with the `reactions` of the messages from first_seq to last_seq, for a page of
 * history.  With a login_uid, only of the messages that this user may read. */
WKIM_API int wkim_reaction_counts(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                  uint8_t channel_type, uint64_t first_seq, uint64_t last_seq,
                                  wkim_queue *q, uint64_t tag);

typedef struct wkim_pin {
    size_t size;
    /* The user, who must be allowed to react to the message and, outside direct chats, be an admin
     * or the owner.  Empty: the back-end (see wkim_as_user), which names a direct chat "a@b". */
    wkim_slice login_uid;
    wkim_slice channel_id;
    int64_t message_id;
    uint8_t channel_type;
    uint8_t on; /* 1 pins, 0 unpins */
    uint8_t reserved[6];
} wkim_pin;
/* Pins a message for all who can read the channel, or unpins it.  wkim_message_sync with
 * WKIM_VIEW_PINNED reads the pins.  Repeatable.  The reply has only a code: WKIM_EDENIED,
 * WKIM_ENOTFOUND, WKIM_ECONFLICT if the channel has WKIM_PINS_MAX pins, or WKIM_EUNSUPPORTED for a
 * recalled message.  wkim_reply_refusal names the cause. */
WKIM_API int wkim_message_pin(wkim_node *n, const wkim_pin *p, wkim_queue *q, uint64_t tag);

/* Advances the read position of a member, at most to the newest message. */
WKIM_API int wkim_receipt_set(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, uint64_t message_seq, wkim_queue *q,
                              uint64_t tag);
/* wkim_updates with all `receipts` of the channel.  login_uid must be a member. */
WKIM_API int wkim_receipts_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, wkim_queue *q, uint64_t tag);

enum wkim_include {
    WKIM_INCLUDE_REACTIONS = 1,
    WKIM_INCLUDE_RECEIPTS = 2,
    WKIM_INCLUDE_DELETIONS = 4, /* the caller applies wkim_deletions; otherwise a deletion resets */
    WKIM_INCLUDE_STREAMS = 8,   /* also messages of which a stream lane has ended */
    WKIM_INCLUDE_PINS = 16      /* sets pins_changed */
};
typedef struct wkim_updates_query {
    size_t size;
    wkim_slice login_uid, channel_id;
    wkim_slice cursor; /* of the previous answer; empty: start now */
    int32_t limit;     /* 0 means 100 */
    uint8_t channel_type;
    uint8_t include; /* WKIM_INCLUDE_* */
    uint8_t reserved[2];
    uint64_t enforce; /* access.h; WKIM_ENFORCE_OFF checks only the membership */
} wkim_updates_query;
/* What changed since the cursor, for a member: the current messages (wkim_reply_message) and
 * wkim_updates. */
WKIM_API int wkim_updates_sync(wkim_node *n, const wkim_updates_query *u, wkim_queue *q,
                               uint64_t tag);

typedef struct wkim_reaction {
    size_t size;
    uint64_t message_seq;
    wkim_slice emoji;
    uint32_t count;
    int32_t mine; /* 1: login_uid is among them */
} wkim_reaction;

typedef struct wkim_receipt {
    size_t size;
    wkim_slice uid;
    uint64_t message_seq;
} wkim_receipt;

typedef struct wkim_updates {
    size_t size;
    wkim_slice cursor; /* ASCII */
    uint64_t epoch;
    const wkim_reaction *reactions; /* those of one message are adjacent */
    size_t n_reactions;
    const wkim_receipt *receipts;
    size_t n_receipts;
    const wkim_slice *uids;
    size_t n_uids;
    int32_t more;
    int32_t reset_required; /* the cursor was empty, or of another epoch or membership: keep the new
                             * one, then load the history again */
    int32_t pins_changed;   /* with WKIM_INCLUDE_PINS: read the pinned messages again */
    int32_t reserved;
    /* One for each receipt: the first message that it covers.  Its user joined after the earlier
     * ones, and so does not count as their reader. */
    const uint64_t *first_seqs;
    size_t n_first_seqs;
} wkim_updates;
WKIM_API const wkim_updates *wkim_reply_updates(const wkim_reply *r);

typedef struct wkim_deletions {
    size_t size;
    const uint64_t *seqs; /* messages that were deleted or erased, or have expired */
    size_t n_seqs;
    uint64_t through_seq; /* not 0: all messages up to this one are gone */
} wkim_deletions;
/* What a page of wkim_updates_sync removes.  Owned by the reply. */
WKIM_API const wkim_deletions *wkim_reply_deletions(const wkim_reply *r);

enum wkim_change_kind {
    WKIM_CHANGE_EDITED = 1,
    WKIM_CHANGE_RECALLED = 2,
    WKIM_CHANGE_DELETED = 3, /* also by an erasure */
    WKIM_CHANGE_EXPIRED = 4,
    WKIM_CHANGE_TRIMMED = 5, /* all messages up to message_seq are gone */
    WKIM_CHANGE_STREAM = 6,  /* a lane has ended or was erased */
    WKIM_CHANGE_REACTION = 7,
    WKIM_CHANGE_READ = 8 /* a member has read up to message_seq */
};
typedef struct wkim_change {
    size_t size;
    wkim_slice channel_id; /* as stored */
    uint64_t message_seq;
    int32_t kind; /* enum wkim_change_kind */
    uint8_t channel_type;
    uint8_t reserved[3];
} wkim_change;
/* Of WKIM_EVENT_CHANGE (wkim_node_events; a mask of all bits leaves it out), else NULL.  It comes
 * on the slot's leader once the change is durable, and has no text: read the message.  Events can
 * be lost with a leader; wkim_updates_sync and the change feed are reliable. */
WKIM_API const wkim_change *wkim_reply_change(const wkim_reply *r);

#ifdef __cplusplus
}
#endif
#endif
