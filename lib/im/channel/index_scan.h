/* Scans of the index of replies or of mentions that do not pay again for expired messages.
 *
 * An expired message keeps its entries until retention removes it, which may be never.  A scan that
 * ended early would report a wrong count, or an end that is not one.  So it is exact, and readers
 * cache each long run of expired entries that they have passed.  Later scans seek past the run.
 *
 * A run is a lasting fact, like the bits of gaps.h, whose cache it shares: no message is inserted
 * among older ones, and none changes its time limit.  Any thread. */
#ifndef WK_IM_CHANNEL_INDEX_SCAN_H
#define WK_IM_CHANNEL_INDEX_SCAN_H
#include "im/channel/index.h"

struct im_seq_scan {
    struct im_slot *is;
    const struct im_seq_index *index;
    const struct wk_channel_key *channel;
    wkim_slice name;   /* what stands in front of the sequence number in an entry's key */
    uint64_t from, to; /* both are included */
    bool descending;
    uint64_t now_ms;
    /* Sets the time at which the entry's message expires, or UINT64_MAX.  It must be the same for
     * every reader. */
    int (*expiry)(const struct im *im, wkim_slice value, uint64_t *ms);
    /* Gets the entries that have not expired, until it returns non-zero. */
    int (*each)(void *arg, uint64_t seq, wkim_slice value);
    void *arg;
};

/* WKIM_OK or an error. */
int im_seq_scan(const struct im_seq_scan *scan);
#endif
