/* Rows that a repair has removed from a replica, kept in files for a while (aside.c).  The calls
 * block. */
#ifndef WK_CLUSTER_ASIDE_H
#define WK_CLUSTER_ASIDE_H
#include "cluster/cluster.h"

#define WK_ASIDE_NAME_BYTES 64

/* The rows that a repair or a merge takes away from one part. */
struct wk_removed {
    struct wk_buf rows;
    bool has_messages; /* that may exist nowhere else, so the verdict reports them */
    bool cannot_save;  /* so messages stay in the store */
};

/* Appends a row to those for wk_aside_save.  The key is without its slot, as in a wk_part. */
void wk_aside_add(struct wk_buf *rows, uint8_t column, wkim_slice key, wkim_slice value);
/* WKIM_ENOSPC: the folder has reached its limit, or the disk has no room.  It logs the result
 * unless *logged is set, and sets that. */
int wk_aside_save(const struct wk_slot *s, const struct wk_removed *removed, bool *logged);
int wk_aside_save_review(struct wk_cluster *c, uint32_t slot, const struct wk_buf *text,
                         char name[WK_ASIDE_NAME_BYTES]);

/* For the verifier's thread. */
struct wk_aside_review {
    uint32_t reported_slots, review_lists;
    uint64_t until_ms; /* Unix time at which the first of their files expires */
};
/* Deletes the files that have expired, and sets repair.has_aside of each slot. */
struct wk_aside_review wk_aside_review(struct wk_cluster *c);

/* The files of one slot that have not been put back, the oldest first. */
struct wk_aside_files {
    struct wk_cluster *cluster;
    struct wk_buf list; /* the caller frees it */
};
struct wk_aside_row {
    wkim_slice key, value; /* as in a wk_part */
    bool reported;         /* of a message: it may exist nowhere else; if not, it was deleted */
};
typedef int (*wk_aside_each)(void *user, const struct wk_aside_row *row);
int wk_aside_list(struct wk_aside_files *out, struct wk_cluster *c, uint32_t slot);
int wk_aside_read(struct wk_aside_files *files, wk_aside_each each, void *user);
/* The files that could be read stay until they expire, but are no longer reported or listed. */
int wk_aside_retire(const struct wk_aside_files *files);
#endif
