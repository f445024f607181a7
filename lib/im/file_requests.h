/* File ids, and the request that checks access to them. */
#ifndef WK_IM_FILE_REQUESTS_H
#define WK_IM_FILE_REQUESTS_H
#include "im/request.h"

/* An id is three parts of 32 hexadecimal digits: uploader/channel/random.  The first two are the
 * start of a SHA-256 digest.  From level 4 on, the first digits of the third are the channel's last
 * seq at the upload.  In an older id they are random, which reads as a seq far in the future.
 * Messages hold ids for good, so none of this may change. */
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

/* ids: those to be read, one after the other. */
#define IM_FILES_FIELDS(X) X(key, key) X(uid, uid) X(flag, upload) X(bytes, ids)
IM_REQUEST(im_files, IM_FILES_FIELDS)
#endif
