/* How the files of a version 2 store are read; for lib/foreign only.
 *
 * A store is a tree of sorted tables and logs of what is not in a table yet.  Every entry has a
 * sequence number: of a key only the entry with the highest one counts.  One thread at a time. */
#ifndef WK_FOREIGN_INTERNAL_H
#define WK_FOREIGN_INTERNAL_H
#include "base/buf.h"
#include "base/cursor.h"
#include "base/error.h"
#include "base/mem.h"

#define FOREIGN_LEVELS 7
#define FOREIGN_BLOCK_BYTES_MAX (256u << 20) /* one block holds at least one whole value */
#define FOREIGN_LOG_BYTES_MAX (1ull << 30)   /* logs of one store, which are kept in memory */

/* ---- file.c ---------------------------------------------------------------------------------- */
struct foreign_file {
    int fd;            /* -1: the bytes are in memory */
    wkim_slice memory; /* borrowed */
    uint64_t size;
};
/* WKIM_ENOTFOUND, WKIM_EIO. */
int foreign_file_open(struct foreign_file *f, const char *path, wkim_error *err);
void foreign_file_close(struct foreign_file *f);
int foreign_file_read(const struct foreign_file *f, uint64_t at, void *out, size_t n);
/* Appended; WKIM_ETOOBIG beyond max. */
int foreign_file_all(const char *path, uint64_t max, struct wk_buf *out, wkim_error *err);

/* ---- record.c: manifests and logs ------------------------------------------------------------ */
struct foreign_records {
    uint8_t *p; /* borrowed and changed: the parts of a record are joined where they stand */
    size_t n, at;
    bool numbered;   /* a log: chunks of the file's earlier use have another number */
    uint32_t number;
    bool damaged;    /* good chunks follow behind the place where the records end */
    bool closed;     /* a log: the records end with the mark that closing it writes */
};
/* Lives as long as the bytes.  False: there are no more. */
bool foreign_records_next(struct foreign_records *r, wkim_slice *out);

/* ---- entries --------------------------------------------------------------------------------- */
enum foreign_kind {
    FOREIGN_DELETE = 0,
    FOREIGN_SET = 1,
    FOREIGN_DELETE_ONCE = 7,
    FOREIGN_DELETE_RANGE = 15,
    FOREIGN_SET_OVER_DELETE = 18
};
struct foreign_entry {
    wkim_slice key, value;
    uint64_t tag; /* sequence number << 8 | enum foreign_kind */
};
/* Ascending by key, the newest entry of a key first. */
int foreign_entry_compare(const struct foreign_entry *a, const struct foreign_entry *b);
int foreign_key_compare(wkim_slice a, wkim_slice b);

/* ---- table.c --------------------------------------------------------------------------------- */
struct foreign_block {
    struct wk_buf bytes, packed; /* packed: scratch */
    size_t at, end;
    struct wk_buf key;
    wkim_slice value;
};
void foreign_block_fini(struct foreign_block *b);
/* True: key and value are those of the next entry.  False: the end, or with *rc damage. */
bool foreign_block_next(struct foreign_block *b, int *rc);

struct foreign_place { /* of a block, and the last key that it can have */
    uint64_t at;
    uint32_t n, key_at, key_n;
};
struct foreign_table {
    struct foreign_file file;
    uint64_t number;
    bool indexed;
    bool damaged; /* a checksum was wrong */
    struct wk_buf places; /* struct foreign_place */
    struct wk_buf keys;
};
void foreign_table_close(struct foreign_table *t);
/* Reads the index, once.  ranges: its range deletions are appended as (from, to, tag); NULL: they
 * are known.  WKIM_ECORRUPT, WKIM_EVERSION, WKIM_EIO, WKIM_ENOMEM. */
typedef int (*foreign_range_fn)(void *arg, const struct foreign_entry *e);
int foreign_table_index(struct foreign_table *t);
int foreign_table_ranges(struct foreign_table *t, foreign_range_fn each, void *arg);

struct foreign_table_at {
    struct foreign_table *table;
    size_t next; /* place of the block behind this one */
    struct foreign_block block;
    struct foreign_entry entry;
};
/* The first entry whose key is not below `from`, then those behind it: 1, 0 at the end, or why not.
 * The entry is borrowed until the next call. */
int foreign_table_seek(struct foreign_table_at *a, struct foreign_table *t, wkim_slice from);
int foreign_table_next(struct foreign_table_at *a);

/* ---- store.c --------------------------------------------------------------------------------- */
struct foreign_range {
    struct wk_buf from, to;
    uint64_t seq;
};
struct foreign_level { /* tables that follow each other */
    struct foreign_table *tables;
    struct foreign_bound {
        struct wk_buf last;
    } *bounds;
    size_t n;
};
struct foreign_store {
    char *path;
    struct foreign_level *levels; /* one for each table of level 0 */
    size_t n_levels;
    struct wk_buf logs;           /* struct wk_buf: their bytes */
    struct wk_buf entries;        /* struct foreign_entry of the logs, sorted */
    struct wk_buf ranges;         /* struct foreign_range, by `from` */
    uint64_t bytes;               /* of all files */
    uint64_t next_seq;            /* behind the last entry of the logs; 0: they have none */
    wkim_error loss;              /* code not 0: the first sign that entries are missing */
};
/* A consistent state, also while a server writes.  served: its last log is not closed.
 * WKIM_ECORRUPT, WKIM_EVERSION, WKIM_EIO, WKIM_ENOMEM; err names the file. */
int foreign_store_open(struct foreign_store **out, const char *path, bool served,
                       wkim_error *err);
void foreign_store_close(struct foreign_store *s);

/* ---- batch.c: logs --------------------------------------------------------------------------- */
/* The sequence number of its first entry, and the one behind its last. */
void foreign_batch_span(wkim_slice record, uint64_t *first, uint64_t *end);
/* Appends the entries of a log record; range deletions go to each(). */
int foreign_batch_read(wkim_slice record, struct wk_buf *entries, foreign_range_fn each, void *arg);

/* ---- manifest.c ------------------------------------------------------------------------------ */
struct foreign_listed {
    uint32_t level;
    uint64_t number, size;
    struct wk_buf first, last; /* keys without their tags */
};
struct foreign_manifest {
    uint64_t log;        /* earlier logs do not count any more */
    uint64_t last_seq;   /* no entry of a table has a higher one */
    struct wk_buf files; /* struct foreign_listed, by level, then first key */
};
int foreign_manifest_read(struct foreign_manifest *m, uint8_t *p, size_t n, wkim_error *err);
void foreign_manifest_fini(struct foreign_manifest *m);

/* ---- scan.c: the live keys of a store -------------------------------------------------------- */
struct foreign_scan;
int foreign_scan_new(struct foreign_scan **out, struct foreign_store *s);
void foreign_scan_free(struct foreign_scan *s);
/* Begins anew with the first key that is not below `from`. */
int foreign_scan_seek(struct foreign_scan *s, wkim_slice from);
/* 1, 0 at the end, or why not.  Borrowed until the next call. */
int foreign_scan_next(struct foreign_scan *s, wkim_slice *key, wkim_slice *value);
#endif
