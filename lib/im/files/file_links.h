/* Which messages carry which files (file_records.h has the rows).
 *
 * A message carries a file if its payload or its file_ids have the id when it is sent, edited or
 * imported, and it is from the uploader or the back-end.  Messages are removed by number, without
 * being read, so a second table lists the files by message.  A file ends with its last message.
 *
 * A payload without an id of its own channel costs one pass over its bytes, and no read. */
#ifndef WK_IM_FILES_FILE_LINKS_H
#define WK_IM_FILES_FILE_LINKS_H
#include "im/files/file_records.h"

/* Who has written a payload.  A stored message does not say whether that was the back-end. */
enum im_origin {
    IM_FROM_USER,
    IM_FROM_BACKEND,
    IM_FROM_IMPORT,   /* The bundle's records name the messages that the back-end has sent. */
    IM_FROM_RECOVERY, /* Nothing names them, so in doubt the message keeps the file. */
    IM_FROM_PROOF     /* It is known that the message carries the file. */
};

/* ---- any thread ------------------------------------------------------------------------------ */

/* Finds the next id in a text, and moves *text on.  JSON, URLs and HTML escape a slash in many
 * ways, so any few bytes may stand for one. */
bool im_file_id_next(wkim_slice *text, uint8_t id[IM_FILE_ID_BYTES]);
/* Whether the message has the id, and is not recalled. */
bool im_file_is_named(wkim_slice id, const struct wk_record *r);

/* What the leader sets the time_in_doubt of a send or an edit to. */
bool im_files_doubt_time(const struct im *im, wkim_slice payload, wkim_slice file_ids);

/* Appends the ids, one after the other, that a report of this message holds.  Those are the files
 * that it carries, as far as the message itself tells, and not those that it only quotes. */
void im_files_of_report(struct wk_buf *ids, const struct wk_channel_key *key,
                        const struct wk_record *message);

/* One file in a row of IM_TABLE_MESSAGE_FILES. */
struct im_message_file {
    uint8_t kind;
    wkim_slice id;
};
wkim_slice im_message_files_key(struct wk_key *k, const struct wk_channel_key *key, uint8_t kind,
                                uint64_t seq);
/* Sets *files to the start of the row's files.  An empty row has none.  WKIM_ECORRUPT. */
int im_message_files_open(struct wk_cursor *files, wkim_slice row);
bool im_message_files_next(struct wk_cursor *files, struct im_message_file *out);
/* Calls each() for the committed carriers from `from` to `to`, the newest first, until it returns
 * non-zero, which is returned. */
int im_file_carriers_scan(struct wk_store *store, uint32_t slot, wkim_slice id, uint64_t from,
                          uint64_t to, int (*each)(void *arg, uint64_t seq), void *arg);

/* ---- in apply -------------------------------------------------------------------------------- */

void im_files_prefetch(struct im_slot *is, const struct wk_record *r); /* for im_files_put */
/* For a new message. */
int im_files_put(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                 const struct wk_record *r, enum im_origin origin);
/* For an edit or a recall.  The message keeps those of its files whose ids it still has. */
int im_files_replace(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch,
                     const struct wk_record *r, enum im_origin origin);
/* The messages from first to last are gone. */
int im_files_forget(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                    uint64_t first, uint64_t last);
/* Makes a stored message carry the file, unless it is gone or lacks the id. */
int im_file_link(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                 wkim_slice id, uint64_t seq);
/* Applies the part of an effect that begins or ends holds (file_holds.c). */
int im_file_holds_apply(struct im_slot *is, struct wk_txn *txn, wkim_slice part);
/* Brings the file's record, if it has one, into line with its holds. */
int im_file_follow_holds(struct im_slot *is, struct wk_txn *txn, wkim_slice id);
#endif
