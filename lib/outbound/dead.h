/* Dead letters: webhook requests that were given up.  They are kept in files until an operator
 * replays or drops them.  <dir>/<id of the first>.jsonl holds one JSON object per line, with rising
 * ids; the .done file beside it lists the ids that are settled.  A file is removed when all its
 * letters are settled.  When all files together exceed bytes_max, the oldest one is removed and its
 * letters are counted as dropped.
 *
 * Threads: any; one lock over all.  Errors are library codes. */
#ifndef WK_SERVER_OUT_DEAD_H
#define WK_SERVER_OUT_DEAD_H

#include <stdbool.h>
#include <wkim/hook.h>

#include "base/logger.h"

struct wk_dead;

struct wk_dead_item {
    uint64_t id, time_s;
    char event[32], delivery[64];
    int target; /* enum wkim_hook_target */
    uint32_t attempts, items;
    size_t bytes; /* of the body */
    bool marked;  /* it waits for being sent again, or is on its way */
};

struct wk_dead_stats {
    uint64_t letters, marked, bytes;
    uint64_t dropped; /* by the limit, since the start */
    uint64_t lost;    /* larger than the limit */
};

/* Makes the folder, reads what is there; a last line cut off by a crash is removed.  A file that
 * cannot be read is an error. */
int wk_dead_open(struct wk_dead **out, const char *dir, uint64_t bytes_max,
                 const struct wk_log *log, wkim_error *err);
void wk_dead_close(struct wk_dead *d); /* NULL allowed */

/* Appends a letter; it survives a power cut only after wk_dead_sync.  WKIM_ETOOBIG: it can never be
 * kept and is counted as lost.  WKIM_EIO, WKIM_ENOMEM: a later try may succeed.  Failures are
 * logged. */
int wk_dead_add(struct wk_dead *d, const wkim_hook_request *r, uint64_t time_s);
/* WKIM_EIO (logged): add all letters since the last call again.  Some may then be there twice. */
int wk_dead_sync(struct wk_dead *d);
/* WKIM_OK, WKIM_ENOTFOUND, WKIM_EIO, WKIM_ENOMEM.  *body is owned (wk_free); NULL: not wanted. */
int wk_dead_get(struct wk_dead *d, uint64_t id, struct wk_dead_item *out, char **body);
/* The oldest letters behind `after`; event "": any.  Returns how many, or WKIM_EIO. */
wkim_ssize wk_dead_list(struct wk_dead *d, uint64_t after, const char *event,
                        struct wk_dead_item *out, size_t max, bool *more);
/* WKIM_OK, WKIM_ENOTFOUND; WKIM_EIO: it stays.  After a power cut it may be back. */
int wk_dead_remove(struct wk_dead *d, uint64_t id);
/* Removes all letters of that event ("": of all events).  Returns how many; WKIM_EIO: some stay. */
wkim_ssize wk_dead_remove_all(struct wk_dead *d, const char *event);
/* Drops whole files, so that no letter gets older than age_s, and none goes before 31/32 of it.
 * Call it regularly: it also starts a new file after the remaining 1/32. */
void wk_dead_expire(struct wk_dead *d, uint64_t now_s, uint64_t age_s);

/* Marks letters that are to be sent again.  Marks do not survive a restart. */
int wk_dead_mark(struct wk_dead *d, uint64_t id, bool marked);
uint64_t wk_dead_mark_all(struct wk_dead *d, const char *event, bool marked);
uint64_t wk_dead_next_marked(struct wk_dead *d); /* the oldest; 0: none */

void wk_dead_stats_get(struct wk_dead *d, struct wk_dead_stats *out);

#endif
