/* Attachments: the node signs URLs, and clients move the bytes themselves.  Call rules: node.h.
 * Channels are named as in message.h.  The calls need feature level 3, and return WKIM_ECONFIG
 * without files.s3.publicUrl or files.dir.  The node never contacts a bucket.  A folder is served
 * by the client API of a service, so a plain node also needs files.publicUrl.  While the folder
 * cannot be used, the calls may return WKIM_EBUSY, and an upload also WKIM_ENOSPC. */
#ifndef WKIM_FILE_H
#define WKIM_FILE_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

#define WKIM_FILE_LINKS_MAX 100
#define WKIM_FILE_NAME_BYTES_MAX 1024
#define WKIM_FILE_PREFIX_BYTES 34 /* with the NUL */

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
/* Answers a wkim_file with a GET URL for each id, or WKIM_EDENIED unless login_uid may read the
 * channel, or if a file belongs to a message from before the user joined (feature level 4).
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

#ifdef __cplusplus
}
#endif
#endif
