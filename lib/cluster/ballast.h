/* The file BALLAST holds space that the node gets back when another program has filled the disk. */
#ifndef WK_CLUSTER_BALLAST_H
#define WK_CLUSTER_BALLAST_H
#include "cluster/space.h"

/* Deletes it if the start needs the space.  Call it before any other write.  It needs no lock:
 * a node that runs on the folder makes the file again. */
void wk_ballast_start(const char *dir);
/* Sizes it for the node's data.  With `release`, it keeps only what the next start needs. */
void wk_ballast_adjust(const char *dir, const struct wk_space_usage *u, uint64_t table_bytes,
                       bool release);
#endif
