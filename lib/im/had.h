/* Which messages the clients of this node were given of late: who delivers again, because an answer
 * was lost or another leader took over, does not give them twice. */
#ifndef WK_IM_HAD_H
#define WK_IM_HAD_H
#include "proto/record.h"

/* Two sets of fingerprints: the newer one is filled, the older one forgotten when that is full or
 * HAD_MS have passed. */
struct im_had {
    struct im_had_set {
        uint64_t *v;      /* 0: free */
        uint32_t n, cap;  /* cap: a power of two */
    } young, old;
    uint64_t since_ms;
    uint64_t seed; /* random: who could name a channel with the hash of another would silence it */
    struct im_had_newest *newest; /* of channels; one may push out another.  NULL: none yet */
};
struct im_had_message {
    uint32_t from;    /* slot of its channel */
    uint64_t id;      /* of its command there */
    uint64_t channel; /* a hash */
};
struct im_had_message im_had_message(const struct im_had *h, uint32_t from, uint64_t id,
                                     const struct wk_record *r);
void im_had_free(struct im_had *h);
/* For the clients whose uids are in `slot`.  False: it is new, and noted.  Without memory
 * everything is new.  One that is older than another of its channel is not: who is here logged in
 * after it, finds it by syncing, and would get it out of order. */
bool im_had(struct im_had *h, const struct im_had_message *m, uint32_t slot, uint64_t now_ms);
#endif
