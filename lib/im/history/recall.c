/* What the rings of all nodes (im/recent.h) remember of one message.  Each node knows its own
 * clients: what it refused, what it pushed, what they acknowledged. */
#include "im/history/internal.h"
#include "im/refusal.h"

#define ANSWER_BYTES_MAX (16u << 20) /* of one node */

/* ---- a node answers -------------------------------------------------------------------------- */

struct search {
    int64_t message_id;
    uint64_t no_hash;
    uint32_t refusals; /* not looked at yet */
    struct wk_buf *out, rest;
    bool cut;
};

static bool recall_is_it(const struct search *s, int64_t message_id, uint64_t no_hash)
{
    return s->message_id ? message_id == s->message_id : no_hash == s->no_hash;
}

static void recall_put(struct search *s, const struct im_recent_item *it)
{
    s->cut |= s->out->n > ANSWER_BYTES_MAX;
    if (!s->cut) {
        wk_buf_u8(s->out, (uint8_t)it->kind);
        wk_buf_varint(s->out, it->wall_ms);
        wk_buf_str(s->out, wk_buf_slice(&s->rest));
    }
    s->out->oom |= s->rest.oom;
    wk_buf_clear(&s->rest);
}

static void recall_take(void *arg, const struct im_recent_item *it)
{
    struct search *s = arg;
    struct im_recent_sent sent;

    if (it->kind == IM_RECENT_SENT) {
        im_recent_sent_read(&sent, it);
        if (!recall_is_it(s, sent.message_id, sent.no_hash))
            return;
        wk_buf_u64(&s->rest, (uint64_t)sent.message_id);
        wk_buf_u64(&s->rest, sent.seq);
        wk_buf_u64(&s->rest, sent.row);
        im_channel_key_encode(&s->rest, sent.channel_type, sent.id);
        wk_buf_u32(&s->rest, sent.sender);
        recall_put(s, it);
    } else if (s->message_id && it->message_id == s->message_id) {
        wk_buf_u32(&s->rest, (uint32_t)it->more[0]);
        recall_put(s, it);
    }
}

/* A SEND that is tried again has another id. */
static bool recall_read_refusal(const struct search *s, struct im_refused *r,
                                const struct im_recent_item *it)
{
    uint64_t no_hash;

    im_refused_read(r, &no_hash, it);
    return recall_is_it(s, it->message_id, no_hash) || (s->no_hash && no_hash == s->no_hash);
}

static void recall_count_refusal(void *arg, const struct im_recent_item *it)
{
    struct search *s = arg;
    struct im_refused r;

    s->refusals += recall_read_refusal(s, &r, it);
}

static void recall_take_refusal(void *arg, const struct im_recent_item *it)
{
    struct search *s = arg;
    struct im_refused r;

    if (!recall_read_refusal(s, &r, it) || s->refusals-- > IM_REFUSALS_TOLD)
        return;
    im_refused_json(&s->rest, &r, it->wall_ms);
    recall_put(s, it);
}

static void recall_read(struct im *im, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct search s = { .out = &c->out };

    s.message_id = (int64_t)wk_cursor_u64(&cur);
    s.no_hash = wk_cursor_u64(&cur);
    if (cur.bad) {
        c->code = WKIM_EPROTO;
        return;
    }
    (void)im_recent_each(&im->refused, recall_count_refusal, &s);
    c->number[0] = im_recent_each(&im->refused, recall_take_refusal, &s);
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        const uint64_t since_ms = im_recent_each(&im->shards[i].recent, recall_take, &s);
        c->number[0] = since_ms > c->number[0] ? since_ms : c->number[0];
    }
    const uint64_t now_ms = im_wall_ms(im);
    if (s.cut || !im->opt.recent_bytes)
        c->number[0] = now_ms;
    else if (c->number[0] > now_ms) /* the node started with a clock that was ahead */
        c->number[0] = now_ms - (wk_clock_now_us(im->opt.clock) - im->began_us) / 1000;
    wk_buf_fini(&s.rest);
}

enum wk_call_result im_recall_handle(struct im *im, struct wk_call *c)
{
    return im_read_for_node(im, c, recall_read);
}

/* ---- all nodes are asked --------------------------------------------------------------------- */

struct question {
    struct wk_call call;
    struct im_recall *recall;
    uint16_t node;
};

static void recall_since(struct im_recall *r, uint64_t wall_ms)
{
    r->since_ms = wall_ms > r->since_ms ? wall_ms : r->since_ms;
}

static void recall_count_off(struct im_recall *r)
{
    if (--r->waiting == 0)
        r->done(r);
}

static void recall_answered(struct wk_call *c)
{
    struct question *q = WK_CONTAINER(c, struct question, call);
    struct im_recall *r = q->recall;
    const bool counts = c->code == WKIM_OK && r->items.n + c->out.n <= IM_ANSWER_BYTES_MAX;

    if (counts)
        wk_buf_bytes(&r->items, c->out.p, c->out.n);
    else if (c->node == r->is->im->opt.node_id && c->code != WKIM_OK)
        r->code = c->code;
    r->unreachable[q->node] = c->code != WKIM_OK;
    recall_since(r, counts ? c->number[0] : im_wall_ms(r->is->im));
    wk_call_fini(c);
    wk_free(q);
    recall_count_off(r);
}

static void recall_ask_node(struct im_recall *r, uint16_t node, struct wk_blob *in)
{
    struct question *q = in ? wk_malloc(sizeof(*q)) : NULL;

    if (!q) {
        r->code = WKIM_ENOMEM;
        return;
    }
    q->recall = r;
    q->node = node;
    wk_call_init(&q->call, IM_RECALL, wk_blob_ref(in), recall_answered);
    q->call.slot = wk_slot_id(r->is->slot);
    q->call.origin = wk_slot_shard(r->is->slot);
    r->waiting++;
    wk_call_send_node(r->is->im->opt.cluster, &q->call, node);
}

void im_recall_ask(struct im_recall *r, int64_t message_id, uint64_t no_hash)
{
    const struct im_options *o = &r->is->im->opt;
    const uint64_t words[] = { htobe64((uint64_t)message_id), htobe64(no_hash) };
    struct wk_blob *in = wk_blob_copy(words, sizeof(words));

    wk_buf_clear(&r->items);
    r->message_id = message_id;
    /* Every member counts as unreachable until it has answered. */
    memset(r->unreachable, 0, sizeof(r->unreachable));
    if (o->list_members && o->list_members(o->user, r->unreachable) != WKIM_OK)
        r->code = WKIM_ENOMEM;
    r->waiting = 1; /* so that answers that come at once do not end it */
    for (uint16_t node = 0; node < WK_NODES_MAX; node++) {
        if (node == o->node_id || wk_cluster_member_link(o->cluster, node))
            recall_ask_node(r, node, in);
        else
            recall_since(r, wk_cluster_link_lost_ms(o->cluster, node));
    }
    wk_blob_unref(in);
    recall_count_off(r);
}
