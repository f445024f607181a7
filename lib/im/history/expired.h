/* Counts messages that have expired but are still stored, so that unread counts can leave them
 * out.  Reader thread. */
#ifndef WK_IM_HISTORY_EXPIRED_H
#define WK_IM_HISTORY_EXPIRED_H
#include "im/internal.h"

/* Shared by the channels of one read job.  Start with now_ms set and the rest zeroed. */
struct im_expired_counter {
    uint64_t now_ms;
    uint64_t scanned;  /* messages read so far */
    struct wk_buf due; /* the first due keys of the slot's expiry index */
    uint32_t n_due;
    bool loaded;
};

/* Adds the number of hidden messages with after < seq <= last to *count.  The search runs from the
 * newest message and stops after 10,000 visible messages or 32 MiB of them. */
int im_expired_count(struct im_slot *is, struct im_expired_counter *counter,
                     const struct wk_channel_key *key, uint64_t after, uint64_t last,
                     uint64_t *count);
void im_expired_counter_fini(struct im_expired_counter *counter);
#endif
