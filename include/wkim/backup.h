/* Backup of a running cluster, and a new data directory made from it (docs/operations/backup.md).
 *
 * A backup is one file, node-<id>.backup in a folder, or the same bytes as a stream.  It holds all
 * that slots store (messages, channels, lists, conversations, tokens, webhooks not delivered yet),
 * compressed and with checksums, but not encrypted.  It holds no configuration.  The attachments
 * of files.dir are saved beside it, in the subfolder `files`, each with its digest.  A backup that
 * leaves any out does not count as the last good one.  A bucket is never saved, and that counts.
 *
 * Any node saves all slots, also those of which it has no replica. */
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
    uint64_t messages;   /* that it holds; 0 while it is still being read */
} wkim_backup;
WKIM_API const wkim_backup *wkim_reply_backup(const wkim_reply *r);
/* Writes this node's file and the attachments into `dir`, which is made if it is missing; the node
 * goes on serving.  Call rules: node.h.  The answer, wkim_backup, comes when all is on disk.  It
 * holds all that any node acknowledged in these slots before the call.  Or the answer is, and no
 * file is left:
 *   WKIM_EEXIST     the folder has a file of this node already, which stays
 *   WKIM_ENOLEADER, WKIM_ETIMEOUT  a slot does not serve or lags for 30 s, or a node was lost
 *   WKIM_ENOSPC     the file would not leave storage.reserve free
 *   WKIM_ESTOPPED   the node stops;  WKIM_EIO
 * If only the attachments fail, with WKIM_ENOSPC or WKIM_EIO, the error says where the file is.
 * After a failure, the verdict has backup_failed until a later backup succeeds.
 * At once WKIM_EBUSY: another backup of this node is under way. */
WKIM_API int wkim_node_backup(wkim_node *n, const char *dir, wkim_queue *q, uint64_t tag);

/* Where the attachments are that a call has left out. */
enum wkim_left_out {
    WKIM_LEFT_OUT_NOTHING = 0,
    WKIM_LEFT_OUT_FOLDER = 1, /* in files.dir, or for a restore in the backup */
    WKIM_LEFT_OUT_BUCKET = 2  /* the configuration has a bucket, which is never saved or restored */
};
/* What a backup, a check, a restore or an export has done with the attachments. */
typedef struct wkim_backup_files {
    size_t size;
    uint64_t files, bytes; /* that it has saved, found or restored */
    uint64_t copied;       /* of those files; the target or the previous backup had the others */
    uint64_t missing;      /* a check or restore: messages carry them, and the backup lacks them */
    uint32_t left_out;     /* enum wkim_left_out */
    uint32_t reserved;
    uint64_t damaged; /* They do not match their digest or have gone; in none of the first three. */
} wkim_backup_files;
/* Every answer that has a wkim_backup has this too.  Borrowed from the reply. */
WKIM_API const wkim_backup_files *wkim_reply_backup_files(const wkim_reply *r);

typedef struct wkim_backup_options {
    size_t size;
    const char *dir; /* NULL for a stream */
    /* With dir: the folder of an earlier backup, or NULL.  Its intact attachments become hard
     * links, and take no more space. */
    const char *previous;
    int32_t files;     /* of a stream; not 0: its reader saves the attachments too */
    int32_t dedup;     /* of a stream */
    uint32_t lease_ms; /* of a stream */
    uint32_t no_files; /* not 0: the attachments are left out */
} wkim_backup_options;
/* As wkim_node_backup. */
WKIM_API int wkim_node_backup_with(wkim_node *n, const wkim_backup_options *options, wkim_queue *q,
                                   uint64_t tag);

/* Starts the same backup as a stream, which needs no disk space: read it to its end, then close it.
 * Its bytes hold no attachments.
 * It fails when no call names it for lease_ms (0: never).  Later calls return the errors above.
 * A stream that has failed needs no close. */
WKIM_API int wkim_backup_stream_open(wkim_node *n, uint32_t lease_ms, uint64_t *id);
/* The same, in an order in which unchanged history gives unchanged bytes, for tools such as restic.
 * It takes longer, above all the first read. */
WKIM_API int wkim_backup_stream_open_dedup(wkim_node *n, uint32_t lease_ms, uint64_t *id);
/* The same with options.  With `files`, save the attachments between the last read and the close,
 * with wkim_backup_copy_files. */
WKIM_API int wkim_backup_stream_open_with(wkim_node *n, const wkim_backup_options *options,
                                          uint64_t *id);
/* Answers a wkim_backup_fetch_fn from the node's folder, with wkim_reply_backup_bytes.  The stream
 * must have `files`, and must have been read to its end.  After an error, it has failed.  A node
 * without a folder has no files. */
WKIM_API int wkim_backup_stream_files(wkim_node *n, uint64_t id, const char *name, uint64_t offset,
                                      wkim_queue *q, uint64_t tag);
/* Asks for the next bytes, usually 1 to 2 MiB.  offset: how many were read so far. */
WKIM_API int wkim_backup_stream_read(wkim_node *n, uint64_t id, uint64_t offset, wkim_queue *q,
                                     uint64_t tag);
/* The answer to a read, borrowed from the reply; empty at the end of the stream. */
WKIM_API wkim_slice wkim_reply_backup_bytes(const wkim_reply *r);
/* Renews the lease while the reader is busy. */
WKIM_API int wkim_backup_stream_renew(wkim_node *n, uint64_t id);
/* stored 1: all bytes are safe, so it counts as a good backup; the answer is wkim_backup.
 * stored 0: cancels it.  After the answer the next backup can start. */
WKIM_API int wkim_backup_stream_close(wkim_node *n, uint64_t id, int stored, wkim_queue *q,
                                      uint64_t tag);
/* For a program that writes a stream into a file: WKIM_ENOSPC if `bytes` more would not leave
 * `reserve` (storage.reserve) and a margin free.  Pipes and sockets always pass. */
WKIM_API int wkim_backup_check_space(int fd, uint64_t bytes, uint64_t reserve);

typedef struct wkim_backup_status {
    size_t size;
    uint64_t last_good_ms; /* unix_ms of the newest complete backup that the node knows; 0: none */
    uint64_t failures;     /* failed or incomplete backups of this node since it started */
    uint64_t bytes;        /* saved so far by its latest backup */
    uint32_t slots;        /* likewise */
    uint32_t slot_count;
    uint64_t running; /* 1 or 0 */
} wkim_backup_status;
/* Returns at once.  Any thread. */
WKIM_API int wkim_node_backup_status(const wkim_node *n, wkim_backup_status *out);

/* The rest need no node, block until all is read, and may run on any thread.  `out` may be NULL.
 * `dir` is a backup's folder, its file, or a pipe such as /dev/fd/3. */

/* Whether the backup can be restored; changes nothing.  WKIM_ENOTFOUND: there is none, or it lacks
 * slots; WKIM_ECORRUPT: it is unfinished or damaged, or lacks attachments; WKIM_EINVAL: files of
 * different clusters; WKIM_EVERSION: of a newer library. */
WKIM_API int wkim_backup_check(const char *dir, wkim_backup *out);
/* Checks the messages as above, and makes data_dir (the key dataDir) from it.  WKIM_EEXIST: that
 * has data, which are never overwritten.  A restore that was cut off leaves a directory on which no
 * node starts, until the restore is repeated.
 *
 * The result is the data of a node alone, with any id and as many slots as before; empty nodes
 * may join it.  It is no member of the old cluster: a member that lost its disk needs no backup, it
 * joins again with an empty directory.  Its channels skip sequence numbers, as in wkim_restore. */
WKIM_API int wkim_backup_restore(const char *dir, const char *data_dir, wkim_backup *out);

/* `restoring` is 0 while the backup is only checked.  so_far is borrowed during the call. */
typedef void (*wkim_backup_progress_fn)(void *user, const wkim_backup *so_far, int restoring);
/* wkim_backup_restore, or wkim_backup_check if data_dir is NULL, with progress (may be NULL).  With
 * dir NULL it reads fd, which stays open.  A descriptor or pipe is read once and checked on the
 * way; if it is refused, what was written to data_dir is removed. */
WKIM_API int wkim_backup_load(const char *dir, int fd, const char *data_dir,
                              wkim_backup_progress_fn progress, void *user, wkim_backup *out);

/* Passes name and offset to wkim_backup_stream_files or its HTTP route, and sets *bytes to the
 * answer, which must stay valid until the next call.  Returns WKIM_OK or an error. */
typedef int (*wkim_backup_fetch_fn)(void *user, const char *name, uint64_t offset,
                                    wkim_slice *bytes);
/* Set either from or fetch. */
typedef struct wkim_backup_copy_options {
    size_t size;
    const char *from; /* a files.dir, or the subfolder `files` of a backup */
    wkim_backup_fetch_fn fetch;
    void *user;
    const char *to;       /* such a folder too; it is made if it is missing */
    const char *previous; /* another one, whose files become hard links; may be NULL */
    uint64_t reserve;     /* as for wkim_backup_check_space */
    /* Called with the id of each file that counts as `damaged`; may be NULL. */
    void (*damaged)(void *user, const char *file_id);
} wkim_backup_copy_options;
/* Copies the attachments of which `to` has no intact copy, and returns when they are on disk.
 * Damaged ones are left out.  It can be repeated after an interruption.
 * WKIM_ENOSPC; WKIM_EIO, also if the source is not mounted. */
WKIM_API int wkim_backup_copy_files(const wkim_backup_copy_options *options,
                                    wkim_backup_files *out);

#define WKIM_SKIP_SEQ_NONE UINT64_MAX
/* Set either data_dir or node. */
typedef struct wkim_restore_options {
    size_t size;
    const char *dir; /* the backup; NULL: it is read from fd */
    int64_t fd;
    const char *data_dir;
    wkim_node *node; /* a started or remote node of an empty cluster with the backup's slot count */
    /* Every channel continues so many sequence numbers later, so that clients which have cached
     * lost messages still get new ones.  At most 1,000,000,000 over all restores.  With 0, the
     * restore chooses a million or more.  WKIM_SKIP_SEQ_NONE uses the lost numbers again. */
    uint64_t skip_seq;
    wkim_backup_progress_fn progress; /* may be NULL */
    void *user;
    /* The attachments go into this configuration's files.dir.  NULL: that of an embedded node.  If
     * a running node's folder is not mounted here, the restore fails with WKIM_EIO before it
     * begins.  A host that has neither that path nor dataDir leaves them out, unless files_from is
     * set.  A folder that another cluster may be using gets none, and if it lacks any, left_out
     * and `note` say so. */
    const wkim_config *config;
    const char *files_from;   /* the saved attachments; NULL: the subfolder `files` of dir */
    wkim_backup_files *files; /* gets the result, and needs its size; may be NULL */
    /* Called with the id of each file that counts as `missing`; may be NULL. */
    void (*missing)(void *user, const char *file_id);
    int32_t no_files; /* not 0: the attachments are left out */
    int32_t reserved;
    /* Called with the id of each file that counts as `damaged`; may be NULL. */
    void (*damaged)(void *user, const char *file_id);
    int32_t quick; /* not 0: a check does not read the attachments, so it finds no damaged ones */
    /* Not 0: wkim_restore brings back only the attachments that the verdict calls lost, also while
     * the cluster serves.  It needs node, with config if that is remote, and no data_dir.  dir may
     * also be a folder of backups.  Those that no backup has intact count as `missing`.  Only a
     * cluster that owns the folder lists its losses.  The call waits for that list, or fails with
     * the cause. */
    int32_t lost_files;
    /* Not 0: the result is a copy for a trial.  It never deletes attachments, sends no webhooks or
     * notifications, and makes no backups.  A folder that another cluster has filled gets no
     * attachments. */
    int32_t rehearsal;
    int32_t reserved2;
    /* Called with sentences for the operator about what is newer than the backup; may be NULL. */
    void (*note)(void *user, const char *text);
} wkim_restore_options;
/* Every restore repeats the erasures that are newer than the backup, before anybody is served.  It
 * finds them in the old data directory, if that was moved aside as DATA_DIR.anything, in the audit
 * log, and in later backups beside `dir` or in backup.dir.
 *
 * Restores into a data directory as wkim_backup_load does, or into a running cluster.  Until that
 * is whole, its calls fail with WKIM_EAGAIN; repeat an interrupted restore through any node.
 *   WKIM_EEXIST     the cluster has data
 *   WKIM_ECONFIG    it has another slot count
 *   WKIM_ECONFLICT  a later restore has taken over */
WKIM_API int wkim_restore(const wkim_restore_options *options, wkim_backup *out);
/* As wkim_backup_check, and fills options->files.  data_dir and node must be NULL.  Missing or
 * damaged attachments are no error if `files` or a callback is set to hear of them. */
WKIM_API int wkim_backup_check_with(const wkim_restore_options *options, wkim_backup *out);

#ifdef __cplusplus
}
#endif
#endif
