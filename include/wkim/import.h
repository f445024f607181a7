/* Moving data: from a WuKongIM version 2 node or cluster into a node of this library, and out of
 * one and into another as a bundle (a folder of compressed JSON lines with a manifest).  Numbers,
 * ids, times, tokens and read positions stay as they are.
 *
 * The calls block and must not be made from a callback of a node.  Their own callbacks run on the
 * calling thread; what these get is borrowed until they return.  `out` may be NULL. */
#ifndef WKIM_IMPORT_H
#define WKIM_IMPORT_H

#include <wkim/backup.h>
#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

/* What was read so far; at the end: what was there. */
typedef struct wkim_import_counts {
    size_t size;
    uint64_t users, devices, channels, members, logs, messages, conversations, events, others;
    uint64_t present;  /* of messages: the node had them already */
    uint64_t expired;  /* of messages: their time is over */
    uint64_t left_out; /* told by left_out() */
    uint64_t bytes;    /* of the source */
    uint64_t permille; /* how far it is read */
    uint64_t passes;   /* that ended while the old server ran */
    uint64_t fresh;    /* messages that the last of them brought */
    uint64_t pass_ms;  /* what the last pass took */
    uint64_t replaced; /* rows that the node had with other values; told by left_out(), too */
} wkim_import_counts;

/* What one chat has on the node, and the bundle of wkim_import_continue lacks.  It is removed where
 * the export proves a deletion, and is otherwise kept. */
typedef struct wkim_import_missing {
    size_t size;
    wkim_slice channel_id; /* of a direct chat: both uids, joined by "@" */
    uint8_t channel_type, reserved[7];
    wkim_slice name;        /* of a group; may be empty */
    uint64_t messages;      /* all that it has before the import */
    uint64_t deleted, kept; /* messages; those that are only renumbered do not count */
    uint64_t members_removed, members_kept;
} wkim_import_missing;

typedef struct wkim_import_options {
    size_t size;
    const char *const *dirs;  /* data folders, one for each node of the old cluster; or bundles */
    size_t n_dirs;
    int lossy;                /* version 2: signs of missing data are reported, not an error */
    /* The old server runs: its messages are copied again and again, and when it has stopped, the
     * rest.  0: it must not run. */
    int follow;
    int fresh;                /* the node must be empty, or hold a part of the same import */
    int reserved;
    /* Any may be NULL.  record: one JSON object, "{}" when it is about no single record. */
    void (*left_out)(void *user, const char *why, const char *record);
    void (*progress)(void *user, const wkim_import_counts *so_far); /* some times a second */
    void *user;
    /* Afterwards every channel continues this many sequence numbers later, as after a restore
     * (wkim/backup.h). */
    uint64_t skip_seq;
    /* The rest is for wkim_import_continue.  allow_emptying: a chat may lose all or most of its
     * messages, and the export may end before the node's newest message. */
    int allow_emptying;
    int reserved2;
    /* Called for each chat that has something which the bundle lacks, before anything is written,
     * and also if the import then stops.  May be NULL. */
    void (*missing)(void *user, const wkim_import_missing *chat);
} wkim_import_options;

/* Returns when everything is stored.  The node must be alone (others join it afterwards) and serve
 * nobody meanwhile.  One that is not started is started here, and keeps running.  After a failure
 * or a kill wkim_node_start refuses the data (WKIM_EDENIED) until the call was repeated, which goes
 * on where it was.  n NULL: everything is read and counted, nothing is written or compared.
 *
 * A node that is started here uses no webhook, push or data source for which the program has given
 * it no queue.  So the program's usual configuration works; make a new node from it afterwards.
 *
 * Conflicts with data of the node are reported.  Its messages always stay: from the first one that
 * differs, the history of that channel is left out.  Tokens, flags and positions are replaced,
 * except by a bundle from wkim-convert, which leaves out every chat that the node has.
 * WKIM_OK also when records were left out.  WKIM_EBUSY: the old server runs; WKIM_ENOTFOUND: a
 * folder has no such data; WKIM_EEXIST: see `fresh`; WKIM_EUNSUPPORTED: the node is not alone;
 * WKIM_EVERSION, WKIM_ECORRUPT, WKIM_EIO, WKIM_ENOMEM. */
WKIM_API int wkim_import_v2(wkim_node *n, const wkim_import_options *opt, wkim_import_counts *out);
/* The same for bundles, in their order; the checksums of all records are verified before anything
 * is written.  Attachments go to files.dir or the bucket; WKIM_ECONFIG if the node has neither. */
WKIM_API int wkim_import_bundle(wkim_node *n, const wkim_import_options *opt,
                                wkim_import_counts *out);

/* What wkim_import_continue has changed, or in a dry run would change. */
typedef struct wkim_import_changes {
    size_t size;
    uint64_t messages; /* in the bundle */
    /* Messages.  One that had to move behind a new one counts as deleted and as added. */
    uint64_t added, edited, deleted;
    uint64_t members_added, members_removed;
    uint64_t files;         /* attachments that the node did not have */
    uint64_t refused_chats; /* left_out() gets the "log" record of each, with the reason */
    uint64_t left_out;      /* records, including all those of refused chats */
} wkim_import_changes;

/* As wkim_import_bundle without `fresh`, for one bundle from wkim-convert with a newer export.
 * Each of its chats that is empty here, or holds only what imports have brought, gets the export's
 * messages, members and reactions.  It loses those that the export lacks, but only where the export
 * is known to be complete.  A chat that has been used on this node is refused whole.
 *
 * A dry run needs the node too.  It reports what the import would, and stores nothing.
 * WKIM_EINVAL, before anything is written: the bundle is of another kind, or it needs
 * allow_emptying, or it would delete attachments and may lack some files. */
WKIM_API int wkim_import_continue(wkim_node *n, const wkim_import_options *opt, int dry_run,
                                  wkim_import_changes *out);

typedef struct wkim_export_options {
    size_t size;
    const char *data_dir; /* dataDir of a node that does not run; nothing in it is changed */
    const char *dir;      /* new, empty, or of an unfinished export.  NULL: only count */
    uint64_t since_ms;    /* not 0: only the messages from this Unix time on */
    int since_import;     /* not 0: only the messages since wkim_import_v2 first finished here */
    int reserved;
    /* As for an import.  Left out are: slots of a cluster that this node does not have, what a
     * killed node has only in its log, webhooks that are not delivered.  Told and not counted: that
     * a member of a cluster may lack what was acknowledged last. */
    void (*left_out)(void *user, const char *why, const char *record);
    void (*progress)(void *user, const wkim_import_counts *so_far);
    void *user;
    /* The bundle gets the attachments of this configuration's files.dir.  NULL: of the folder that
     * the node has used, with a relative path taken from the parent of data_dir.  left_out() is
     * told of attachments that are left out, but only a folder that is not found is counted. */
    const wkim_config *config;
    wkim_backup_files *files; /* gets the result, and needs its size; may be NULL */
    int no_files;             /* not 0: the attachments are left out */
    int reserved2;
} wkim_export_options;

/* Writes a bundle; out->bytes is its size.  WKIM_OK also when something was left out.  WKIM_EBUSY:
 * the node runs; WKIM_ENOTFOUND: data_dir has no data; WKIM_EDENIED: it has half of an import;
 * WKIM_EEXIST: dir is not empty; WKIM_EVERSION, WKIM_ECORRUPT, WKIM_EIO, WKIM_ENOSPC. */
WKIM_API int wkim_export_bundle(const wkim_export_options *opt, wkim_import_counts *out);

#ifdef __cplusplus
}
#endif
#endif
