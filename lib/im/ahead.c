/* Commands that the leader puts into the log ahead of another. */
#include "im/internal.h"

static void ahead_proposed(struct wk_call *c)
{
    wk_call_fini(c);
    wk_free(c);
}

void im_propose_ahead(struct im_slot *is, enum im_op op, wkim_slice request)
{
    struct wk_call *c = wk_malloc(sizeof(*c));
    struct wk_blob *in = c ? wk_blob_copy(request.p, request.n) : NULL;

    if (!in) {
        wk_free(c);
        return;
    }
    wk_call_init(c, (uint16_t)op, in, ahead_proposed);
    c->origin = wk_slot_shard(is->slot);
    c->saves = c->settles = true; /* the next one does not wait for a hand-over or a stop either */
    wk_slot_send(is->slot, c);
}
