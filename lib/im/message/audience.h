/* Applies the access rule to many readers of one channel; check.h does so for one user. */
#ifndef WK_IM_MESSAGE_AUDIENCE_H
#define WK_IM_MESSAGE_AUDIENCE_H
#include "im/internal.h"

struct im_audience;
/* Asks the data source, if the channel has one, and then runs `then`, perhaps before it returns.
 * A leader that steps down meanwhile sets c->code.  After an error `then` does not run.  The key's
 * id must outlive *out.  @shard of the channel's slot */
int im_audience_start(struct im_audience **out, struct im_slot *is, struct wk_call *c,
                      const struct wk_channel_key *key, im_read_fn then);
void im_audience_free(struct im_audience *a);

/* The rest is for a reader thread. */
/* Borrows the data source's subscribers, or NULL if they are stored.  Fails without its answer. */
int im_audience_subscribers(const struct im_audience *a, const struct im_members **out);
/* Whether uid was a recipient of the message and may still read it.  WKIM_OK, WKIM_EDENIED, or why
 * it is not known. */
int im_audience_receives(const struct im_audience *a, const struct wk_row_channel *row,
                         wkim_slice uid, uint64_t seq);
/* The same, and sets the first sequence number that uid may read, or 0. */
int im_audience_receives_from(const struct im_audience *a, const struct wk_row_channel *row,
                              wkim_slice uid, uint64_t seq, uint64_t *first_seq);
#endif
