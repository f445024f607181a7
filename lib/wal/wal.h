/* The redo log: append-only segment files shared by all groups of a node.
 *
 * One record = one (group, first index, term, hard state, entries) batch with a CRC-32C.  Groups
 * are interleaved in arrival order; one sync covers everything written before it.
 * The log keeps, per group, an in-memory index (term and file position of each retained entry)
 * and a cache of recent entries bounded in bytes; older entries are read back from the files.
 *
 * Two layers: struct wk_wal below is synchronous, single-threaded and talks to files only
 * through struct wk_fs, so that a simulator can replace the disk.  writer.h runs it on a thread and
 * posts completions.
 *
 * Damage: a torn tail (bytes after the last synced record that do not parse) is cut at open.
 * Damage before the durable point is never cut silently: open fails for the groups concerned with
 * WKIM_ECORRUPT in their wk_wal_group_state and the group must be re-seeded.
 */
#ifndef WK_WAL_WAL_H
#define WK_WAL_WAL_H
#include <stdbool.h>
#include "base/blob.h"
#include "base/error.h"

/* File operations; paths are relative to a root the implementation knows. All return WKIM_OK or a
 * negative code (EIO, ENOSPC, ENOTFOUND), reads return the count. */
struct wk_fs {
    void *user;
    int (*open)(void *user, const char *name, bool create, int *fd);
    int (*close)(void *user, int fd);
    int (*pwritev)(void *user, int fd, const wkim_slice *parts, size_t n, uint64_t off);
    wkim_ssize (*pread)(void *user, int fd, void *p, size_t n, uint64_t off);
    int (*sync)(void *user, int fd); /* fdatasync */
    int (*size)(void *user, int fd, uint64_t *n);
    int (*allocate)(void *user, int fd, uint64_t n); /* reserve space; may do nothing */
    int (*rename)(void *user, const char *from, const char *to);
    int (*unlink)(void *user, const char *name);
    int (*sync_dir)(void *user);
    int (*list)(void *user, void (*each)(void *arg, const char *name), void *arg);
    void (*forget)(void *user, int fd); /* what is cached of it is not wanted; may be NULL */
};
/* POSIX implementation rooted at `dir` (created 0750). */
int wk_fs_posix_new(struct wk_fs *out, const char *dir, struct wkim_error *err);
void wk_fs_posix_free(struct wk_fs *fs);

struct wk_wal_entry {
    uint64_t term, index;
    uint8_t type;
    struct wk_blob *data; /* NULL: empty; counted */
};

struct wk_wal_batch {
    uint32_t group;
    bool has_hard;
    uint64_t hard_term, hard_vote, hard_commit;
    const struct wk_wal_entry *entries; /* consecutive; truncates the group from entries[0].index */
    uint32_t n_entries;
};

struct wk_wal_group_state {
    uint32_t group;
    /* WKIM_OK, or WKIM_ECORRUPT: entries lost_from .. lost_to are missing or may be stale (lost_to
     * UINT64_MAX: nobody knows how many).  first_index .. last_index outside of them are whole.
     * wk_wal_mend or wk_wal_reset ends it. */
    int code;
    uint64_t lost_from, lost_to;
    uint64_t hard_term, hard_vote, hard_commit;
    uint64_t first_index, last_index; /* last = first-1 when empty */
    uint64_t base_term;               /* term of first_index-1 */
};

struct wk_wal_options {
    uint64_t segment_bytes; /* close a segment beyond this */
    uint64_t cache_bytes;   /* recent entries kept in memory, all groups together */
    uint64_t salt;          /* seed of segment salts; 0: from the kernel */
    bool read_only;         /* look only: changes nothing in the folder, refuses writes */
    /* What is wrong with which file, one sentence each; may be NULL.  Any thread that writes. */
    void (*tell)(void *user, const char *text);
    void *user;
};

struct wk_wal;
int wk_wal_open(struct wk_wal **out, const struct wk_fs *fs, const struct wk_wal_options *opt,
                struct wkim_error *err);
void wk_wal_close(struct wk_wal *l);

/* Write batches in order to the current segment without sync.  On failure nothing of the call is
 * visible.  After a failed write or sync the store refuses writes until wk_wal_heal or a new open
 * succeeds. */
int wk_wal_append(struct wk_wal *l, const struct wk_wal_batch *batches, size_t n,
                  struct wkim_error *err);
int wk_wal_sync(struct wk_wal *l, struct wkim_error *err);
/* Go on after a failure: all groups are again what they were at the last successful sync, and a
 * new segment is begun.  What was appended since is gone: append it again.  An error: still
 * broken, call it again later.  WKIM_OK when nothing is broken. */
int wk_wal_heal(struct wk_wal *l, struct wkim_error *err);

/* Makes one spare segment file when a busy young log has none; WKIM_ENOTFOUND: none is wanted.  May
 * run beside the thread that appends, by one thread at a time.  Each call writes a small part, and
 * returns WKIM_EAGAIN until the file is complete. */
int wk_wal_prepare(struct wk_wal *l);

/* One thread calls append, sync, compact, purge and reset; what follows down to wk_wal_entries, and
 * wk_wal_stats, may be called from any thread.
 * Groups found at open or written since; `i` from 0 until WKIM_ENOTFOUND. */
int wk_wal_group(const struct wk_wal *l, size_t i, struct wk_wal_group_state *out);
int wk_wal_group_find(const struct wk_wal *l, uint32_t group, struct wk_wal_group_state *out);
int wk_wal_term(const struct wk_wal *l, uint32_t group, uint64_t index, uint64_t *term);
/* Entries [lo, hi) cut to bytes_max, at least one; blobs reffed for the caller.  Count or error. */
wkim_ssize wk_wal_entries(struct wk_wal *l, uint32_t group, uint64_t lo, uint64_t hi,
                          uint64_t bytes_max, struct wk_wal_entry *out, size_t out_max);

/* Everything of `group` up to `index` is in flushed state elsewhere; whole segments in which every
 * group has passed are deleted by wk_wal_purge.  The mark (and base term) is made durable with the
 * segment it allows to delete.  It does not pass what is synced.  Nothing is deleted while a group
 * is damaged. */
int wk_wal_compact(struct wk_wal *l, uint32_t group, uint64_t index);
wkim_ssize wk_wal_purge(struct wk_wal *l, struct wkim_error *err); /* segments deleted */
/* Forget the group's entries and start at index+1 with base term (snapshot installed; 0, 0: as a
 * new one); durable on return.  Term and vote stay, but for a term below `term`, which becomes that
 * with no vote.  `index` is committed.  Ends WKIM_ECORRUPT of the group. */
int wk_wal_reset(struct wk_wal *l, uint32_t group, uint64_t index, uint64_t term,
                 struct wkim_error *err);

/* The flushed state covers all that a damaged group lost and reaches to `index`, with `term`:
 * entries behind it stay.  Durable on return.  WKIM_EINVAL: it does not cover it, or reaches
 * beyond the last entry (wk_wal_reset is for that). */
int wk_wal_mend(struct wk_wal *l, uint32_t group, uint64_t index, uint64_t term,
                struct wkim_error *err);

/* Writes everything that is whole in the log `from`, which stays as it is, into the empty folder
 * `to`. Entries that are missing between others become entries without content; told for each
 * group.  Where the state has them (up to `applied`, called with opt->user) the group begins behind
 * them instead: applying the new log again must not give another state. */
int wk_wal_rebuild(const struct wk_fs *from, const struct wk_fs *to,
                   uint64_t (*applied)(void *user, uint32_t group),
                   const struct wk_wal_options *opt, struct wkim_error *err);

struct wk_wal_stats {
    uint64_t bytes_written, syncs, segments, cache_bytes, live_bytes;
    uint64_t position; /* behind what is on disk for sure: only grows, over restarts too */
    uint32_t segment;  /* the number of the one that is written */
    uint32_t scrub_below; /* segments below wait to be deleted by a scrub; 0: none */
};
void wk_wal_stats(const struct wk_wal *l, struct wk_wal_stats *out);
#endif
