/* Long lists of receivers that both ends of a line (im/line.h) remember, so that a DELIVER carries
 * only what has changed.  The sender decides what both keep; with a new row it begins anew.
 *
 *   u64 kept, u8 place, str (str uid)* added, str (str uid)* removed
 *
 * kept has a bit for each place whose list stays; all others are empty from now on.  @shard */
#ifndef WK_IM_DELIVER_MIRROR_H
#define WK_IM_DELIVER_MIRROR_H
#include "im/deliver/internal.h"

#define IM_MIRROR_LISTS 64

struct im_mirror_out; /* of the sender */

/* One list as one node needs it. */
struct im_mirror_use {
    uint64_t row;       /* of the line */
    uint64_t slots_sum; /* hash of the slots that are marked */
    const bool *slots;  /* by slot: the node gets its members */
    const struct im_parcel *parcel;
};
/* Appends the change to b, or sets b->oom; the row must end when b is not sent.  *out: NULL at
 * first. */
void im_mirror_put(struct im_mirror_out **out, const struct im_mirror_use *u, struct wk_buf *b);
void im_mirror_out_free(struct im_mirror_out *out); /* NULL allowed */

/* The list after the change that came with c; *out is counted.  WKIM_EPROTO, WKIM_ENOMEM: the row
 * must end. */
int im_mirror_take(struct im *im, const struct wk_call *c, wkim_slice change,
                   struct im_members **out);
#endif
