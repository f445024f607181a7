/* A SEND to a thread names its root by id, and needs a root that its sender can see.  Finding it
 * takes a reader thread, and what the sender has cleared is known in another slot.  So the SEND
 * first waits here for an ordinary lookup with the sender's rights, and then goes the usual way
 * with the result in its head.  The parent's rules still refuse first.
 *
 * The lookups run at the same time, and the SENDs of a thread go on in their order of arrival.
 * Whoever waits here is counted among the unanswered SENDs of a connection or of the API. */
#include "im/access_requests.h"
#include "im/actor.h"
#include "im/channel/thread_channels.h"
#include "im/history_requests.h"
#include "im/message/internal.h"

/* A thread with SENDs that wait. */
struct queue {
    struct wk_map_entry entry; /* im_slot.root_searches */
    struct im_slot *is;
    struct wk_list searches;
    bool is_running;
    uint8_t id[];
};

struct search {
    struct wk_list link;
    struct queue *queue;
    struct wk_call *send;
    struct wk_call lookup;
    im_send_then then;
    bool is_answered;
};

/* Returns the root's number, or IM_ROOT_NONE. */
static uint64_t search_result(const struct wk_call *lookup)
{
    struct wk_cursor records = wk_cursor(wk_buf_slice(&lookup->out));
    struct wk_record root;

    if (lookup->code != WKIM_OK || wk_record_decode(&root, wk_cursor_str(&records)) != WKIM_OK)
        return IM_ROOT_NONE;
    return root.message_seq;
}

static enum wk_call_result search_send(struct im_slot *is, const struct search *s)
{
    const struct wk_call *lookup = &s->lookup;
    struct wk_call *c = s->send;
    struct im_send_head h;

    if (!is->leads && !is->im->alone) {
        c->code = WKIM_ENOTLEADER;
        c->confirmed = true; /* Nothing was done, so the next leader may take it. */
        return WK_CALL_DONE;
    }
    const bool is_known = lookup->code == WKIM_OK || lookup->code == WKIM_EDENIED;

    c->code = is_known ? im_restored_admit(is, c->op) : WKIM_EBUSY;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    (void)im_send_decode(&h, wk_blob_slice(c->in));
    im_send_set_root(c->in, &h, search_result(lookup));
    return s->then(is, c);
}

/* The answer to a SEND may bring its connection's next one here, before the loop has ended. */
static void search_run(struct queue *q)
{
    if (q->is_running)
        return;
    q->is_running = true;
    while (!wk_list_empty(&q->searches)) {
        struct search *s = WK_CONTAINER(q->searches.next, struct search, link);

        if (!s->is_answered)
            break;
        wk_list_remove(&s->link);
        const enum wk_call_result result = search_send(q->is, s);

        if (result == WK_CALL_DONE)
            wk_call_finish(s->send);
        else if (result == WK_CALL_PROPOSE)
            wk_slot_propose(q->is->slot, s->send);
        wk_call_fini(&s->lookup);
        wk_free(s);
    }
    q->is_running = false;
    if (wk_list_empty(&q->searches)) {
        wk_map_remove(&q->is->root_searches, &q->entry);
        wk_free(q);
    }
}

static void search_answered(struct wk_call *lookup)
{
    struct search *s = WK_CONTAINER(lookup, struct search, lookup);

    s->is_answered = true;
    search_run(s->queue);
}

static struct queue *search_queue_of(struct im_slot *is, wkim_slice id)
{
    struct wk_map_entry *found = wk_map_get(&is->root_searches, id);

    if (found)
        return WK_CONTAINER(found, struct queue, entry);
    struct queue *q = wk_calloc(1, sizeof(*q) + id.n);

    if (!q)
        return NULL;
    q->is = is;
    wk_list_init(&q->searches);
    memcpy(q->id, id.p, id.n);
    if (wk_map_put(&is->root_searches, &q->entry, wk_slice(q->id, id.n)) == WKIM_OK)
        return q;
    wk_free(q);
    return NULL;
}

/* Writes the lookup, and returns its operation.  A linked thread knows the root's number. */
static uint16_t search_encode(struct im_slot *is, struct wk_buf *out, const struct im_send_head *h,
                              const struct wk_record *r, const struct wk_thread_id *thread)
{
    const uint64_t root_seq =
        im_thread_root_seq(is, &(struct wk_channel_key){ r->channel_type, r->channel_id });
    const bool is_trusted =
        h->bits & IM_SEND_API || im_is_system(is->im, wk_slot_shard(is->slot)->index, r->from_uid);

    if (!is_trusted)
        im_read_as_encode(out, &(struct im_read_as){ .uid = r->from_uid,
                                                     .action = WKIM_ACTION_READ,
                                                     .op = IM_MESSAGE_GET });
    const struct im_lookup lookup = { .key = im_thread_parent(thread),
                                      .seqs = { .n = root_seq != 0, .array = &root_seq },
                                      .ids = { .n = !root_seq, .array = &thread->root_id } };

    im_lookup_encode(out, &lookup);
    return is_trusted ? IM_MESSAGE_GET : IM_READ_AS;
}

enum wk_call_result im_root_search(struct im_slot *is, struct wk_call *c, im_send_then then)
{
    struct wk_buf lookup = WK_BUF_INIT;
    struct wk_thread_id thread;
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id parent;

    if (im_send_read(&h, &r, &parent, wk_blob_slice(c->in)) != WKIM_OK ||
        !wk_thread_id_read(&thread, r.channel_type, r.channel_id)) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    struct search *s = wk_calloc(1, sizeof(*s));
    struct queue *q = s ? search_queue_of(is, r.channel_id) : NULL;

    c->number[0] = (uint64_t)r.message_id;
    c->number[1] = 0;
    if (!q) {
        wk_free(s);
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    s->queue = q;
    s->send = c;
    s->then = then;
    wk_list_push(&q->searches, &s->link);
    const uint16_t op = search_encode(is, &lookup, &h, &r, &thread);

    im_ask_within(is, c, &s->lookup, op, &lookup, search_answered);
    return WK_CALL_PENDING;
}
