/* A disk in memory for the log: keeps apart what was written and what was synced, so that a power
 * cut may lose, keep or tear every write and every change of the folder since the last sync.
 * Deterministic from its seed; single-threaded; aborts when memory runs out. */
#ifndef WK_SIM_DISK_H
#define WK_SIM_DISK_H
#include "base/clock.h"
#include "wal/wal.h"

enum wk_sim_cut {
    WK_SIM_CUT_LOSE, /* nothing unsynced survives */
    WK_SIM_CUT_KEEP, /* everything survives (also: only the process died) */
    WK_SIM_CUT_TEAR  /* each write: lost, kept, a prefix, or some of its sectors; folder likewise */
};

struct wk_sim_disk;
struct wk_sim_disk *wk_sim_disk_new(uint64_t seed);
void wk_sim_disk_free(struct wk_sim_disk *d);
struct wk_fs wk_sim_disk_fs(struct wk_sim_disk *d); /* valid as long as the disk */
/* The power goes: open files are closed, the disk works again afterwards. */
void wk_sim_disk_cut(struct wk_sim_disk *d, enum wk_sim_cut cut);
/* The process dies and the system lives on: open files are closed, the cache stays. */
void wk_sim_disk_kill(struct wk_sim_disk *d);

/* Operations so far (every call that changes something counts). */
uint64_t wk_sim_disk_ops(const struct wk_sim_disk *d);
/* Stop dead at operation `op` (counted from 1 like wk_sim_disk_ops): it is carried out only when
 * `after`; it and all later ones fail until the next cut.  0: never. */
void wk_sim_disk_stop_at(struct wk_sim_disk *d, uint64_t op, bool after);
bool wk_sim_disk_stopped(const struct wk_sim_disk *d);
/* `n` operations from `op` on fail and the disk works again: a write may have got half of its bytes
 * in, what a sync was to cover is lost. */
void wk_sim_disk_fail_ops(struct wk_sim_disk *d, uint64_t op, uint64_t n);
void wk_sim_disk_fail_syncs(struct wk_sim_disk *d, unsigned n); /* the next n; their data is lost */
void wk_sim_disk_space(struct wk_sim_disk *d,
                       uint64_t bytes); /* then ENOSPC; UINT64_MAX: no limit */
void wk_sim_disk_fail_reads(struct wk_sim_disk *d, unsigned n);
/* Flip one bit of a stored byte; false: no such byte. */
bool wk_sim_disk_flip(struct wk_sim_disk *d, const char *name, uint64_t off, unsigned bit);
/* n-th file name in order of creation, NULL at the end; its size in *size. */
const char *wk_sim_disk_name(const struct wk_sim_disk *d, size_t i, uint64_t *size);
uint64_t wk_sim_disk_hash(const struct wk_sim_disk *d);
#endif
