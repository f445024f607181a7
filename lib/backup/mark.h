/* The mark of a folder or bucket (node/files/claim.c), and the note that a restore leaves beside
 * it. Any thread.  The calls with a `root` block. */
#ifndef WK_BACKUP_MARK_H
#define WK_BACKUP_MARK_H
#include "base/buf.h"

#define WK_MARK_NAME "meta/owner"
#define WK_MARK_DAMAGED 1 /* No real id has this value. */
#define WK_CLAIM_LEASE_S 3600
/* The writer of a mark with a lower level may have rolled back to a release that renews nothing. */
#define WK_MARK_PROMISING_LEVEL 9

/* The mark in the folder or bucket.  No id is 0. */
struct wk_owner_mark {
    uint64_t place, owner;
    uint64_t renewals;  /* as in the owner's record when it wrote this */
    uint64_t beat;      /* Each renewal draws it at random. */
    uint64_t rival;     /* This cluster says that the place is its own, unless it is 0. */
    uint64_t dismissed; /* The operator has decided against this cluster, unless it is 0. */
    uint64_t lease_s;   /* The owner renews the mark many times within this time. */
    uint64_t level;     /* This was the owner's feature level. */
};
void wk_mark_format(struct wk_buf *out, const struct wk_owner_mark *m);
/* Text that is no mark gives a mark of no known place and owner. */
struct wk_owner_mark wk_mark_parse(const char *text);

/* A restore fills a folder that another cluster has begun, and tells the restored one so.  The note
 * holds only while the mark has that beat, because a renewal shows that the other cluster lives. */
enum wk_filled {
    WK_FILLED_NOT,
    WK_FILLED_BESIDE, /* The other cluster may have files there. */
    WK_FILLED_VACANT  /* The restore found no file there. */
};
/* `beat` is 0 for a folder without a mark.  The first returns false, and leaves the cause in errno.
 */
bool wk_filled_put(const char *root, uint64_t beat, enum wk_filled how);
enum wk_filled wk_filled_get(const char *root, uint64_t beat);
void wk_filled_drop(const char *root, uint64_t beat);
#endif
