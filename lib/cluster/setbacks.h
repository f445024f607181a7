/* What the cluster's time remembers of its steps back.
 *
 * Nobody can tell whether such a step is a fault or a correction.  If the time later leaps forward
 * by at least half as much, it was a fault: the timestamps made in between are too early, and ages
 * count from later times.  Older timestamps in the same range cannot be told apart, and gain as
 * much.  All values are microseconds.  No locks and no I/O. */
#ifndef WK_CLUSTER_SETBACKS_H
#define WK_CLUSTER_SETBACKS_H
#include "base/buf.h"
#include "base/cursor.h"

#define WK_SETBACKS_MAX 5 /* keeps the file CLOCK within one sector */

struct wk_setbacks {
    uint8_t n_steps, n_ranges;
    struct wk_setback {   /* not undone so far; the oldest comes first */
        int64_t from, to; /* the timestamps since */
        int64_t at, size; /* where it landed, and from how far */
        int64_t limit;    /* they are at most so early, with the steps before */
        int64_t moved;    /* the sum of the later steps */
    } steps[WK_SETBACKS_MAX];
    struct wk_early_range {
        int64_t from, to;
        int64_t by, end; /* they were made so much later, but not after `end` */
    } ranges[WK_SETBACKS_MAX];
};

/* The time steps from `now` in either direction. */
void wk_setbacks_move(struct wk_setbacks *s, int64_t now, int64_t by);
/* The time resumes where the last run ended, so it is early by the unknown downtime. */
void wk_setbacks_resume(struct wk_setbacks *s, int64_t now);
/* Timestamps up to `until` may have been made since the steps, though the time has not shown it. */
void wk_setbacks_extend(struct wk_setbacks *s, int64_t until);
/* Takes over the ranges of a peer. */
void wk_setbacks_merge(struct wk_setbacks *s, const struct wk_setbacks *peer);
/* The latest time at which the timestamp can have been made. */
int64_t wk_setbacks_latest(const struct wk_setbacks *s, int64_t stamp);
/* The same for one that lies in the future: it was made before a step back, if one is known. */
int64_t wk_setbacks_before(const struct wk_setbacks *s, int64_t stamp);

void wk_setbacks_put(struct wk_buf *out, const struct wk_setbacks *s);
bool wk_setbacks_take(struct wk_cursor *in, struct wk_setbacks *out); /* false: absent or damaged */
#endif
