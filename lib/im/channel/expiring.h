/* Rules out expired messages in a channel without reading the store.
 *
 * The expiry index is ordered by time, so it cannot answer for one channel.  A filter in memory
 * does: like a Bloom filter, but each cell holds the earliest expiry of the channels that hash to
 * it.  Apply adds new messages, and each new leader reads its slot's index once.  Nothing is ever
 * taken out, so an answer may be too early but never too late.  A second filter has the latest
 * expiry that has passed, and errs the other way.  Any thread. */
#ifndef WK_IM_CHANNEL_EXPIRING_H
#define WK_IM_CHANNEL_EXPIRING_H
#include "im/internal.h"

int im_expiring_new(struct im *im, uint64_t seed);
void im_expiring_free(struct im *im);
void im_expiring_add(const struct im_slot *is, const struct wk_channel_key *key,
                     uint64_t expires_ms);
/* Reads about so many more rows of the slot's index.  0: the filters are up to date; 1: not yet; an
 * error. */
int im_expiring_load(const struct im *im, uint32_t slot, uint32_t rows);
/* No message of the channel expires before this Unix time.  0 while the index is not loaded, and
 * UINT64_MAX if none has a time limit.  May read the store. */
uint64_t im_expiring_from(const struct im_slot *is, const struct wk_channel_key *key);
/* None of the channel's stored messages has expired after this time, as of the last
 * im_expiring_load that returned 0. */
uint64_t im_expiring_latest(const struct im_slot *is, const struct wk_channel_key *key);
void im_expiring_reload(const struct im_slot *is); /* a restore has replaced the index */
#endif
