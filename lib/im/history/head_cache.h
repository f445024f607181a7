/* Keeps ready what syncs and pages first ask of a channel.  Entries share the cache of the
 * summaries (channel/summary.h), and are valid for one version of a summary, so apply does nothing
 * for them.  Only small reads use them, which run on the shard; a reader thread gets the same
 * answers from the store. */
#ifndef WK_IM_HISTORY_HEAD_CACHE_H
#define WK_IM_HISTORY_HEAD_CACHE_H
#include "im/channel/sent.h"

/* As im_bounds_get. */
int im_head_bounds(struct im_slot *is, const struct wk_channel_key *key, struct im_bounds *out);
/* Notes that the newest page is wanted.  True: that is not the first time since the last change,
 * so it is worth caching with im_head_scan. */
bool im_head_page_repeats(struct im_slot *is, const struct wk_channel_key *key);
/* As im_sent_get. */
int im_head_own(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid, uint64_t *own,
                uint64_t *sent);
/* As im_sent_count. */
int im_head_own_count(const struct im_gaps *g, wkim_slice uid, uint64_t sent,
                      const struct im_unread_terms *t, struct im_gap_count *gaps,
                      struct im_own_count *out);
/* As im_mention_first. */
int im_head_mention(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                    uint64_t seen, uint64_t *seq);
/* As a descending wk_message_scan within the bounds.  Only in a small read; each() must not use
 * the cache. */
int im_head_scan(struct im_slot *is, const struct wk_channel_key *key, wk_message_each each,
                 void *arg);
#endif
