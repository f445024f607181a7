/* Calls that this node answers: to slots that it leads, and to itself, whichever node asks.
 *
 * A call to a slot names the term in which its sender believes this node to lead.  In any other one
 * it is refused, so that none is taken after an earlier one was refused. */
#include "cluster/remote.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "quota/read_memory.h"

#define CALL_BYTES 200 /* beside the request */
#define BACKLOG_BYTES_MAX ((size_t)16 << 20) /* on a link; beyond, long reads have to wait */
#define ANSWER_BYTES_MAX (WK_WIRE_ITEM_BYTES_MAX - 100)

/* Handlers change what they are given, and may hold it longer than anybody waits.  So they get a
 * call of their own. */
struct wk_served {
    struct wk_call call;
    uint64_t term;                /* 0: to the node */
    struct wk_remote_call *asked; /* by this node; NULL: by another, or nobody waits */
    uint64_t number;              /* of the node that asks */
    uint32_t link;                /* by which it came, and by which alone the answer goes; 0 */
    uint32_t bytes;
    _Atomic size_t waiting;       /* of the call */
};

/* Per shard. */
struct wk_serve {
    size_t bytes[WK_NODES_MAX]; /* of requests under way, by the node that asks */
    uint64_t refusable[WK_NODES_MAX]; /* the number of its next call, if it is refusable */
    uint64_t rides[WK_NODES_MAX];     /* the same, if its command can wait to share a sync */
};

/* ---- answers --------------------------------------------------------------------------------- */

static void serve_answer(struct wk_slot *s, uint16_t node, uint64_t number, uint64_t term,
                         const struct wk_call *c)
{
    struct wk_wire *w = s->cluster->wire;
    const bool fits = c->out.n <= ANSWER_BYTES_MAX;
    struct wk_buf *b = wk_wire_begin(w, s->shard, node, wk_remote_class(term), WK_WIRE_ANSWER,
                                     s->id);

    wk_buf_u64(b, number);
    wk_buf_u32(b, (uint32_t)(fits ? c->code : WKIM_ETOOBIG));
    wk_buf_u32(b, (uint32_t)c->reason);
    wk_buf_u16(b, c->cause);
    wk_buf_u64(b, c->number[0]);
    wk_buf_u64(b, c->number[1]);
    if (fits)
        wk_buf_bytes(b, c->out.p, c->out.n);
    wk_wire_end(w, s->shard);
}

static void serve_refuse(struct wk_slot *s, uint16_t node, uint64_t number, uint64_t term, int code)
{
    const struct wk_call none = { .code = code };

    serve_answer(s, node, number, term, &none);
}

/* A node that stops leads no more, as far as others are concerned. */
static void serve_say_who_leads(const struct wk_served *sv, struct wk_slot *s, struct wk_call *c)
{
    const bool stops = c->code == WKIM_ESTOPPED;

    if (!sv->term || (!stops && c->code != WKIM_ENOTLEADER))
        return;
    c->code = WKIM_ENOTLEADER;
    if (stops || s->lead_term != sv->term)
        wk_peers_tell_over(s, c->node, sv->term);
}

static void serve_answer_here(struct wk_remote_call *r, struct wk_call *c)
{
    struct wk_call *to = r->call;

    to->code = c->code;
    to->reason = c->reason;
    to->cause = c->cause;
    to->number[0] = c->number[0];
    to->number[1] = c->number[1];
    wk_buf_fini(&to->out);
    to->out = c->out;
    c->out = (struct wk_buf)WK_BUF_INIT;
}

/* A link keeps what it cannot send yet, and ends when that becomes too much. */
static bool serve_link_is_full(const struct wk_call *c)
{
    const struct wk_transport *t = c->cluster->opt.transport;

    return c->memory && c->out.n > WK_READ_SMALL_BYTES && t->backlog &&
           t->backlog(t->user, c->node) > BACKLOG_BYTES_MAX;
}

static void serve_done(struct wk_call *c)
{
    struct wk_served *sv = WK_CONTAINER(c, struct wk_served, call);
    struct wk_slot *s = wk_slot_at(c->cluster, c->slot);
    struct wk_remote_call *asked = sv->asked;

    if (asked) {
        asked->served = NULL;
        serve_answer_here(asked, c);
    } else if (sv->link && !s->cluster->ending &&
               wk_wire_link(s->cluster->wire, s->shard, c->node) == sv->link) {
        if (serve_link_is_full(c))
            wk_call_refuse_answer(c);
        serve_say_who_leads(sv, s, c);
        serve_answer(s, c->node, sv->number, sv->term, c);
    }
    s->cluster->serve[s->shard->index].bytes[c->node] -= sv->bytes;
    wk_call_fini(c);
    wk_free(sv);
    if (asked)
        asked->back(asked);
}

/* ---- questions ------------------------------------------------------------------------------- */

static struct wk_served *serve_new(struct wk_slot *s, uint16_t op, struct wk_blob *in_take,
                                   uint64_t term)
{
    struct wk_served *sv = in_take ? wk_malloc(sizeof(*sv)) : NULL;

    if (!sv) {
        wk_blob_unref(in_take);
        return NULL;
    }
    *sv = (struct wk_served){ .term = term };
    wk_call_init(&sv->call, op, in_take, serve_done);
    sv->call.cluster = s->cluster;
    sv->call.slot = s->id;
    sv->call.origin = s->shard;
    wk_call_count(&sv->call, 1);
    return sv;
}

void wk_serve_as_node(struct wk_call *c)
{
    struct wk_slot *s = wk_slot_at(c->cluster, c->slot);
    const struct wk_slot_machine *m = s->machine;

    c->term = 0; /* no leadership stands behind the answer */
    if (!m->node_handle)
        c->code = WKIM_EUNSUPPORTED;
    else if (m->node_handle(m->user, s, c) == WK_CALL_PENDING)
        return;
    wk_call_finish(c);
}

static void serve_run(struct wk_slot *s, struct wk_served *sv)
{
    if (!sv->term) {
        wk_serve_as_node(&sv->call);
    } else if (sv->term == s->lead_term) {
        wk_slot_handle(s, &sv->call);
    } else {
        sv->call.code = WKIM_ENOTLEADER;
        wk_call_answer(&sv->call);
    }
}

int wk_serve_here(struct wk_remote_call *r, uint64_t term)
{
    const struct wk_call *c = r->call;
    struct wk_slot *s = wk_slot_at(c->cluster, c->slot);
    struct wk_served *sv = serve_new(s, c->op, wk_blob_ref(c->in), term);

    if (!sv)
        return WKIM_ENOMEM;
    sv->asked = r;
    sv->call.nested = c->nested && r->reads;
    sv->call.waiting = c->waiting;
    sv->call.memory = c->memory;
    sv->call.rides = c->rides;
    r->served = sv;
    serve_run(s, sv);
    return WKIM_OK;
}

void wk_serve_forget(struct wk_served *sv)
{
    sv->asked = NULL;
    pthread_mutex_lock(&sv->call.cluster->lock); /* wk_call_waiting */
    sv->call.waiting = NULL;
    pthread_mutex_unlock(&sv->call.cluster->lock);
}

/* What makes no sense has no answer: it comes from no node of ours. */
static void serve_take(struct wk_cluster *cl, uint32_t slot, uint16_t node, wkim_slice bytes,
                       bool witnessed)
{
    struct wk_slot *s = wk_slot_at(cl, slot);
    size_t *under_way = &cl->serve[s->shard->index].bytes[node];
    uint64_t *announced = &cl->serve[s->shard->index].refusable[node];
    uint64_t *rider = &cl->serve[s->shard->index].rides[node];
    struct wk_cursor cur = wk_cursor(bytes);
    const uint64_t witness = witnessed ? wk_cursor_u64(&cur) : 0;
    const uint64_t number = wk_cursor_u64(&cur);
    const uint64_t term = wk_cursor_u64(&cur);
    const uint64_t waiting = wk_cursor_u64(&cur);
    const uint16_t op = wk_cursor_u16(&cur);
    const wkim_slice in = wk_cursor_rest(&cur);
    const bool refusable = number && *announced == number;
    const bool rides = number && *rider == number;

    *announced = *rider = 0;
    if (cur.bad)
        return;
    if (*under_way > 2 * WK_REMOTE_BYTES_MAX) { /* more than a node asks at once */
        serve_refuse(s, node, number, term, WKIM_EBUSY);
        return;
    }
    struct wk_served *sv = serve_new(s, op, wk_blob_copy(in.p, in.n), term);
    if (!sv) {
        serve_refuse(s, node, number, term, WKIM_ENOMEM);
        return;
    }
    sv->number = number;
    sv->link = wk_wire_link(cl->wire, s->shard, node);
    sv->bytes = (uint32_t)in.n + CALL_BYTES;
    atomic_init(&sv->waiting, waiting);
    sv->call.waiting = &sv->waiting;
    sv->call.memory = refusable ? cl->opt.read_memory : NULL;
    sv->call.rides = rides;
    sv->call.node = node;
    sv->call.witness = witness;
    *under_way += sv->bytes;
    serve_run(s, sv);
}

static void serve_on_call(struct wk_cluster *cl, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    serve_take(cl, slot, node, bytes, false);
}

static void serve_on_read(struct wk_cluster *cl, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    serve_take(cl, slot, node, bytes, true);
}

static void serve_on_refusable(struct wk_cluster *cl, uint32_t slot, uint16_t node,
                               wkim_slice bytes)
{
    struct wk_cursor cur = wk_cursor(bytes);

    cl->serve[wk_slot_at(cl, slot)->shard->index].refusable[node] = wk_cursor_u64(&cur);
}

static void serve_on_rides(struct wk_cluster *cl, uint32_t slot, uint16_t node, wkim_slice bytes)
{
    struct wk_cursor cur = wk_cursor(bytes);

    cl->serve[wk_slot_at(cl, slot)->shard->index].rides[node] = wk_cursor_u64(&cur);
}

/* ---- life ------------------------------------------------------------------------------------ */

int wk_serve_new(struct wk_cluster *c)
{
    c->serve = wk_calloc(c->opt.n_shards, sizeof(*c->serve));
    wk_wire_take(c->wire, WK_WIRE_CALL, serve_on_call);
    wk_wire_take(c->wire, WK_WIRE_READ, serve_on_read);
    wk_wire_take(c->wire, WK_WIRE_REFUSABLE, serve_on_refusable);
    wk_wire_take(c->wire, WK_WIRE_SHARES_SYNC, serve_on_rides);
    wk_confirm_listen(c);
    return c->serve ? WKIM_OK : WKIM_ENOMEM;
}

void wk_serve_free(struct wk_cluster *c)
{
    wk_free(c->serve);
}
