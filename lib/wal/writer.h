/* Group commit: one thread owns a wk_wal, writes what queued while the previous sync ran,
 * syncs once, then reports each batch.  No timer is in the path.
 *
 * A submission whose write or sync fails is kept and tried again, with pauses that grow to a
 * second, until it is on disk: done() comes with WKIM_OK, with a code that no retry can mend
 * (WKIM_EINVAL, WKIM_ETOOBIG, WKIM_ECORRUPT), or with WKIM_ESTOPPED when the writer closes
 * before the disk works. wk_wal_writer_fault() tells meanwhile.
 *
 * Thread-safe: submit, compact, and the read functions (term, entries) may be called from any
 * thread; reads are served from the in-memory index and cache under a short lock, and from the
 * files outside the lock. */
#ifndef WK_WAL_WRITER_H
#define WK_WAL_WRITER_H
#include "base/metric.h"
#include "wal/wal.h"

/* Of the writer's rounds; written by its thread, read with wk_metric_sum. */
struct wk_wal_counters {
    struct wk_histogram round;   /* us from taking what waits to the end of its sync */
    struct wk_histogram sync;    /* us in fdatasync */
    struct wk_histogram records; /* submissions of a round */
};

/* One submission: intrusive, owned by the submitter, must stay valid until done() ran. */
struct wk_wal_submit {
    struct wk_wal_submit *next; /* of the writer */
    struct wk_wal_batch batch;
    int rc;                     /* result, set before done */
    uint64_t end;               /* of the writer: position in the log behind it */
    uint64_t begun_us;          /* when the round that holds it began; set before done */
    void (*done)(struct wk_wal_submit *s); /* writer thread; must only post */
    bool reset, mend;           /* of the writer: wk_wal_writer_reset(), wk_wal_writer_mend() */
    uint64_t reset_index, reset_term;
};

struct wk_wal_writer;
struct wk_wal_writer_options {
    struct wk_wal_options log;
    bool sync;             /* false only for measurements: report without fdatasync */
    bool driven;           /* without a thread: who made it calls wk_wal_writer_run */
    /* Called on the writer thread before and after all done() of one sync; may be NULL. */
    void (*reports_begin)(void *user);
    void (*reports_end)(void *user);
    void *user;
};
int wk_wal_writer_new(struct wk_wal_writer **out, const struct wk_fs *fs,
                      const struct wk_wal_writer_options *opt, struct wkim_error *err);
/* One round: what was submitted is written, synced once and reported.  With options.driven only;
 * the calling thread is then the writer thread of this page, one at a time. */
void wk_wal_writer_run(struct wk_wal_writer *w, uint64_t now_ms);
/* When the next round is due: 0 at once, UINT64_MAX when there is work again. */
uint64_t wk_wal_writer_due_ms(const struct wk_wal_writer *w);
/* Finishes what was submitted, syncs, joins.  Does not wait for a disk that fails. */
void wk_wal_writer_free(struct wk_wal_writer *w);
/* WKIM_OK, or the code for which nothing can be written at present (WKIM_ENOSPC, WKIM_EIO, ...):
 * refuse new work with it.  Any thread, one relaxed load. */
int wk_wal_writer_fault(const struct wk_wal_writer *w);
/* Never fails and never blocks on I/O; order of calls per thread is the order in the log. */
void wk_wal_writer_submit(struct wk_wal_writer *w, struct wk_wal_submit *s);
/* The same, but a sleeping writer begins only at wk_wal_writer_wake: many then share its sync. */
void wk_wal_writer_queue(struct wk_wal_writer *w, struct wk_wal_submit *s);
void wk_wal_writer_wake(struct wk_wal_writer *w);
/* wk_wal_reset of s->batch.group in the order of submissions; done() when durable. */
void wk_wal_writer_reset(struct wk_wal_writer *w, struct wk_wal_submit *s, uint64_t index,
                         uint64_t term);
/* The same for wk_wal_mend. */
void wk_wal_writer_mend(struct wk_wal_writer *w, struct wk_wal_submit *s, uint64_t index,
                        uint64_t term);
int wk_wal_writer_term(struct wk_wal_writer *w, uint32_t group, uint64_t index, uint64_t *term);
wkim_ssize wk_wal_writer_entries(struct wk_wal_writer *w, uint32_t group, uint64_t lo, uint64_t hi,
                                 uint64_t bytes_max, struct wk_wal_entry *out, size_t out_max);
int wk_wal_writer_group_find(struct wk_wal_writer *w, uint32_t group,
                             struct wk_wal_group_state *out);
/* The segment with the group's first entry after `index`.  UINT32_MAX: there is none. */
uint32_t wk_wal_writer_segment_after(struct wk_wal_writer *w, uint32_t group, uint64_t index);
/* The size of the records that hold the entries after `index`. */
uint64_t wk_wal_writer_bytes_after(struct wk_wal_writer *w, uint32_t group, uint64_t index);
/* Asynchronous: mark and purge on the writer thread. */
void wk_wal_writer_compact(struct wk_wal_writer *w, uint32_t group, uint64_t index);
/* Asynchronous: starts a new segment.  Older files are deleted, not reused, once compacted. */
void wk_wal_writer_scrub(struct wk_wal_writer *w);
bool wk_wal_writer_scrubbed(struct wk_wal_writer *w); /* they are gone */
/* wk_wal_prepare; beside the writing thread, by one thread at a time.  Unless it `fits`, a file
 * that was begun is deleted instead. */
int wk_wal_writer_prepare(struct wk_wal_writer *w, bool fits);
/* How long writes take at present.  A single slow one counts only while it is stuck. */
uint64_t wk_wal_writer_delay_ms(const struct wk_wal_writer *w);
/* The rounds so far, and the time that they spent writing and syncing. */
struct wk_wal_syncs {
    uint64_t count, us;
    uint64_t failures; /* rounds that ended with WKIM_EIO */
    bool busy;         /* another one is under way, or due */
};
struct wk_wal_syncs wk_wal_writer_syncs(struct wk_wal_writer *w);
/* Asynchronous: an idle writer syncs a record that changes nothing, to measure the disk. */
void wk_wal_writer_probe(struct wk_wal_writer *w);
/* With options.driven: the virtual time that the next round takes. */
void wk_wal_writer_set_round_us(struct wk_wal_writer *w, uint64_t us);
void wk_wal_writer_stats(struct wk_wal_writer *w, struct wk_wal_stats *out);
const struct wk_wal_counters *wk_wal_writer_counters(const struct wk_wal_writer *w);
#endif
