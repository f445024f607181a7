/* Copies of a queue's newest rows, so that a receiver that keeps up causes no reads.  A copy ends
 * when it is read.  Rows that do not fit are read from the store.  Not thread-safe. */
#ifndef WK_HOOK_FRESH_H
#define WK_HOOK_FRESH_H
#include "hook/hook.h"

#define WK_FRESH_SLOT_BYTES 65536
#define WK_FRESH_BYTES 1048576 /* of all slots, beyond the last growth of one */

/* Of one slot; starts as zeros.  Below, *bytes is the memory of all that share a bound. */
struct wk_fresh {
    struct wk_buf rows; /* (u64 id, str value)* */
    uint64_t from_id;   /* it has every row from this id on; 0: nothing is known */
    uint64_t last_id;
};

/* Call for every new row, in order.  An empty value: the row has no copy. */
void wk_fresh_add(struct wk_fresh *f, size_t *bytes, uint64_t id, wkim_slice value);
uint64_t wk_fresh_oldest(const struct wk_fresh *f); /* its id; UINT64_MAX: there is no copy */
/* Fills in the part.  False: it has to be read from the store. */
bool wk_fresh_read(struct wk_fresh *f, size_t *bytes, struct wk_webhook_part *p);
/* The row was sent.  Frees the copies of rows that were read from the store instead. */
void wk_fresh_done(struct wk_fresh *f, size_t *bytes, uint64_t id);
void wk_fresh_forget(struct wk_fresh *f, size_t *bytes);
#endif
