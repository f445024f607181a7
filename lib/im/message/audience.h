/* Applies the access rule to many readers of one channel; check.h does so for one user. */
#ifndef WK_IM_MESSAGE_AUDIENCE_H
#define WK_IM_MESSAGE_AUDIENCE_H
#include "im/told.h"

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
/* Whether each recipient should have a conversation by now, so that a missing one counts. */
bool im_audience_is_listed(const struct im_audience *a, const struct wk_row_channel *row);
/* Sets the channel's half of *out, where `own` stays 0 unless with_own.  An error says why it is
 * not known. */
int im_audience_recipient(const struct im_audience *a, const struct wk_row_channel *row,
                          wkim_slice uid, bool with_own, struct im_recipient *out);
/* The same without `own`, for a user who is known to have been admitted, such as the owner of a
 * read receipt.  It reads only what can have changed since, and asks no data source. */
int im_audience_admitted(struct im_slot *is, const struct wk_channel_key *key,
                         const struct wk_row_channel *row, wkim_slice uid,
                         struct im_recipient *out);
#endif
