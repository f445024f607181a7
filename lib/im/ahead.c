/* Commands that the leader puts into the log ahead of another. */
#include "im/internal.h"

void im_propose_ahead(struct im_slot *is, enum im_op op, wkim_slice request)
{
    struct wk_call *c = wk_call_new((uint16_t)op, wk_blob_copy(request.p, request.n),
                                    wk_slot_shard(is->slot), wk_call_free);

    if (!c)
        return;
    c->saves = c->settles = true; /* the next one does not wait for a hand-over or a stop either */
    wk_slot_send(is->slot, c);
}
