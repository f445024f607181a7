/* The memory that all reads of a node share.
 *
 * Nobody knows how long a read's answer is before it has been read, and reserving the worst case
 * would let only a few reads run at once.  So reads run freely, and their bytes are counted as they
 * appear.  A read whose bytes do not fit drops them; its caller waits and repeats it.
 *
 *   - A small read always fits.  The limits on requests and connections bound those.
 *   - The longer a read is, the more it has to leave free, so that long ones never crowd out
 *     shorter ones.  Users leave more than the back-end.
 *   - A read of any length fits while the others hold next to nothing.
 *
 * Any thread.  Threads that ask at the same moment may each be told that there is room. */
#ifndef WK_QUOTA_READ_MEMORY_H
#define WK_QUOTA_READ_MEMORY_H
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "quota/quota.h"

#define WK_READ_SMALL_BYTES ((size_t)32 << 10)

struct wk_read_memory {
    _Atomic size_t used;
    _Atomic size_t max; /* limits.maxHttpMemory; 0: no limit */
};

/* Whether a read that holds `held` of the used bytes may have `total`. */
bool wk_read_memory_fits(const struct wk_read_memory *m, enum wk_class cls, size_t held,
                         size_t total);
/* Changes a read's part, *held, to `bytes`, whether or not they fit. */
void wk_read_memory_set(struct wk_read_memory *m, size_t *held, size_t bytes);
#endif
