#ifndef WKIM_UPDATE_H
#define WKIM_UPDATE_H
#include <wkim/message.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_EDIT_BYTES_MAX 1048576
#define WKIM_REQUEST_ID_BYTES_MAX 128
#define WKIM_EMOJI_BYTES_MAX 64
#define WKIM_REACTION_KINDS_MAX 50
#define WKIM_REACTIONS_PER_USER_MAX 10
#define WKIM_REACTIONS_MAX 10000
#define WKIM_RECEIPT_MEMBERS_MAX 1000
#define WKIM_UPDATES_LIMIT_MAX 200
#define WKIM_PINS_MAX 20
WKIM_API const char *wkim_reply_refusal(const wkim_reply *r);
typedef struct wkim_edit {
    size_t size;
    wkim_slice login_uid, channel_id;
    int64_t message_id;
    wkim_slice payload;
    wkim_slice request_id;
    uint64_t expected_version;
    uint64_t expected_epoch;
    uint64_t window_ms;
    uint8_t channel_type;
    uint8_t check_epoch;
    uint8_t enforce;
    uint8_t reserved[5];
    uint64_t notify_cmd;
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
WKIM_API int wkim_message_edit(wkim_node *n, const wkim_edit *e, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_message_revoke(wkim_node *n, const wkim_edit *e, wkim_queue *q, uint64_t tag);
typedef struct wkim_react {
    size_t size;
    wkim_slice login_uid, channel_id;
    int64_t message_id;
    wkim_slice emoji;
    wkim_slice after;
    int32_t limit;
    uint8_t channel_type;
    uint8_t on;
    uint8_t reserved[2];
    uint64_t enforce;
} wkim_react;
WKIM_API int wkim_reaction_set(wkim_node *n, const wkim_react *r, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_reaction_users(wkim_node *n, const wkim_react *r, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_reaction_counts(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                  uint8_t channel_type, uint64_t first_seq, uint64_t last_seq,
                                  wkim_queue *q, uint64_t tag);
typedef struct wkim_pin {
    size_t size;
    wkim_slice login_uid;
    wkim_slice channel_id;
    int64_t message_id;
    uint8_t channel_type;
    uint8_t on;
    uint8_t reserved[6];
} wkim_pin;
WKIM_API int wkim_message_pin(wkim_node *n, const wkim_pin *p, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_receipt_set(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, uint64_t message_seq, wkim_queue *q,
                              uint64_t tag);
WKIM_API int wkim_receipts_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, wkim_queue *q, uint64_t tag);
enum wkim_include {
    WKIM_INCLUDE_REACTIONS = 1,
    WKIM_INCLUDE_RECEIPTS = 2,
    WKIM_INCLUDE_DELETIONS = 4,
    WKIM_INCLUDE_STREAMS = 8,
    WKIM_INCLUDE_PINS = 16
};
typedef struct wkim_updates_query {
    size_t size;
    wkim_slice login_uid, channel_id;
    wkim_slice cursor;
    int32_t limit;
    uint8_t channel_type;
    uint8_t include;
    uint8_t reserved[2];
    uint64_t enforce;
} wkim_updates_query;
WKIM_API int wkim_updates_sync(wkim_node *n, const wkim_updates_query *u, wkim_queue *q,
                               uint64_t tag);
typedef struct wkim_reaction {
    size_t size;
    uint64_t message_seq;
    wkim_slice emoji;
    uint32_t count;
    int32_t mine;
} wkim_reaction;
typedef struct wkim_receipt {
    size_t size;
    wkim_slice uid;
    uint64_t message_seq;
} wkim_receipt;
typedef struct wkim_updates {
    size_t size;
    wkim_slice cursor;
    uint64_t epoch;
    const wkim_reaction *reactions;
    size_t n_reactions;
    const wkim_receipt *receipts;
    size_t n_receipts;
    const wkim_slice *uids;
    size_t n_uids;
    int32_t more;
    int32_t reset_required;
    int32_t pins_changed;
    int32_t reserved;
} wkim_updates;
WKIM_API const wkim_updates *wkim_reply_updates(const wkim_reply *r);
typedef struct wkim_deletions {
    size_t size;
    const uint64_t *seqs;
    size_t n_seqs;
    uint64_t through_seq;
} wkim_deletions;
WKIM_API const wkim_deletions *wkim_reply_deletions(const wkim_reply *r);
enum wkim_change_kind {
    WKIM_CHANGE_EDITED = 1,
    WKIM_CHANGE_RECALLED = 2,
    WKIM_CHANGE_DELETED = 3,
    WKIM_CHANGE_EXPIRED = 4,
    WKIM_CHANGE_TRIMMED = 5,
    WKIM_CHANGE_STREAM = 6,
    WKIM_CHANGE_REACTION = 7,
    WKIM_CHANGE_READ = 8
};
typedef struct wkim_change {
    size_t size;
    wkim_slice channel_id;
    uint64_t message_seq;
    int32_t kind;
    uint8_t channel_type;
    uint8_t reserved[3];
} wkim_change;
WKIM_API const wkim_change *wkim_reply_change(const wkim_reply *r);
#ifdef __cplusplus
}
#endif
#endif
