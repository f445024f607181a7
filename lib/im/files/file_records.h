/* The records of attachments, from feature level 8.  They lie in the slot of their channel, so they
 * change in the same transaction as its messages (file_links.h).
 *
 *   Table          Key                         Value
 *   FILE           id                          im_file
 *   FILE_CARRIER   id, u64 seq                 im_file_carrier
 *   MESSAGE_FILES  channel, u8 kind, u64 seq   u8 format, (u8 kind, id)*: all files of the message.
 *                                              It has a row for WKIM_FILE_ANY and one for each kind
 *   FILE_QUEUE     u8 queue, u64 time, id      u8 format.  A row for a message that will expire
 *                                              has its u64 seq after the id
 *   FILE_HOLD      id, digest of the holder    im_file_holds, which is 1.  The row of the id alone
 *                                              has the sum (file_holds.c)
 *   FILE_TOTALS    (empty)                     im_file_totals
 *
 * Whatever depends on a clock or on the configuration waits in a queue.  The leader finds what is
 * due there (calls/file_due.c), and puts its decisions into the log as steps.  The table `moves`
 * in file_records.c has all changes of a state, and im_file_save checks each.  The usual way is:
 *
 *   UPLOADED, DECLARED -> CARRIED -> ENDED -> DELETING -> DELETED -> (no record)
 *
 * What always holds:
 *   - A record has the one queue row that its state implies, or none, and counts in the totals
 *     unless it is DELETED.  im_file_save alone writes all three.
 *   - Bytes are deleted only for a record that is DELETING or DELETED, and no command leads back
 *     from there. */
#ifndef WK_IM_FILES_FILE_RECORDS_H
#define WK_IM_FILES_FILE_RECORDS_H
#include "im/file_requests.h"
#include "im/internal.h"
#include "store/key.h"

/* expires_ms is 0 for a message without a time limit. */
#define IM_FILE_CARRIER_FIELDS(X) X(u8, format) X(varint, expires_ms)
IM_REQUEST(im_file_carrier, IM_FILE_CARRIER_FIELDS)

#define IM_FILE_HOLDS_FIELDS(X) X(u8, format) X(varint, holds)
IM_REQUEST(im_file_holds, IM_FILE_HOLDS_FIELDS)

/* Stored. */
enum im_file_queue {
    IM_FILE_QUEUE_TIMERS = 1, /* A week is over, a message expires, or an end has no time yet. */
    IM_FILE_QUEUE_ENDED = 2,
    IM_FILE_QUEUE_ERASED = 3,
    IM_FILE_QUEUE_DELETIONS = 4,
    IM_FILE_QUEUES
};

/* The key of a queue row.  seq is 0 unless the row is about a message. */
struct im_file_entry {
    uint8_t queue;
    uint64_t time_ms, seq;
    wkim_slice id;
};

/* ---- any thread ------------------------------------------------------------------------------ */

/* The first two parts of an id, without a NUL. */
void im_file_uploader_part(char out[IM_FILE_PART], wkim_slice uid);
void im_file_channel_part(char out[IM_FILE_PART], const struct wk_channel_key *key);
bool im_file_is_uploader(wkim_slice id, wkim_slice uid);
/* The channel's last seq at the upload. */
uint64_t im_file_upload_seq(wkim_slice id);
enum wkim_file_kind im_file_kind(wkim_slice content_type);

/* These borrow from the row, and return WKIM_ECORRUPT for one that does not decode. */
int im_file_parse(struct im_file *out, wkim_slice row);
int im_file_entry_parse(struct im_file_entry *out, wkim_slice key);
/* Reads a committed record into *row, from which *out borrows.  WKIM_ENOTFOUND. */
int im_file_stored(struct wk_store *store, uint32_t slot, wkim_slice id, struct wk_buf *row,
                   struct im_file *out);
/* Zeros if the slot has never had a file. */
int im_file_totals_stored(struct wk_store *store, uint32_t slot, struct im_file_totals *out);
/* The queue row that the record's state implies.  Its queue is 0 if there is none. */
struct im_file_entry im_file_entry_of(wkim_slice id, const struct im_file *f);
bool im_file_entry_is_current(const struct im_file_entry *e, const struct im_file *f);
wkim_slice im_file_entry_key(struct wk_key *k, const struct im_file_entry *e);
/* The time from which the first row of a queue counts; UINT64_MAX if the queue is empty. */
int im_file_queue_head(struct wk_store *store, uint32_t slot, enum im_file_queue queue,
                       uint64_t *time_ms);

/* ---- in apply -------------------------------------------------------------------------------- */

/* As im_file_stored and im_file_totals_stored, with the changes of the round. */
int im_file_current(struct im_slot *is, wkim_slice id, struct wk_buf *row, struct im_file *out);
int im_file_totals_current(struct im_slot *is, struct im_file_totals *out);
/* Replaces the record.  `before` is NULL for a new one, and `after` is NULL to remove it. */
int im_file_save(struct im_slot *is, struct wk_txn *txn, wkim_slice id,
                 const struct im_file *before, const struct im_file *after);
void im_file_entry_put(struct im_slot *is, struct wk_txn *txn, const struct im_file_entry *e);
void im_file_entry_delete(struct im_slot *is, struct wk_txn *txn, const struct im_file_entry *e);

/* file_commands.c */
int im_file_add_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_file_end_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_file_steps_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
#endif
