/* Attachments: the node signs URLs, and clients move the bytes themselves.  Call rules: node.h.
 * Channels are named as in message.h.  The calls return WKIM_ECONFIG without files.s3.publicUrl or
 * files.dir.  A folder is served by the client API of a service, so a plain node needs
 * files.publicUrl for the calls that give URLs.  While the folder cannot be used, the calls may
 * return WKIM_EBUSY, and an upload also WKIM_ENOSPC.
 *
 * The node keeps a record of each file of a channel.  A message carries a file if its payload or
 * its file_ids have the id, and it is from the uploader or the back-end.  The file ends with the
 * last such message.  Users then get no link, and files.deleteAfter says when its bytes go. */
#ifndef WKIM_FILE_H
#define WKIM_FILE_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_FILE_LINKS_MAX 100
#define WKIM_FILE_NAME_BYTES_MAX 1024
#define WKIM_FILE_PREFIX_BYTES 34 /* with the NUL */
#define WKIM_FILE_ID_BYTES 99     /* with the NUL */
#define WKIM_FILE_PAGE_MAX 100

typedef struct wkim_file {
    size_t size;
    wkim_slice file_id; /* the object's key; messages hold this, never the URL */
    wkim_slice url;
    uint64_t expires_ms; /* Unix time */
} wkim_file;
/* Owned by the reply; NULL beyond wkim_reply_count. */
WKIM_API const wkim_file *wkim_reply_file(const wkim_reply *r, size_t i);

/* Answers a new wkim_file, or WKIM_EDENIED unless login_uid may send to the channel.  Its URL takes
 * one PUT of exactly `bytes` bytes with that Content-Type and, unless
 * files.s3.conditionalWrites is off, "If-None-Match: *".  WKIM_ETOOBIG: more than files.maxSize.
 * The bytes count against the user's files.bytesPerDay; beyond it the answer is WKIM_EDENIED with
 * the wkim_reply_refusal "budget_exceeded". */
WKIM_API int wkim_file_upload(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, uint64_t bytes, wkim_slice content_type,
                              wkim_queue *q, uint64_t tag);

typedef struct wkim_upload {
    size_t size;
    wkim_slice login_uid, channel_id, content_type;
    uint64_t bytes;
    uint8_t channel_type;
    /* 1: a stored message will have the id in its payload or file_ids.  Until then only the
     * uploader gets links, and after a week without that message the file ends. */
    uint8_t for_message;
    uint8_t reserved[6];
} wkim_upload;
/* As wkim_file_upload, with the options of a wkim_upload. */
WKIM_API int wkim_file_upload_with(wkim_node *n, const wkim_upload *upload, wkim_queue *q,
                                   uint64_t tag);

/* Answers a wkim_file with a GET URL for each id, or WKIM_EDENIED unless login_uid may read the
 * channel, or if a file belongs to a message from before the user joined.  For a file that has
 * ended, the wkim_reply_refusal is "file_ended".
 * Returns WKIM_EDENIED for an id of another channel, and WKIM_EINVAL for a malformed one. */
WKIM_API int wkim_file_links(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, const wkim_slice *file_ids, size_t n_file_ids,
                             wkim_queue *q, uint64_t tag);
/* The same, with the names under which browsers save the files: one for each id, or none at all.
 * A name is UTF-8 of at most WKIM_FILE_NAME_BYTES_MAX bytes, and may be empty. */
WKIM_API int wkim_file_links_named(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                   uint8_t channel_type, const wkim_slice *file_ids,
                                   size_t n_file_ids, const wkim_slice *names, size_t n_names,
                                   wkim_queue *q, uint64_t tag);
/* Writes the prefix of all objects that uid has uploaded.  out has WKIM_FILE_PREFIX_BYTES. */
WKIM_API void wkim_file_prefix(wkim_slice uid, char *out);

/* By the start of the content type: "image/", "video/", "audio/", or anything else. */
enum wkim_file_kind {
    WKIM_FILE_ANY = 0,
    WKIM_FILE_IMAGE = 1,
    WKIM_FILE_VIDEO = 2,
    WKIM_FILE_AUDIO = 3,
    WKIM_FILE_OTHER = 4
};
enum wkim_file_state {
    WKIM_FILE_UNRECORDED = 0, /* an older file or avatar, or one that has long been deleted */
    WKIM_FILE_UPLOADED = 1,   /* its upload was signed, and no message has carried it */
    WKIM_FILE_DECLARED = 2,   /* the same, but it is for a message */
    WKIM_FILE_CARRIED = 3,
    WKIM_FILE_ENDED = 4,    /* users get no link, and its bytes are still there */
    WKIM_FILE_DELETING = 5, /* its bytes go at once */
    WKIM_FILE_DELETED = 6
};
typedef struct wkim_file_info {
    size_t size;
    wkim_slice file_id, content_type;
    uint64_t bytes;
    /* Only in a list: the message that carries the file. */
    wkim_slice from_uid;
    int64_t message_id;
    uint64_t message_seq, timestamp_ms;
    /* Only from wkim_file_get: a GET URL, unless the file is deleted, and when it expires. */
    wkim_slice url;
    uint64_t expires_ms;
    uint8_t state; /* enum wkim_file_state */
    uint8_t reserved[7];
} wkim_file_info;
/* Owned by the reply; NULL beyond wkim_reply_count. */
WKIM_API const wkim_file_info *wkim_reply_file_info(const wkim_reply *r, size_t i);

/* Lists the files of the messages that login_uid may see, the newest message first.  A file comes
 * once for each message that carries it.  An empty login_uid is the back-end (see wkim_as_user),
 * which sees all, and names a direct chat "a@b".  kind is an enum wkim_file_kind.  cursor is empty
 * or that of the last wkim_page.  A limit of 0 means 50, and one above WKIM_FILE_PAGE_MAX counts as
 * that.  Answers wkim_file_info and a wkim_page, which may be short although there is more, or
 * WKIM_EDENIED unless the user may read the channel. */
WKIM_API int wkim_file_list(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                            uint8_t channel_type, uint8_t kind, wkim_slice cursor, uint32_t limit,
                            wkim_queue *q, uint64_t tag);
/* For the back-end and for moderators: it asks no access rule, and signs a link also for a file
 * that has ended.  Answers one wkim_file_info; without a record, that has only the id and the URL.
 * It may ask every slot, because an id does not name its channel. */
WKIM_API int wkim_file_get(wkim_node *n, wkim_slice file_id, wkim_queue *q, uint64_t tag);
/* Ends the file, whatever carries or holds it, and has its bytes deleted at once, regardless of
 * files.deleteAfter.  The answer comes when that decision is stored, and wkim_file_get shows the
 * progress.  Answers WKIM_ENOTFOUND if the file has no record, unless a restore has lost it, or it
 * is an older avatar. */
WKIM_API int wkim_file_delete(wkim_node *n, wkim_slice file_id, wkim_queue *q, uint64_t tag);

/* These two are for a node in this process that has files.dir, and need no client API.  They block
 * while the folder works, and return WKIM_ECONFIG on a node without one.
 *
 * This one stores upload->bytes bytes as a new file, and writes its id into file_id, which has
 * WKIM_FILE_ID_BYTES.  It returns WKIM_OK when the file is synced to the disk.  Otherwise it
 * returns what wkim_file_upload would return or answer, with the cause in wkim_last_error. */
WKIM_API int wkim_file_store(wkim_node *n, const wkim_upload *upload, const void *data,
                             char *file_id);
/* Reads up to cap bytes from `offset` on, and returns how many; fewer than cap only at the end of
 * the file.  Returns WKIM_EDENIED where wkim_file_links would refuse login_uid, and WKIM_ENOTFOUND
 * if the bytes are not there.  An empty login_uid is the back-end (see wkim_as_user).  It may read
 * any file of the channel, or with an empty channel_id any file at all. */
WKIM_API wkim_ssize wkim_file_read(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                   uint8_t channel_type, wkim_slice file_id, uint64_t offset,
                                   void *out, size_t cap);

#ifdef __cplusplus
}
#endif
#endif
