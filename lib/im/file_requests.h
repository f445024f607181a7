/* File ids, and the requests about files.  files/file_records.h explains their records. */
#ifndef WK_IM_FILE_REQUESTS_H
#define WK_IM_FILE_REQUESTS_H
#include <wkim/channel.h>
#include <wkim/file.h>

#include "im/request.h"

/* An id is three parts of 32 hexadecimal digits: uploader/channel/random.  The first two are the
 * start of a SHA-256 digest.  From level 4 on, the first digits of the third are the channel's last
 * seq at the upload.  In an older id they are random, which reads as a seq far in the future.
 * Messages hold ids for good, so none of this may change.
 *
 * The id of a file that gets a record ends with IM_FILE_RECORDED.  So when a restore has lost the
 * record, the file is not taken for one from the time before records. */
#define IM_FILE_RECORDED "4ec04d"
enum {
    IM_FILE_PART = 32,
    IM_FILE_CHANNEL_AT = IM_FILE_PART + 1,
    IM_FILE_RANDOM_AT = 2 * (IM_FILE_PART + 1),
    IM_FILE_SEQ_DIGITS = 12,
    IM_FILE_ID_BYTES = IM_FILE_RANDOM_AT + IM_FILE_PART,
};

#define IM_FILE_AVATARS "00000000000000000000000000000000" /* instead of a channel */

static inline bool im_is_file_id(wkim_slice id)
{
    bool valid = id.p && id.n == IM_FILE_ID_BYTES;

    for (size_t i = 0; valid && i < id.n; i++)
        valid = i % (IM_FILE_PART + 1) == IM_FILE_PART ? id.p[i] == '/'
                                                       : !!memchr("0123456789abcdef", id.p[i], 16);
    return valid;
}

static inline bool im_is_avatar_id(wkim_slice id)
{
    return im_is_file_id(id) && !memcmp(id.p + IM_FILE_CHANNEL_AT, IM_FILE_AVATARS, IM_FILE_PART);
}

/* `ids` has ids one after the other. */
static inline bool im_file_is_among(wkim_slice id, wkim_slice ids)
{
    for (size_t at = 0; at + IM_FILE_ID_BYTES <= ids.n; at += IM_FILE_ID_BYTES) {
        if (wk_slice_eq(id, wk_slice(ids.p + at, IM_FILE_ID_BYTES)))
            return true;
    }
    return false;
}

static inline bool im_file_had_record(wkim_slice id)
{
    const wkim_slice mark = WK_LIT(IM_FILE_RECORDED);

    return id.n == IM_FILE_ID_BYTES && memcmp(id.p + id.n - mark.n, mark.p, mark.n) == 0;
}

/* Avatars have a record from level 10. */
static inline bool im_is_recorded_avatar(wkim_slice id)
{
    return im_is_avatar_id(id) && im_file_had_record(id);
}

/* An avatar belongs to no channel, so its record has a key that its id alone leads to. */
static inline struct wk_channel_key im_avatar_key(wkim_slice id)
{
    return (struct wk_channel_key){ WKIM_CHANNEL_GROUP, id };
}

/* ids: those to be read, one after the other. */
#define IM_FILES_FIELDS(X) X(key, key) X(uid, uid) X(flag, upload) X(bytes, ids)
IM_REQUEST(im_files, IM_FILES_FIELDS)
/* The byte in the answer with which IM_FILES refuses a file, unless the join position hides it. */
enum im_file_refusal { IM_FILE_HIDDEN = 1, IM_FILE_HAS_ENDED, IM_FILE_NOT_SENT };

#define IM_FILE_TYPE_BYTES_MAX 255
#define IM_FILE_UNSENT_MS (7 * UINT64_C(86400000)) /* a declared file waits so long */

/* Stored, and written into bundles. */
enum im_file_state {
    IM_FILE_UPLOADED = 1,
    IM_FILE_DECLARED = 2,
    IM_FILE_CARRIED = 3,
    IM_FILE_ENDED = 4,
    IM_FILE_DELETING = 5, /* From here on, nothing brings the file back. */
    IM_FILE_DELETED = 6,  /* Its upload URL could still store the bytes again. */
    IM_FILE_ERASED = 7    /* Its uploader was erased, so it does not wait for files.deleteAfter. */
};

/* A file's record.  Stored values begin with a format, and each of these layouts ends where its
 * bytes do, so a later feature level can append fields.
 *
 * upload_until_ms   no upload with its URL can finish later
 * since_ms          when it ended; 0 until the leader has noted that.  While it is being deleted,
 *                   the time of the last attempt that failed
 * holds             how many profiles or reports hold it (files/file_holds.c); from level 10
 * messages          how many carry it
 * newest_seq        no later message has carried it
 * carried_until_ms  by then all that have carried it have expired; UINT64_MAX: one has no limit
 * last_seq          the message with which it ended, if any.  That carried it in the versions below
 *                   last_version */
/* clang-format off */
#define IM_FILE_FORMAT 1
#define IM_FILE_FIELDS(X) \
    X(u8, format) X(key, key) X(u8, state) X(varint, bytes) X(str, content_type) \
    X(varint, created_ms) X(varint, upload_until_ms) X(varint, since_ms) X(tag1, holds) \
    X(varint, messages) X(varint, newest_seq) X(varint, carried_until_ms) X(varint, last_seq) \
    X(varint, last_version)
IM_REQUEST(im_file, IM_FILE_FIELDS)

/* A slot's files.  `changes` grows with every change of a record, so the queues need no scan
 * while it stays. */
#define IM_FILE_TOTALS_FIELDS(X)                                                                   \
    X(u8, format) X(varint, files) X(varint, bytes) X(varint, deleting) X(varint, changes)
IM_REQUEST(im_file_totals, IM_FILE_TOTALS_FIELDS)

/* A stray is a file whose record a restore has lost.  Its id does not tell its channel, so it has a
 * record with an empty key, in the last slot.  That record only counts the file, and lets it be
 * deleted. */
static inline bool im_file_is_stray(const struct im_file *f)
{
    return !f->key.id.n;
}

/* Whether a message, a profile or a report holds the file, so that its absence is a loss. */
static inline bool im_file_is_needed(wkim_slice id, const struct im_file *f)
{
    const bool awaits_deletion = f->state == IM_FILE_ENDED || f->state == IM_FILE_ERASED;

    return f->state == IM_FILE_CARRIED || (awaits_deletion && f->holds && !im_is_avatar_id(id));
}

/* Makes a record unless there is one.  An import also names a message that carries the file.
 * With the state 0, it only adds that message to a record that is there.  With an empty key, it
 * has a stray deleted. */
#define IM_FILE_ADD_FIELDS(X) \
    X(key, key) X(str, id) X(u8, state) X(varint, bytes) X(str, content_type) \
    X(varint, created_ms) X(varint, upload_until_ms) X(varint, ended_ms) X(varint, seq)
IM_REQUEST(im_file_add, IM_FILE_ADD_FIELDS)

/* An effect, from level 10.  `place` leads to the slot of the record, as a uid does to its own.
 * `holder` is the key of a profile, or the id of a report. */
#define IM_FILE_HOLD_FIELDS(X) X(str, place) X(str, id) X(str, holder) X(flag, begins)
IM_REQUEST(im_file_hold, IM_FILE_HOLD_FIELDS)
#define IM_REPORT_FILES_MAX 100 /* A report holds at most so many. */

/* What IM_FILE_GET may answer with WKIM_ENOTFOUND. */
#define IM_FILE_MISSING_FIELDS(X) X(flag, may_be_stray)
IM_REQUEST(im_file_missing, IM_FILE_MISSING_FIELDS)

/* erased: its uploader is being erased.  Otherwise somebody has asked for its deletion. */
#define IM_FILE_END_FIELDS(X) X(str, id) X(flag, erased)
IM_REQUEST(im_file_end, IM_FILE_END_FIELDS)

/* uid is empty for the back-end.  The page begins in the message from_seq, or with 0 in the newest,
 * and leaves out the first `skip` files of that message. */
#define IM_FILE_LIST_FIELDS(X) \
    X(key, key) X(str, uid) X(u8, kind) X(varint, from_seq) X(varint, skip) X(varint, limit)
IM_REQUEST(im_file_list, IM_FILE_LIST_FIELDS)
#define IM_FILE_LISTED_FIELDS(X) \
    X(str, id) X(str, content_type) X(varint, bytes) X(str, from_uid) X(u64, message_id) \
    X(varint, seq) X(varint, timestamp_ms)
IM_REQUEST(im_file_listed, IM_FILE_LISTED_FIELDS)

/* Where the next page begins; from_seq is 0 after the last one.  The peer protocol carries it
 * beside the answer's bytes, and only these two functions know that. */
struct im_file_cursor {
    uint64_t from_seq, skip;
};

static inline void im_file_cursor_put(struct wk_call *answer, struct im_file_cursor next)
{
    answer->number[0] = next.from_seq;
    answer->number[1] = next.skip;
}

static inline struct im_file_cursor im_file_cursor_of(const struct wk_call *answer)
{
    return (struct im_file_cursor){ .from_seq = answer->number[0], .skip = answer->number[1] };
}

/* The leader's settings.  after_ms is files.deleteAfter, and 0 keeps the bytes. */
/* Unless `resume` is empty, it has (str key)*: only their queues are read, each from that key. */
#define IM_FILES_DUE_FIELDS(X) X(varint, after_ms) X(flag, deletes_erased) X(str, resume)
IM_REQUEST(im_files_due, IM_FILES_DUE_FIELDS)

/* One change that was due.  `entry` is the key of the queue row that has led to it.  The step has
 * no effect if that row no longer stands for the record's state. */
#define IM_FILE_STEP_FIELDS(X) X(u8, action) X(str, entry) X(varint, now_ms) X(varint, seq)
IM_REQUEST(im_file_step, IM_FILE_STEP_FIELDS)
/* clang-format on */

/* Part of the log. */
enum im_file_action {
    IM_FILE_STEP_DROP = 1,    /* The queue row is stale. */
    IM_FILE_STEP_RELEASE = 2, /* The message of the row has expired. */
    IM_FILE_STEP_KEEP = 3,    /* That message never expires, because it is a guest's. */
    IM_FILE_STEP_END = 4,     /* The file has ended at now_ms. */
    IM_FILE_STEP_LINK = 5,    /* The message seq carries it after all. */
    IM_FILE_STEP_DELETE = 6,  /* The decision to delete its bytes. */
    IM_FILE_STEP_DELETED = 7, /* They were deleted by a request that began at now_ms. */
    IM_FILE_STEP_FAILED = 8   /* That has failed, so the file goes to the end of its queue. */
};
#endif
