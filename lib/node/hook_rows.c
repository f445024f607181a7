#include "node/hook_rows.h"
#include "im/event/event.h"
#include "im/push_requests.h"
#include "im/remind/remind.h"

#define REMOVE_DELAY_MS 100 /* rows removed together in one command */
#define REMOVE_IDS_MAX 512
#define RETRY_MS 500
#define PUSH_RECORD_BYTES 2048 /* a longer message is not parsed on the shard */

void wk_node_hook_settle(struct wk_node_hook_machine *h)
{
    if (h->draining)
        atomic_store(&h->idle, wk_webhook_idle(h->hook) && !h->removing);
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool rows_have_copies(int event)
{
    return event == WK_WEBHOOK_NOTIFY || event == WK_WEBHOOK_PUSH;
}

void wk_node_hook_rows_add(struct wk_node_hook_machine *h, uint32_t slot, uint64_t id,
                           const struct wk_record *message)
{
    if (!message) { /* The copies must have no gap, so they begin anew after this row. */
        wk_fresh_add(&h->fresh[slot], &h->fresh_bytes, id, WK_LIT(""));
        return;
    }
    const struct im_push_select row = { .key = { message->channel_type, message->channel_id },
                                        .seq = message->message_seq };
    struct wk_buf value = WK_BUF_INIT;

    if (h->push) {
        im_push_select_encode(&value, &row);
        wk_buf_u8(&value, 0); /* No list of devices begins with this byte. */
    }
    if (wk_record_size(message) <= (h->push ? PUSH_RECORD_BYTES : WK_FRESH_SLOT_BYTES))
        wk_record_encode(&value, message);
    wk_fresh_add(&h->fresh[slot], &h->fresh_bytes, id,
                 value.oom ? WK_LIT("") : wk_buf_slice(&value));
    wk_buf_fini(&value);
}

struct read {
    struct wk_read_job job;
    struct wk_post post;
    struct wk_node_hook_machine *h;
    struct wk_webhook_batch *batch; /* NULL: count the rows of the slot */
    int event;
    uint32_t slot;
    uint64_t rows;
    bool copied[WK_WEBHOOK_PARTS_MAX]; /* the part is filled in already */
    size_t copied_bytes;
};

/* True: no part is left for a reader. */
static bool rows_read_copies(struct read *r)
{
    struct wk_node_hook_machine *h = r->h;
    bool all = true;

    for (uint32_t i = 0; i < r->batch->n_parts; i++) {
        struct wk_webhook_part *p = &r->batch->parts[i];
        struct wk_fresh *fresh = &h->fresh[p->slot];
        if (!im_messages_are_unchanged(h->node->im, p->slot, wk_fresh_oldest(fresh)))
            wk_fresh_forget(fresh, &h->fresh_bytes);
        r->copied[i] = r->copied_bytes + fresh->rows.n < WK_WEBHOOK_BATCH_BYTES_MAX &&
                       wk_fresh_read(fresh, &h->fresh_bytes, p);
        r->copied_bytes += p->out.n;
        all &= r->copied[i];
    }
    return all;
}

static void rows_read_run(struct wk_read_job *j)
{
    struct read *r = WK_CONTAINER(j, struct read, job);
    const enum im_pending what = (enum im_pending)r->event;
    size_t left = WK_WEBHOOK_BATCH_BYTES_MAX - r->copied_bytes;

    if (!r->batch) {
        r->rows = im_pending_count(r->h->node->im, what, r->h->cls, r->slot);
        return;
    }
    for (uint32_t i = 0; i < r->batch->n_parts; i++) {
        struct wk_webhook_part *p = &r->batch->parts[i];
        if (r->copied[i])
            continue;
        p->rc = im_pending_read(r->h->node->im, what, r->h->cls, p->slot, p->from_id, p->want, left,
                                &p->out, &p->more);
        if (p->rc == WKIM_OK && what == IM_PENDING_STREAM)
            p->rc = im_events_fill_webhook(r->h->node->im, p->slot, &p->out);
        if (p->rc == WKIM_OK && what == IM_PENDING_UNREAD)
            p->rc = im_remind_fill_webhook(r->h->node->im, p->slot, left, &p->out, &p->more);
        left = left > p->out.n ? left - p->out.n : 0;
    }
}

static void rows_read_back(struct wk_shard *s, struct wk_post *post)
{
    struct read *r = WK_CONTAINER(post, struct read, post);

    if (r->batch)
        wk_webhook_read_done(r->h->hook, r->batch, s->now_ms);
    else
        wk_webhook_recovered(r->h->hook, r->event, r->slot, r->rows, s->now_ms);
    wk_node_hook_settle(r->h);
    wk_free(r);
}

static void rows_read_done(struct wk_read_job *j)
{
    struct read *r = WK_CONTAINER(j, struct read, job);

    r->post.run = rows_read_back;
    wk_shard_post(r->h->shard, &r->post);
}

static int rows_submit(struct wk_node_hook_machine *h, struct wk_webhook_batch *b, int event,
                       uint32_t slot)
{
    struct read *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return WKIM_ENOMEM;
    r->job.run = rows_read_run;
    r->job.done = rows_read_done;
    r->h = h;
    r->batch = b;
    r->event = event;
    r->slot = slot;
    if (b && rows_have_copies(event) && rows_read_copies(r)) {
        rows_read_done(&r->job);
        return WKIM_OK;
    }
    int rc = h->node->readers ? wk_readers_submit(h->node->readers, &r->job) : WKIM_ESTOPPED;
    if (rc != WKIM_OK)
        wk_free(r);
    return rc;
}

int wk_node_hook_rows_read(void *user, struct wk_webhook_batch *b)
{
    return rows_submit(user, b, b->event, 0);
}

void wk_node_hook_rows_count(struct wk_node_hook_machine *h, int event, uint32_t slot)
{
    /* When the readers have no room one row is assumed; reading it finds the others. */
    if (rows_submit(h, NULL, event, slot) != WKIM_OK)
        wk_webhook_recovered(h->hook, event, slot, 1, h->shard->now_ms);
}

/* ---- removing -------------------------------------------------------------------------------- */

struct remove_call {
    struct wk_call call;
    struct wk_node_hook_machine *h;
    struct wk_node_hook_removal *removal;
};

static void rows_remove_later(struct wk_node_hook_machine *h, uint64_t delay_ms)
{
    if (h->draining && delay_ms == REMOVE_DELAY_MS)
        delay_ms = 0;
    if (!h->remove_timer.pos)
        (void)wk_timer_arm(&h->shard->timers, &h->remove_timer, h->shard->now_ms + delay_ms);
}

static void rows_removed(struct wk_call *c)
{
    struct remove_call *rc = WK_CONTAINER(c, struct remove_call, call);
    struct wk_node_hook_machine *h = rc->h;
    struct wk_node_hook_removal *m = rc->removal;

    h->removing--;
    if (c->code != WKIM_OK && c->code != WKIM_ENOTLEADER && c->code != WKIM_EUNKNOWN &&
        c->code != WKIM_ESTOPPED) {
        if (m->ids.n == 0)
            h->removing++;
        wk_buf_bytes(&m->ids, c->in->p + 1, c->in->n - 1); /* order does not matter here */
        rows_remove_later(h, RETRY_MS);
    }
    wk_call_fini(c);
    wk_free(rc);
    wk_node_hook_settle(h);
}

static void rows_remove_flush(struct wk_node_hook_machine *h, int event, uint32_t slot)
{
    struct wk_node_hook_removal *m = &h->removals[(uint32_t)event * h->n_slots + slot];

    if (m->ids.n == 0 || !h->node->started)
        return;
    struct remove_call *rc = wk_calloc(1, sizeof(*rc));
    struct wk_blob *in = rc ? wk_blob_new(1 + m->ids.n) : NULL;
    if (!in) {
        wk_free(rc);
        rows_remove_later(h, RETRY_MS);
        return;
    }
    in->p[0] = (uint8_t)event;
    memcpy(in->p + 1, m->ids.p, m->ids.n);
    wk_buf_fini(&m->ids); /* what was counted as waiting counts as under way now */
    wk_call_init(&rc->call, IM_PENDING_DONE, in, rows_removed);
    rc->call.origin = h->shard;
    rc->call.rides = true;
    rc->h = h;
    rc->removal = m;
    wk_slot_send(wk_cluster_slot(h->node->cluster, slot), &rc->call);
}

void wk_node_hook_rows_flush(struct wk_node_hook_machine *h)
{
    for (int e = 0; e < WK_WEBHOOK_EVENTS; e++) {
        for (uint32_t i = 0; h->removing && i < h->n_slots; i++)
            rows_remove_flush(h, e, i);
    }
}

static void rows_on_remove_timer(struct wk_timer *t)
{
    wk_node_hook_rows_flush(WK_CONTAINER(t, struct wk_node_hook_machine, remove_timer));
}

struct row_ahead {
    struct wk_map_entry entry; /* first */
    uint64_t id;
};

/* Whether the twin is done with the row too.  If not, notes that this machine is. */
static bool rows_both_done(struct wk_map *own, struct wk_map *twins, uint64_t id)
{
    const wkim_slice key = wk_slice(&id, sizeof(id));
    struct wk_map_entry *done = wk_map_get(twins, key);

    if (done) {
        wk_map_remove(twins, done);
        wk_free(done);
        if (!twins->count)
            wk_map_fini(twins);
        return true;
    }
    struct row_ahead *row = wk_map_get(own, key) ? NULL : wk_malloc(sizeof(*row));
    if (row) {
        row->id = id;
        if (wk_map_put(own, &row->entry, wk_slice(&row->id, sizeof(id))) != WKIM_OK)
            wk_free(row);
    }
    return false;
}

void wk_node_hook_rows_forget(struct wk_node_hook_machine *h, uint32_t slot)
{
    wk_fresh_forget(&h->fresh[slot], &h->fresh_bytes);
    for (uint32_t event = 0; event < WK_WEBHOOK_EVENTS; event++) {
        struct wk_map *ahead = &h->removals[event * h->n_slots + slot].ahead;

        for (struct wk_map_entry *e = wk_map_next(ahead, NULL), *next; e; e = next) {
            next = wk_map_next(ahead, e);
            wk_free(e);
        }
        wk_map_fini(ahead);
    }
}

/* Without memory the row is not removed: it is sent again after a restart. */
void wk_node_hook_rows_remove(void *user, int event, uint32_t slot, uint64_t id)
{
    struct wk_node_hook_machine *h = user;
    struct wk_node_hook_removal *m = &h->removals[(uint32_t)event * h->n_slots + slot];

    if (rows_have_copies(event))
        wk_fresh_done(&h->fresh[slot], &h->fresh_bytes, id);
    if (h->shared & 1u << event &&
        !rows_both_done(&m->ahead, &h->twin->removals[m - h->removals].ahead, id))
        return;
    if (m->ids.n == 0)
        h->removing++;
    wk_buf_u64(&m->ids, id);
    if (m->ids.n == 0)
        h->removing--;
    m->ids.oom = false;
    if (m->ids.n >= REMOVE_IDS_MAX * 8)
        rows_remove_flush(h, event, slot);
    else
        rows_remove_later(h, REMOVE_DELAY_MS);
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_node_hook_rows_init(struct wk_node_hook_machine *h, uint32_t n_slots)
{
    h->n_slots = n_slots;
    h->remove_timer.fire = rows_on_remove_timer;
    h->fresh = wk_calloc(n_slots, sizeof(*h->fresh));
    if (!h->fresh)
        return WKIM_ENOMEM;
    h->removals = wk_calloc((size_t)WK_WEBHOOK_EVENTS * n_slots, sizeof(*h->removals));
    return h->removals ? WKIM_OK : WKIM_ENOMEM;
}

void wk_node_hook_rows_fini(struct wk_node_hook_machine *h)
{
    wk_timer_disarm(&h->shard->timers, &h->remove_timer);
    for (uint32_t i = 0; h->removals && i < WK_WEBHOOK_EVENTS * h->n_slots; i++)
        wk_buf_fini(&h->removals[i].ids);
    for (uint32_t slot = 0; h->removals && slot < h->n_slots; slot++)
        wk_node_hook_rows_forget(h, slot);
    wk_free(h->removals);
    wk_free(h->fresh);
}
