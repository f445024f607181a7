/* Rows that a repair has removed from a replica, kept in files for a while (aside.c).  The calls
 * block. */
#ifndef WK_CLUSTER_ASIDE_H
#define WK_CLUSTER_ASIDE_H
#include "cluster/internal.h"

/* Appends a row to those for wk_aside_save.  The key is without its slot, as in a wk_part. */
void wk_aside_add(struct wk_buf *rows, uint8_t column, wkim_slice key, wkim_slice value);
/* `reported`: they may be the only copies of messages.  WKIM_ENOSPC: the folder has reached its
 * limit, or the disk has no room. */
int wk_aside_save(struct wk_cluster *c, uint32_t slot, const struct wk_buf *rows, bool reported);

/* For the verifier's thread. */
struct wk_aside_review {
    uint32_t reported_slots;
    uint64_t until_ms; /* Unix time at which the first of their files expires */
};
/* Deletes the files that have expired, and sets repair.has_aside of each slot. */
struct wk_aside_review wk_aside_review(struct wk_cluster *c);
/* Writes those rows whose keys are free, and gives new numbers to the other messages.  Nothing else
 * may write to the slot meanwhile. */
int wk_aside_put_back(struct wk_cluster *c, uint32_t slot);
#endif
