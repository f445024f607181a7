/* Narrows the members of a large group down to those who have a device.  @shard of the channel's
 * slot, unless a line says otherwise. */
#ifndef WK_IM_PUSH_NARROW_H
#define WK_IM_PUSH_NARROW_H
#include "cluster/scatter.h"
#include "im/internal.h"

struct im_narrowing;

/* False: asking the slots costs more than it saves, or not all nodes can answer. */
bool im_narrowing_pays(const struct im *im, const struct im_members *members);
/* failed, by slot, is borrowed: such a slot is not asked, and one that cannot answer is added.
 * NULL: out of memory. */
struct im_narrowing *im_narrowing_new(struct im_slot *is, struct wk_channel_key channel,
                                      const struct im_members *members, bool *failed);
void im_narrowing_free(struct im_narrowing *n); /* NULL allowed */

/* While it has questions, ask them and then read the answers.  Reading fails with WKIM_ENOMEM. */
bool im_narrowing_has_questions(const struct im_narrowing *n); /* any one thread */
void im_narrowing_ask(struct im_narrowing *n, void (*done)(struct wk_scatter *s), void *user);
int im_narrowing_read(struct im_narrowing *n); /* reader thread */

/* Afterwards: it has every member with a device, except in failed slots.  Any one thread. */
const struct im_members *im_narrowing_result(const struct im_narrowing *n);
void im_narrowing_keep(const struct im_narrowing *n); /* for the next message, if it has a result */
#endif
