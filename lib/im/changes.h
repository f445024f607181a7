/* The rows of the change feed, which apply writes, and the content epoch of a slot.
 * im/feed serves and trims them. */
#ifndef WK_IM_CHANGES_H
#define WK_IM_CHANGES_H
#include "cluster/cluster.h"
#include "store/store.h"

struct im_slot;
struct wk_record;

/* Stored: never reuse a number. */
enum im_change_kind {
    IM_CHANGE_MESSAGE = 1,         /* seq: stored, replaced or deleted */
    IM_CHANGE_REACTION = 2,        /* seq, uid, text: the emoji */
    IM_CHANGE_READ = 3,            /* uid */
    IM_CHANGE_MEMBER = 4,          /* list, uid */
    IM_CHANGE_MEMBERS_CLEARED = 5, /* all lists */
    IM_CHANGE_CHANNEL = 6,         /* its row, including retained_from */
    IM_CHANGE_STREAM = 7           /* text: the client_msg_no of a message whose stream ended */
};

struct im_change {
    uint8_t kind, list;
    struct wk_channel_key channel;
    uint64_t seq;
    wkim_slice uid, text;
    const struct wk_record *added; /* not stored: the message, if it is new */
};

/* The feed holds the positions floor < p <= last.  A reader below floor has missed changes. */
struct im_feed_head {
    bool on;
    uint64_t floor, last;
    uint64_t erased;     /* rows up to this position have left the store */
    uint64_t bytes;      /* of all rows ever written */
    uint64_t generation; /* of the newest copy */
};

struct im_changes {
    struct im_feed_head head;
    uint64_t unsearchable;   /* so many of the latest changes do not concern a search index */
    uint64_t epoch, history; /* of a cursor that a reader has found valid; history 0: none yet */
    const struct wk_call *checking; /* the read that may set these two */
    bool loaded, dirty;
    bool off; /* loaded, and the feed is off */
};

/* In apply: records the change with these members if the feed is on.  An error fails txn. */
#define IM_CHANGED(is, txn, ...)                                                                   \
    do {                                                                                           \
        if (!(is)->changes.off)                                                                    \
            im_changes_put(is, txn, &(struct im_change){ __VA_ARGS__ });                           \
    } while (0)
void im_changes_put(struct im_slot *is, struct wk_txn *txn, const struct im_change *change);
int im_changes_load(struct im_slot *is);                      /* fills is->changes */
void im_changes_save(struct im_slot *is, struct wk_txn *txn); /* writes the head */
void im_changes_erase(struct wk_txn *txn, uint32_t slot, uint64_t position);
enum wk_call_result im_epoch_get_handle(struct im_slot *is, struct wk_call *c);

/* The rest works on any thread and any replica. */
bool im_record_is_searchable(const struct wk_record *r); /* a stream, or perhaps a JSON object */
bool im_change_is_searchable(const struct im_change *change);
void im_change_encode(struct wk_buf *out, const struct im_change *change);
bool im_change_decode(struct im_change *out, wkim_slice in); /* borrows from `in` */
int im_changes_head(struct wk_store *s, uint32_t slot, struct im_feed_head *out);
/* Calls each() until it returns non-zero, which is returned.  Trimming runs meanwhile: the scan was
 * complete if `after` is not below the floor afterwards. */
typedef int (*im_change_each)(void *arg, uint64_t position, const struct im_change *change);
int im_changes_scan(struct wk_store *s, uint32_t slot, uint64_t after, im_change_each each,
                    void *arg);

/* 0 until a restore sets it, to the same value in all slots.  No command changes it. */
int im_epoch_get(struct wk_store *s, uint32_t slot, uint64_t *epoch);
void im_epoch_put(struct wk_txn *txn, uint32_t slot, uint64_t epoch);
/* From feature level 4 an import starts a content epoch, too.  The feed carries what is imported,
 * so its cursors keep the epoch of the last restore. */
void im_epoch_put_imported(struct wk_txn *txn, uint32_t slot, uint64_t epoch);
int im_feed_epoch_get(struct wk_store *s, uint32_t slot, uint64_t *epoch);
#endif
