/* Slots whose clients lack a message that nobody can deliver any more: their leaders are asked to
 * close these clients, which then sync. */
#include "im/deliver/window.h"
#include "im/cutoff.h"

void im_missed_note(struct im_window *w, uint32_t slot, uint64_t cutoff)
{
    struct reach *r = &w->reach[slot];

    if (!r->missed || cutoff > r->cutoff)
        r->cutoff = cutoff;
    w->n_missed += !r->missed;
    r->missed = true;
    r->again = r->asked;
    im_window_arm(w);
}

void im_window_missed(struct im_slot *is, uint64_t cutoff)
{
    struct im_window *w = is->im->shards[wk_slot_shard(is->slot)->index].window;

    if (w && !w->n_missed)
        wk_log(is->im->opt.log, WK_LOG_WARN, "im", "clients_have_to_sync",
               "slot=%u text=\"its leader cannot deliver again what clients may lack: they are "
               "closed, and fetch it when they are back\"", wk_slot_id(is->slot));
    for (uint32_t i = 0; w && i < is->im->n_owners; i++)
        im_missed_note(w, i, cutoff);
}

static void missed_told(struct wk_call *c)
{
    struct im_window *w = c->mark;
    struct reach *r = &w->reach[c->slot];

    r->asked = false;
    if (c->code == WKIM_OK && !r->again) {
        r->missed = false;
        r->due = true;
        w->n_missed--;
    }
    r->again = false;
    wk_call_fini(c);
    wk_free(c);
}

static void missed_tell(struct im_window *w, uint32_t slot)
{
    struct wk_call *c = wk_calloc(1, sizeof(*c));
    struct wk_buf b = WK_BUF_INIT;

    im_cutoff_put(&b, w->im, w->reach[slot].cutoff);
    struct wk_blob *in = c && !b.oom ? wk_blob_copy(b.p, b.n) : NULL;
    wk_buf_fini(&b);
    if (!in) {
        wk_free(c);
        return; /* at the next look */
    }
    wk_call_init(c, IM_MISSED, in, missed_told);
    c->slot = slot;
    c->origin = w->shard;
    c->mark = w;
    w->reach[slot].asked = true;
    wk_call_send(w->im->opt.cluster, c);
}

/* A call that waited for an election would move its cutoff later by as long. */
void im_missed_tell_all(struct im_window *w)
{
    for (uint32_t i = 0; w->n_missed && i < w->im->n_owners; i++) {
        if (w->reach[i].missed && !w->reach[i].asked && wk_cluster_leader(w->im->opt.cluster, i))
            missed_tell(w, i);
    }
}
