/* What the files of this room share: segments, records, the per-group index and the cache. */
#ifndef WK_WAL_INTERNAL_H
#define WK_WAL_INTERNAL_H
#include <pthread.h>
#include "base/clock.h"
#include "base/limits.h"
#include "base/mem.h"
#include "wal/wal.h"

#define WK_WAL_VERSION 1
#define WK_WAL_DATA_OFF 4096 /* records start here; two header copies lie before */
#define WK_WAL_HEAD_COPY_OFF 2048
#define WK_WAL_HEAD_BYTES 64  /* of a segment header and of a record header */
#define WK_WAL_STATE_BYTES 64 /* one group in a state record */
#define WK_WAL_HARD_BYTES 24
#define WK_WAL_RUN_BYTES 12
#define WK_WAL_WORD_BYTES 4
#define WK_WAL_RECORD_ENTRIES_MAX 32768
#define WK_WAL_ENTRY_BYTES_MAX (WK_WAL_RECORD_BYTES_MAX - 65536)
#define WK_WAL_SCRATCH_BYTES (1u << 20) /* gathered before a write */
#define WK_WAL_COPY_BYTES_MAX 2048 /* smaller entries are copied, larger ones go by reference */
#define WK_WAL_CALL_BYTES_MAX (1ull << 31)
#define WK_WAL_SPARES_MAX 6 /* segments kept to be written again: what one purge gives back */
#define WK_WAL_PREPARED_MAX 1 /* segments written ahead in the life of a process */
#define WK_WAL_PREPARE_PART 16 /* once a segment is used by this part */
#define WK_WAL_SEGMENT_BYTES_MAX (1ull << 30)
#define WK_WAL_NO_GROUP UINT32_MAX

enum wk_wal_kind { WK_WAL_BATCH = 1, WK_WAL_STATE = 2 };
enum wk_wal_flag {
    WK_WAL_HAS_HARD = 1, /* batch */
    WK_WAL_FULL = 2,     /* state: lists every group, opens a segment */
    WK_WAL_DAMAGED = 4   /* state: groups unknown to this log may have been lost */
};
enum wk_wal_state_flag {
    WK_WAL_STATE_RESET = 1,
    WK_WAL_STATE_CORRUPT = 2,
    WK_WAL_STATE_RANGE = 4, /* corrupt: entries are lost from base_term on, their number << 8 */
    WK_WAL_STATE_MENDED = 8 /* the flushed state covers what was lost; entries from `first` stay */
};

#define WK_WAL_LOST_MANY 0xffffffu /* lost entries: more, or nobody knows */

/* A place in the log: segment number in the high half, byte offset in the low half. */
static inline uint64_t wk_wal_pos(uint32_t seq, uint64_t off)
{
    return (uint64_t)seq << 32 | off;
}
static inline uint32_t wk_wal_pos_seq(uint64_t pos)
{
    return (uint32_t)(pos >> 32);
}
static inline uint64_t wk_wal_pos_off(uint64_t pos)
{
    return pos & UINT32_MAX;
}
static inline uint64_t wk_wal_align(uint64_t n)
{
    return (n + 7) & ~7ull;
}

struct wk_wal_seg {
    uint32_t seq;
    uint32_t crc_seed; /* of the salt: bytes of an earlier life of the file never verify */
    int fd;
    uint32_t refs; /* readers outside the lock */
    bool dead;     /* purged; the last reader closes */
    bool fresh;    /* its blocks are being written for the first time */
    uint64_t salt, next_salt;
    uint64_t head_end; /* header and state of all groups */
    uint64_t end;      /* bytes in use */
    uint64_t reserved; /* bytes that this process has asked the file system for */
};

/* One record's entries.  Its index range ends where the next node begins (or at the group's last).
 */
struct wk_wal_node {
    uint64_t pos;
    uint32_t rel; /* first index minus the group's rel_base */
    uint32_t len;
};
struct wk_wal_run {
    uint64_t first, term;
};
struct wk_wal_cached {
    struct wk_blob *data;
    uint8_t type;
};

/* A group as of the last sync: what a failed write or sync goes back to (heal.c). */
struct wk_wal_synced {
    uint64_t round; /* valid for this round of the store only */
    bool known;
    uint64_t recno, hard_term, hard_vote, hard_commit, last;
    uint64_t stable; /* up to here entries are synced and not superseded since */
};
/* Its index, kept while synced entries are superseded by entries that are not synced yet. */
struct wk_wal_undo {
    uint64_t round;
    struct wk_wal_node *nodes;
    struct wk_wal_run *runs;
    size_t n_nodes, n_runs;
    uint64_t rel_base, first, base_term, last;
};

struct wk_wal_group {
    uint32_t id;
    bool known;      /* something of it is in the log */
    bool mark_dirty; /* first/base_term moved since the last state record */
    int code;
    uint64_t hard_term, hard_vote, hard_commit;
    uint64_t first, last, base_term;
    uint64_t recno;  /* records of this group so far: a gap shows a lost record */
    uint64_t proven; /* recovery: damage count up to which it is known what is missing */
    uint64_t lost_from, lost_to; /* with a code: see struct wk_wal_group_state */
    bool hard_gap;     /* recovery: a hard state is missing and no later one was found */
    uint64_t gap_from; /* recovery: entries may be missing from here to the next that comes */
    uint64_t want;   /* writer: compaction mark not applied yet */
    struct wk_wal_node *nodes;
    size_t node_head, n_nodes, node_cap; /* nodes[node_head .. node_head + n_nodes) */
    uint64_t rel_base;
    struct wk_wal_run *runs;
    size_t n_runs, run_cap;
    struct wk_wal_cached *ring; /* entry i at ring[i & (ring_cap - 1)], cache_first <= i <= last */
    uint64_t ring_cap, cache_first;
    struct wk_wal_synced synced;
    struct wk_wal_undo undo;
    /* The call of wk_wal_append that is being planned. */
    uint64_t call, v_last, v_recno, v_commit;
    size_t v_nodes, v_runs, v_entries;
};

struct wk_wal_fifo_item {
    struct wk_wal_group *group;
    uint64_t last;
};

/* A record written by the call under way, not yet in the index. */
struct wk_wal_pending {
    struct wk_wal_group *group;
    const struct wk_wal_batch *batch;
    uint32_t from, n; /* entries of the batch */
    bool last;        /* of its batch: carries the real commit */
    uint64_t pos;
    uint32_t len;
};

struct wk_wal {
    pthread_mutex_t mu; /* index, cache, segment table; never held over I/O */
    struct wk_fs fs;
    struct wk_wal_options opt;
    int failed;        /* code of a failed write or sync: nothing is written until wk_wal_heal */
    bool damaged;      /* damage that cannot be told to concern known groups only */
    struct wk_rng rng; /* salts */
    struct wk_wal_seg **segs; /* consecutive, oldest first; the last one is written */
    size_t n_segs, seg_cap;
    uint32_t spares[WK_WAL_SPARES_MAX];
    size_t n_spares;
    uint32_t prepared; /* spares made by wk_wal_prepare */
    uint64_t prepared_bytes; /* of the next one; only its thread uses this */
    uint64_t durable;             /* position before which everything is on stable storage */
    uint64_t kept;                /* where a failure goes back to: `durable`, or wk_wal_trust() */
    uint64_t round;               /* counts the moves of `kept`, from 1 */
    uint64_t retry_at;            /* no new segment before the current one has this length */
    uint32_t purged_to;           /* segments below are gone or leftovers */
    uint32_t scrub_below;         /* segments below are deleted, not reused */
    uint32_t next_seq;            /* lowest number of the next segment */
    uint32_t named;               /* newest segment whose name is on stable storage */
    bool tally_open;
    int tally_fd;
    uint8_t *tally;
    size_t tally_cap;
    struct wk_wal_group **groups; /* in order of appearance */
    size_t n_groups, group_cap;
    uint32_t *table; /* open addressing: group number + 1 */
    size_t table_cap;
    uint64_t cache_bytes;
    struct wk_wal_fifo_item *fifo; /* ring */
    size_t fifo_head, n_fifo, fifo_cap;
    /* The writing thread's own. */
    uint64_t call;
    uint8_t *scratch;
    size_t scratch_n, scratch_cap;
    wkim_slice *parts;
    size_t n_parts, part_cap;
    struct wk_wal_pending *pending;
    size_t n_pending, pending_cap;
    uint64_t parts_bytes;
    uint64_t bytes_written, syncs;
};

static inline struct wk_wal_seg *wk_wal_current(const struct wk_wal *l)
{
    return l->segs[l->n_segs - 1];
}

/* index.c: grow `*p` of `size`-byte items to hold `need`. */
int wk_wal_grow(void *p, size_t *cap, size_t need, size_t size);

/* record.c */
struct wk_wal_record {
    uint32_t len, group;
    uint8_t kind, flags;
    uint64_t recno, durable, first;
    uint32_t n, n_runs, body_crc;
};
struct wk_wal_group_line { /* of a state record */
    uint32_t group, flags;
    uint64_t recno, hard_term, hard_vote, hard_commit, first, base_term, last;
};
struct wk_wal_seg_head {
    uint32_t version, seq;
    uint64_t salt, next_salt, prev_end;
};
/* Cursor over the body of a batch record. */
struct wk_wal_body {
    const uint8_t *hard, *runs, *words, *data; /* hard: NULL when absent */
    uint32_t n, n_runs;
};
void wk_wal_put32(uint8_t *p, uint32_t v);
void wk_wal_put64(uint8_t *p, uint64_t v);
uint32_t wk_wal_get32(const uint8_t *p);
uint64_t wk_wal_get64(const uint8_t *p);
uint32_t wk_wal_crc_seed(uint64_t salt, uint32_t seq);
void wk_wal_record_encode(uint8_t *p, const struct wk_wal_record *r, uint32_t seed);
bool wk_wal_record_magic(const uint8_t *p); /* at least looks like one, whatever the salt */
/* False: no record header of this segment. `len` is within [64, WK_WAL_RECORD_BYTES_MAX]. */
bool wk_wal_record_decode(struct wk_wal_record *out, const uint8_t *p, uint32_t seed);
/* False: sizes do not add up (cannot happen after the checksum matched, but never trusted). */
bool wk_wal_body_decode(struct wk_wal_body *out, const struct wk_wal_record *r, const uint8_t *p);
void wk_wal_line_encode(uint8_t *p, const struct wk_wal_group_line *s);
void wk_wal_line_decode(struct wk_wal_group_line *out, const uint8_t *p);
void wk_wal_seg_head_encode(uint8_t *p, const struct wk_wal_seg_head *h);
bool wk_wal_seg_head_decode(struct wk_wal_seg_head *out, const uint8_t *p);

/* index.c: all under the lock. */
struct wk_wal_group *wk_wal_group_get(const struct wk_wal *l, uint32_t id);
struct wk_wal_group *wk_wal_group_make(struct wk_wal *l, uint32_t id); /* NULL: no memory */
void wk_wal_group_free(struct wk_wal *l, struct wk_wal_group *g);
int wk_wal_group_reserve(struct wk_wal_group *g, size_t nodes, size_t runs, size_t entries);
void wk_wal_group_truncate(struct wk_wal *l, struct wk_wal_group *g, uint64_t from);
void wk_wal_group_node(struct wk_wal_group *g, uint64_t pos, uint64_t first, uint32_t len);
void wk_wal_group_run(struct wk_wal_group *g, uint64_t first, uint64_t term);
void wk_wal_group_front(struct wk_wal *l, struct wk_wal_group *g, uint64_t first,
                        uint64_t base_term);
/* Its flushed state covers everything below `first`; what is behind stays. */
void wk_wal_group_mended(struct wk_wal *l, struct wk_wal_group *g, uint64_t first,
                         uint64_t base_term);
void wk_wal_group_restart(struct wk_wal *l, struct wk_wal_group *g, uint64_t index,
                          uint64_t term);
int wk_wal_group_term(const struct wk_wal_group *g, uint64_t index, uint64_t *term);
/* Node that holds `index`, as an offset from node_head; n_nodes when none does. */
size_t wk_wal_group_find_node(const struct wk_wal_group *g, uint64_t index);
void wk_wal_group_line(const struct wk_wal_group *g, struct wk_wal_group_line *out);

/* cache.c: all under the lock. */
int wk_wal_cache_reserve(struct wk_wal *l, size_t records);
void wk_wal_cache_put(struct wk_wal *l, struct wk_wal_group *g,
                      const struct wk_wal_entry *e); /* g->last == e->index */
void wk_wal_cache_drop(struct wk_wal *l, struct wk_wal_group *g, uint64_t below);
void wk_wal_cache_cut(struct wk_wal *l, struct wk_wal_group *g, uint64_t from);
void wk_wal_cache_note(struct wk_wal *l, struct wk_wal_group *g); /* after a batch; trims */

/* segment.c */
#define WK_WAL_NAME_BYTES 24
void wk_wal_seg_name(char out[WK_WAL_NAME_BYTES], uint32_t seq);
void wk_wal_prepare_abandon(struct wk_wal *l); /* deletes a spare that is not complete */
void wk_wal_spare_name(char out[WK_WAL_NAME_BYTES], uint32_t seq);
int wk_wal_seg_switch(struct wk_wal *l, struct wkim_error *err);  /* new current segment */
int wk_wal_seg_add(struct wk_wal *l, const struct wk_wal_seg *s); /* copies; grows table */
void wk_wal_tell(const struct wk_wal *l, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
int wk_wal_set_aside(struct wk_wal *l, uint32_t seq); /* keeps the file under another name */
void wk_wal_seg_close(struct wk_wal *l, struct wk_wal_seg *s);
struct wk_wal_seg *wk_wal_seg_ref(struct wk_wal *l, uint32_t seq); /* lock held */
void wk_wal_seg_unref(struct wk_wal *l, struct wk_wal_seg *s);     /* takes the lock */
int wk_wal_state_reserve(struct wk_wal *l); /* memory for the next state record */
/* Append a state record: all groups (`full`), those with a moved mark, or only `extra`.  Memory
 * was reserved.  Writes, does not sync. */
int wk_wal_state_write(struct wk_wal *l, bool full, bool dirty_only,
                       const struct wk_wal_group_line *extra, struct wkim_error *err);
/* Write the gathered parts at the end of the current segment. */
int wk_wal_flush(struct wk_wal *l, struct wkim_error *err);
int wk_wal_broken(struct wk_wal *l, struct wkim_error *err, int rc, const char *what);

/* heal.c: lock held for all but reserve and trust. */
void wk_wal_group_touch(struct wk_wal *l, struct wk_wal_group *g); /* before it changes */
/* Before entries from `from` on are superseded: nothing can fail once they are written. */
int wk_wal_undo_reserve(struct wk_wal *l, struct wk_wal_group *g, uint64_t from);
void wk_wal_undo_free(struct wk_wal_group *g);
uint64_t wk_wal_group_stable(const struct wk_wal *l, const struct wk_wal_group *g);
/* What was appended counts as kept although nobody synced it (a writer that does not sync). */
void wk_wal_trust(struct wk_wal *l);

/* tally.c: nothing of it can fail for the caller, but reading. */
struct wk_wal_tally {
    uint8_t *bytes; /* NULL: there is none; wk_free */
    uint64_t pos, salt; /* synced up to here; of the segment named by it */
    size_t n;
};
void wk_wal_tally_open(struct wk_wal *l);
void wk_wal_tally_close(struct wk_wal *l);
void wk_wal_tally_write(struct wk_wal *l);
int wk_wal_tally_read(struct wk_wal *l, struct wk_wal_tally *out);
bool wk_wal_tally_line(const struct wk_wal_tally *t, size_t i, uint32_t *group, uint64_t *recno,
                       uint64_t *last);

/* scrub.c: run belongs to the writing thread, the others to any. */
#define WK_WAL_SCRUB_REQUESTED UINT32_MAX /* scrub_below until the new segment exists */
void wk_wal_scrub_request(struct wk_wal *l);
void wk_wal_scrub_run(struct wk_wal *l);
bool wk_wal_scrubbed(struct wk_wal *l);

/* recover.c */
struct wk_wal_copy;
int wk_wal_recover(struct wk_wal *l, struct wk_wal_copy *copy, struct wkim_error *err);
/* rebuild.c: a state line and a whole batch, in the order of the log. */
void wk_wal_copy_line(struct wk_wal_copy *c, const struct wk_wal_group_line *s, bool start);
void wk_wal_copy_batch(struct wk_wal_copy *c, const struct wk_wal_record *r,
                       const struct wk_wal_body *b);
/* store.c */
int wk_wal_open_copy(struct wk_wal **out, const struct wk_fs *fs,
                     const struct wk_wal_options *opt, struct wk_wal_copy *copy,
                     struct wkim_error *err);
/* scan.c: a window over a segment file. */
struct wk_wal_scan {
    struct wk_wal *l;
    struct wk_wal_seg *seg;
    uint64_t size; /* of the file */
    uint64_t off;  /* file offset of buf[0] */
    uint8_t *buf;
    size_t n, cap;
    int rc; /* first read or memory error */
};
void wk_wal_scan_init(struct wk_wal_scan *s, struct wk_wal *l, struct wk_wal_seg *seg,
                      uint64_t size);
void wk_wal_scan_fini(struct wk_wal_scan *s);
/* `n` bytes at `off`, or NULL past the end or on error (s->rc). Valid until the next call. */
const uint8_t *wk_wal_scan_at(struct wk_wal_scan *s, uint64_t off, size_t n);
enum wk_wal_found { WK_WAL_NOTHING, WK_WAL_HEAD_ONLY, WK_WAL_WHOLE };
/* What is at `off`: a whole record, a record header with a damaged body, or neither. */
enum wk_wal_found wk_wal_scan_record(struct wk_wal_scan *s, uint64_t off, struct wk_wal_record *r,
                                     const uint8_t **p);
/* First whole record at or after `off`; WK_WAL_NOTHING at the end. */
enum wk_wal_found wk_wal_scan_next(struct wk_wal_scan *s, uint64_t *off, struct wk_wal_record *r);
/* replay.c */
struct wk_wal_replay {
    struct wk_wal *l;
    uint64_t damage;  /* damaged places so far whose owner is unknown */
    uint64_t durable; /* highest position some record tells to be synced */
    bool oldest;      /* nothing was replayed yet: a full state record starts from it */
    struct wk_wal_tally tally;
    struct wk_wal_copy *copy; /* rebuild.c; NULL: an ordinary start */
    int rc;           /* no memory */
};
void wk_wal_replay_record(struct wk_wal_replay *y, const struct wk_wal_record *r, uint64_t pos,
                          const uint8_t *p);
/* A record whose header survived and whose body did not. */
void wk_wal_replay_lost(struct wk_wal_replay *y, const struct wk_wal_record *r);
/* Bytes that nobody can be told to own. */
void wk_wal_replay_damage(struct wk_wal_replay *y);
void wk_wal_replay_end(struct wk_wal_replay *y);
#endif
