/* Storage: the application's own records in a running cluster, and a reader for the data of a
 * stopped node or a backup.  docs/internals/storage.md has examples. */
#ifndef WKIM_STORE_H
#define WKIM_STORE_H

#include <wkim/channel.h>
#include <wkim/message.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Records.  Call rules: node.h. -------------------------------------------------------
 *
 * A record is a value under a partition and a key; all three are arbitrary bytes.  The partition
 * chooses the slot, so the records of a uid or a group's id live beside that user or group.
 * Records are replicated, and every call is linearizable on every node.  A write is durable when
 * it is answered and takes effect at most once.  If the answer is WKIM_EUNKNOWN, WKIM_ETIMEOUT or
 * another failure of the node, it may or may not have taken effect.
 *
 * Calls return WKIM_EINVAL for an empty partition or key, and WKIM_ETOOBIG beyond the limits. */
#define WKIM_STORE_PARTITION_MAX 4096 /* bytes */
#define WKIM_STORE_KEY_MAX 1024       /* bytes */
#define WKIM_STORE_VALUE_MAX 1048576  /* bytes; a value may be empty */
#define WKIM_STORE_PAGE_MAX 1000      /* records in one page of a scan */

typedef struct wkim_record {
    size_t size;
    wkim_slice partition, key, value;
    /* Never 0.  Each write gives the key a higher version than it ever had, also after a delete.
     * Versions are not consecutive. */
    uint64_t version;
} wkim_record;
WKIM_API const wkim_record *wkim_reply_record(const wkim_reply *r, size_t i);

/* Answers with one record, or WKIM_ENOTFOUND. */
WKIM_API int wkim_store_get(wkim_node *n, wkim_slice partition, wkim_slice key, wkim_queue *q,
                            uint64_t tag);
/* Creates or replaces a record.  Answers with one record that has the new version and no value. */
WKIM_API int wkim_store_put(wkim_node *n, wkim_slice partition, wkim_slice key, wkim_slice value,
                            wkim_queue *q, uint64_t tag);
/* Answers with WKIM_OK and no record, also when there was none to delete. */
WKIM_API int wkim_store_delete(wkim_node *n, wkim_slice partition, wkim_slice key, wkim_queue *q,
                               uint64_t tag);
/* As put and delete, if the record has this version; 0 means that it must not exist.  Otherwise
 * nothing changes and the answer is WKIM_ECONFLICT. */
WKIM_API int wkim_store_compare_and_swap(wkim_node *n, wkim_slice partition, wkim_slice key,
                                         uint64_t version, wkim_slice value, wkim_queue *q,
                                         uint64_t tag);
WKIM_API int wkim_store_compare_and_delete(wkim_node *n, wkim_slice partition, wkim_slice key,
                                           uint64_t version, wkim_queue *q, uint64_t tag);
/* Answers with the records of a partition whose keys start with `prefix` (empty: all), in byte
 * order of the keys, and a page (wkim_reply_page).  `after` is empty for the first page, then the
 * cursor of the previous page, which is its last key.  limit 0 means 100.  A page of large values
 * can be shorter than the limit: continue while it says `more`.  Each page shows one moment. */
WKIM_API int wkim_store_scan(wkim_node *n, wkim_slice partition, wkim_slice prefix,
                             wkim_slice after, uint32_t limit, wkim_queue *q, uint64_t tag);

/* ---- Offline reader
 * ------------------------------------------------------------------------------
 *
 * These calls need no node and block.  Use a reader and its cursors from one thread at a time.
 * Memory use does not grow with the amount of data. */
typedef struct wkim_store wkim_store;
typedef struct wkim_store_cursor wkim_store_cursor;

/* Opens the dataDir of a stopped node, or a backup folder, and never changes it.  Writes that a
 * killed node had only in its log are included.  No node can start on the folder while it is open.
 *
 * The reader works in a temporary folder under scratch_dir (NULL: $TMPDIR or /tmp), which needs
 * room for the unpacked backup or for the node's log.
 *
 * WKIM_EBUSY: a node runs on the folder; WKIM_ENOTFOUND: it is neither a dataDir nor a backup;
 * WKIM_EDENIED: it holds an unfinished import; WKIM_ECORRUPT: it is damaged or incomplete;
 * WKIM_EVERSION, WKIM_EIO, WKIM_ENOSPC. */
WKIM_API int wkim_store_open(wkim_store **out, const char *dir, const char *scratch_dir);
/* NULL is allowed.  Cursors that are still open keep the data open until they are closed. */
WKIM_API void wkim_store_close(wkim_store *s);

typedef struct wkim_store_info {
    size_t size;
    uint64_t backup_ms;  /* Unix time of the backup; 0 for a node's folder */
    uint32_t slots;      /* that can be read; a member of a large cluster holds only some */
    uint32_t slot_count; /* cluster.slotCount */
    /* 1: the folder is one replica among several.  It can lack writes that the others
     * acknowledged without it, and can hold last writes that were never acknowledged. */
    int32_t cluster_member;
    int32_t reserved;
} wkim_store_info;
/* Valid until the reader is closed. */
WKIM_API const wkim_store_info *wkim_store_get_info(const wkim_store *s);

enum wkim_store_kind {
    WKIM_STORE_CHANNELS = 1,
    WKIM_STORE_MEMBERS = 2,
    WKIM_STORE_MESSAGES = 3, /* ascending within a channel, without deleted and expired ones */
    WKIM_STORE_USERS = 4,    /* the uids that were ever given a token */
    WKIM_STORE_CONVERSATIONS = 5,
    WKIM_STORE_RECORDS = 6 /* ascending within a partition */
};
/* Opens a cursor over the items of one kind.  An empty `id` selects all of them.  Otherwise it
 * selects one channel (channels, members, messages: its stored id and channel_type), one uid
 * (users, conversations) or one partition (records).  WKIM_ENOTFOUND: the slot of that id is not
 * in this folder. */
WKIM_API int wkim_store_cursor_open(wkim_store_cursor **out, wkim_store *s, int kind, wkim_slice id,
                                    uint8_t channel_type);
/* Moves to the next item.  Returns 1, 0 at the end, or a negative error code. */
WKIM_API int wkim_store_cursor_next(wkim_store_cursor *c);
WKIM_API void wkim_store_cursor_close(wkim_store_cursor *c); /* NULL is allowed */

/* A channel that was created, or that has members or messages. */
typedef struct wkim_store_channel {
    size_t size;
    wkim_slice channel_id; /* as stored: person channels are "a@b" */
    uint64_t subscribers;
    uint64_t last_message_seq;
    uint64_t created_ms, updated_ms;
    uint32_t flags; /* WKIM_CHANNEL_FLAG_* */
    uint8_t channel_type;
    uint8_t reserved[3];
} wkim_store_channel;

typedef struct wkim_store_member {
    size_t size;
    wkim_slice channel_id, uid;
    uint64_t created_ms, updated_ms;
    uint8_t channel_type;
    uint8_t list; /* enum wkim_list */
    uint8_t reserved[6];
} wkim_store_member;

typedef struct wkim_store_user {
    size_t size;
    wkim_slice uid;
} wkim_store_user;

typedef struct wkim_store_conversation {
    size_t size;
    wkim_slice uid;
    wkim_slice channel_id; /* as stored */
    uint64_t read_to_seq, deleted_to_seq;
    uint64_t created_ms, updated_ms;
    uint8_t channel_type;
    uint8_t
        deleted; /* 1: the user deleted it; it shows again with a message after deleted_to_seq */
    uint8_t reserved[6];
} wkim_store_conversation;

/* The current item, valid until the cursor moves or closes.  NULL if the cursor is of another kind
 * or is not on an item. */
WKIM_API const wkim_store_channel *wkim_store_cursor_channel(const wkim_store_cursor *c);
WKIM_API const wkim_store_member *wkim_store_cursor_member(const wkim_store_cursor *c);
WKIM_API const wkim_message *wkim_store_cursor_message(const wkim_store_cursor *c);
WKIM_API const wkim_store_user *wkim_store_cursor_user(const wkim_store_cursor *c);
WKIM_API const wkim_store_conversation *wkim_store_cursor_conversation(const wkim_store_cursor *c);
WKIM_API const wkim_record *wkim_store_cursor_record(const wkim_store_cursor *c);

#ifdef __cplusplus
}
#endif
#endif
