/* The label of an attachment is the file ID.type beside it.  It has the content type, and usually
 * the digest of the bytes.  Folders, backups and bundles all have the same labels.
 *
 * `folder` and `id` are as for openat.  The calls that take them block, and return 0 or an errno.
 */
#ifndef WK_BACKUP_LABEL_H
#define WK_BACKUP_LABEL_H
#include <sys/stat.h>
#include "im/file_requests.h"

#define WK_LABEL_ENDING ".type"
#define WK_LABEL_BYTES_MAX (IM_FILE_TYPE_BYTES_MAX + 64)

/* It guards against damage, and not against an attacker. */
struct wk_digest {
    uint64_t hash, bytes;
};
static inline bool wk_digest_eq(struct wk_digest a, struct wk_digest b)
{
    return a.hash == b.hash && a.bytes == b.bytes;
}

/* Takes a digest piece by piece.  It begins as zeros. */
struct wk_hasher {
    void *state;
    uint64_t bytes;
};
bool wk_hasher_add(struct wk_hasher *h, wkim_slice bytes); /* It returns false without memory. */
struct wk_digest wk_hasher_end(struct wk_hasher *h);       /* This frees it. */

enum wk_label_kind {
    WK_LABEL_ABSENT,
    WK_LABEL_PLAIN, /* It has only the type. */
    WK_LABEL_DIGEST,
    WK_LABEL_DAMAGED
};
struct wk_label {
    enum wk_label_kind kind;
    struct wk_digest digest; /* This is set for WK_LABEL_DIGEST. */
    struct timespec written; /* This is set by wk_label_read. */
    size_t n;
    char text[WK_LABEL_BYTES_MAX + 1]; /* The stored bytes.  As a string, they are the type. */
};
void wk_label_parse(struct wk_label *l, wkim_slice stored);
/* Gives a label that is absent or plain its digest, in memory. */
void wk_label_set_digest(struct wk_label *l, struct wk_digest digest);
/* A label that is not there is no error. */
int wk_label_read(int folder, const char *id, struct wk_label *out);
/* As wk_label_set_digest, and adds the digest to the stored label.  It does not sync that. */
int wk_label_store_digest(int folder, const char *id, struct wk_label *l, struct wk_digest digest);

/* Whether the file was written after its label, which no upload and no copier does. */
bool wk_label_is_outdated(const struct wk_label *l, const struct stat *file);

/* These read to the end. */
int wk_digest_read(int fd, struct wk_digest *out);
int wk_digest_of(int folder, const char *id, struct wk_digest *out);
/* Reads the label and the file.  It returns EBADMSG if either is damaged, and 0 also if the label
 * has no digest. */
int wk_label_verify(int folder, const char *id);

/* Chooses the files that one pass reads.  Set `round` to a number that grows by one each pass. */
struct wk_share {
    uint64_t round;
    uint64_t files, bytes; /* These count what was chosen out of turn. */
};
bool wk_share_takes(struct wk_share *s, const char *id, const struct stat *file,
                    const struct wk_label *l);
#endif
