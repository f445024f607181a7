/* Slots whose clients lack a message that nobody can deliver any more: their leaders are asked to
 * close these clients, which then sync. */
#include "im/deliver/window.h"
#include "im/cutoff.h"

#define START_US 10000000 /* a node that has just started remembers no messages: no warning */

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
    const bool expected =
        w && cutoff != IM_CUTOFF_ALL && im_cutoff_now(is->im) < w->made_us + START_US;

    if (w && !w->n_missed)
        wk_log(is->im->opt.log, expected ? WK_LOG_INFO : WK_LOG_WARN, "im", "clients_have_to_sync",
               "slot=%u text=\"its leader cannot deliver again what clients may lack: they are "
               "closed, and fetch it when they are back\"", wk_slot_id(is->slot));
    for (uint32_t i = 0; w && i < is->im->n_owners; i++)
        im_missed_note(w, i, cutoff);
}

/* The window is in the order of the ids, and most questions are about one of its ends. */
static const struct im_sent *missed_find(const struct im_slot *is, uint64_t id)
{
    const struct wk_list *oldest = is->window.next, *newest = is->window.prev;

    for (; oldest != &is->window; oldest = oldest->next, newest = newest->prev) {
        const struct im_sent *a = WK_CONTAINER(oldest, struct im_sent, link);
        const struct im_sent *b = WK_CONTAINER(newest, struct im_sent, link);
        if (a->parcel->id >= id || b->parcel->id <= id)
            return a->parcel->id == id ? a : b->parcel->id == id ? b : NULL;
    }
    return NULL;
}

/* A slot whose clients are to be closed will never answer: their logins end instead. */
void im_window_unanswered(const struct im_slot *is, uint64_t id, bool *slots)
{
    const struct im_window *w = is->im->shards[wk_slot_shard(is->slot)->index].window;
    const struct im_sent *s = w ? missed_find(is, id) : NULL;

    for (uint32_t i = 0; s && i < s->n; i++)
        slots[s->owed[i].slot] = s->owed[i].what == OWED_ALL;
    for (uint32_t i = 0; w && w->n_missed && i < w->im->n_owners; i++)
        slots[i] |= w->reach[i].missed;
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
    wk_call_free(c);
}

static void missed_tell(struct im_window *w, uint32_t slot)
{
    struct wk_buf b = WK_BUF_INIT;

    im_cutoff_put(&b, w->im, w->reach[slot].cutoff);
    struct wk_call *c = wk_call_new(IM_MISSED, wk_blob_take(&b), w->shard, missed_told);
    if (!c)
        return; /* at the next look */
    c->slot = slot;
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
