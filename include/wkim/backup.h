/* Backup of a node that runs, and a new data directory made from it.
 *
 * A backup is a folder with one file for each node that wrote into it, node-<id>.backup.  It holds
 * all that slots store (messages, channels, lists, conversations, tokens, webhooks not delivered
 * yet), compressed and with checksums, but not encrypted.  It holds no configuration.
 *
 * A node of a cluster saves the slots of which it has a replica.  Those are all, unless there are
 * more nodes than replicas: then ask other nodes, too, and put their files into one folder. */
#ifndef WKIM_BACKUP_H
#define WKIM_BACKUP_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct wkim_backup {
    size_t size;
    uint64_t unix_ms;    /* all that was acknowledged before this time is in it */
    uint64_t bytes;      /* of its files */
    uint32_t slots;      /* that it holds */
    uint32_t slot_count; /* that there are: cluster.slotCount */
} wkim_backup;
WKIM_API const wkim_backup *wkim_reply_backup(const wkim_reply *r);
/* Writes this node's file into the folder `dir`, which is made if it is missing; the node goes
 * on serving.  Call rules: node.h.  The answer, wkim_backup, comes when the file is on disk.  It
 * holds all that any node acknowledged in these slots before the call.  Or the answer is, and no
 * file is left:
 *   WKIM_EEXIST     the folder has a file of this node already, which stays
 *   WKIM_ENOLEADER, WKIM_ETIMEOUT  a slot does not serve, or its replica here lags for 30 s
 *   WKIM_ENOTFOUND  this node has no replicas
 *   WKIM_ESTOPPED   the node stops;  WKIM_ENOSPC, WKIM_EIO
 * At once WKIM_EBUSY: another backup of this node is under way. */
WKIM_API int wkim_node_backup(wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag);

/* The next two need no node, block until all is read, and may run on any thread.  `out` may be
 * NULL. */

/* Whether the backup can be restored; changes nothing.  WKIM_ENOTFOUND: there is none, or it lacks
 * slots; WKIM_ECORRUPT: unfinished or damaged; WKIM_EINVAL: files of different clusters;
 * WKIM_EVERSION: of a newer library. */
WKIM_API int wkim_backup_check(const char *dir, wkim_backup *out);
/* Checks the backup as above, then makes data_dir (the key dataDir) from it.  WKIM_EEXIST: data_dir
 * has data, which are never overwritten.  A restore that was cut off leaves a directory on which no
 * node starts.
 *
 * The result is the data of a node alone, with any id and as many slots as before; empty nodes
 * may join it.  It is no member of the old cluster: a member that lost its disk needs no backup, it
 * joins again with an empty directory. */
WKIM_API int wkim_backup_restore(const char *dir, const char *data_dir, wkim_backup *out);

#ifdef __cplusplus
}
#endif
#endif
