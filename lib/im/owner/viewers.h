/* The connections of a shard that watch live channels.  @that shard */
#ifndef WK_IM_OWNER_VIEWERS_H
#define WK_IM_OWNER_VIEWERS_H
#include "im/live_requests.h"
#include "im/owner/owner.h"

/* Joins or leaves, and returns a WKIM_REASON_*.  0: the leader is being asked; its answer goes to
 * `waiting`, or without one to ops->joined. */
uint8_t im_viewer_set(struct im *im, struct im_conn *c, wkim_slice channel_id, bool on,
                      struct wk_call *waiting);
enum wk_call_result im_live_tell_handle(struct im *im, struct wk_call *c); /* serve.c */
void im_viewers_gone(struct im_conn *c);
void im_viewers_free(struct im *im);

/* The bucket that measures how busy the channel is.  NULL: nobody watches it on this shard. */
struct wk_bucket *im_viewers_recent(const struct im *im, const struct wk_shard *s,
                                    wkim_slice channel_id);
/* Whether the viewers get this copy.  If so, im_viewers_next starts again at the first. */
bool im_viewers_take(const struct im *im, const struct wk_shard *s, wkim_slice channel_id,
                     const struct im_live_copy *copy);
/* NULL at the end.  Viewers may come and go between calls.  since_us: when it asked to join. */
struct im_conn *im_viewers_next(const struct im *im, const struct wk_shard *s,
                                wkim_slice channel_id, uint64_t *since_us);
#endif
