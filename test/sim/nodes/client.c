#include "client.h"
#include <stdlib.h>
#include "book.h"
#include "feed.h"
#include "im/im.h"
#include "node.h"
#include "updates.h"

#define QUESTIONS_MAX 8
#define PATIENCE_US (6 * WK_SIM_S) /* then a question is given up: its outcome is unknown */

/* One after the other; those of a client are under way side by side. */
struct question {
    struct wk_timer timer;
    struct client *client;
    struct ask *ask;         /* that it waits for; NULL */
    struct message *message; /* to be sent until the outcome is known; NULL: none */
    unsigned node;
};

struct client {
    struct world *world;
    uint32_t number;
    struct wk_rng rng;
    unsigned node; /* that its questions go to */
    uint64_t pause_us;
    uint32_t n_questions, reads_of_ten;
    struct question questions[QUESTIONS_MAX];
};

/* A call on its way.  The question may have given it up. */
struct ask {
    struct wk_call call;
    struct world *world;
    struct node *node;
    struct question *question; /* NULL: nobody waits */
    struct message *message;   /* NULL: it reads */
    struct reading reading;
};

static void question_soon(struct question *q, uint64_t mean_us)
{
    wk_sim_arm(&q->client->world->time, &q->timer, wk_sim_delay(&q->client->rng, mean_us));
}

/* ---- answers --------------------------------------------------------------------------------- */

/* Whether the node says for certain that nothing was done. */
static bool is_refusal(int code)
{
    return code == WKIM_ENOLEADER || code == WKIM_EBUSY || code == WKIM_EDENIED;
}

static void answer_send(const struct ask *a, int code)
{
    struct world *w = a->world;
    struct message *m = a->message;

    if (code == WKIM_OK) {
        const bool first = !m->acked;
        book_acked(w->book, m, (int64_t)a->call.number[0], a->call.number[1]);
        if (first)
            updates_begin(a->node, m);
        if (first && m->number % 16 == 0)
            feed_consume(a->node, a->call.slot);
    } else if (is_refusal(code)) {
        m->sends--;
        w->count.refused++;
    } else {
        w->count.unknown++;
    }
}

/* After a refusal some give up for good: the message must never appear. */
static void question_goes_on(struct question *q, const struct ask *a, int code)
{
    struct client *c = q->client;
    struct message *m = q->message;

    if (m && (m->acked || draw(&c->rng, 10) == 0)) {
        m->refused = !m->acked && m->sends == 0;
        q->message = NULL;
    }
    if (code == WKIM_ENOLEADER) {
        const uint16_t leader =
            a->node->host.up ? wk_cluster_leader(a->node->host.cluster, a->call.slot) : 0;
        q->node = leader && draw(&c->rng, 4) ? leader - 1u : (unsigned)draw(&c->rng,
                                                                             c->world->plan.nodes);
    }
    question_soon(q, code == WKIM_OK ? c->pause_us : 200 * WK_SIM_MS);
}

static void ask_done(struct wk_call *call)
{
    struct ask *a = WK_CONTAINER(call, struct ask, call);
    struct world *w = a->world;

    if (!a->node->ending && im_send_goes_on(call->cluster, call))
        return;
    const int code = a->node->ending ? WKIM_EUNKNOWN : call->code; /* nobody hears it */

    world_note(w, call->op, (uint64_t)-code, call->number[1]);
    world_trace(w, "n%u answers %s of %s%llu: %s, number %llu", a->node->id, im_op_name(call->op),
                a->message ? "m" : "c",
                (unsigned long long)(a->message ? a->message->number : a->reading.channel),
                wkim_err_name(code), (unsigned long long)call->number[1]);
    if (a->message)
        answer_send(a, code);
    else if (code == WKIM_OK)
        book_read(w->book, &a->reading, wk_buf_slice(&call->out), call->number[1]);
    if (a->question) {
        a->question->ask = NULL;
        question_goes_on(a->question, a, code);
    }
    wk_call_fini(call);
    free(a);
}

/* A message between two people passes the slots of both: no call goes on to another node yet. */
static uint32_t draw_channel(struct client *c)
{
    const uint32_t channel = (uint32_t)draw(&c->rng, c->world->plan.channels);

    return c->world->plan.nodes > 1 ? channel & ~1u : channel;
}

/* ---- questions ------------------------------------------------------------------------------- */

static void ask_begin(struct question *q, struct node *n, uint16_t op, uint32_t slot,
                      struct wk_buf *in_take, const struct ask *what)
{
    struct ask *a = wk_sim_must(malloc(sizeof(*a)));
    struct wk_blob *in = wk_sim_must(wk_blob_copy(in_take->p, in_take->n));

    *a = *what;
    a->world = q->client->world;
    a->node = n;
    a->question = q;
    q->ask = a;
    wk_buf_fini(in_take);
    wk_call_init(&a->call, op, in, ask_done);
    a->call.slot = slot;
    wk_sim_arm(&a->world->time, &q->timer, PATIENCE_US);
    wk_call_send(n->host.cluster, &a->call);
}

static void ask_send(struct question *q, struct node *n)
{
    struct message *m = q->message;
    struct world *w = q->client->world;
    struct wk_buf id = WK_BUF_INIT, b = WK_BUF_INIT;
    char text[16], from[16], to[16];

    if (m->sends == 0) /* what was refused never happened */
        m->floor = book_floor(w->book, m->channel);
    if (m->tries == 0) {
        m->route = (uint64_t)n->life << 32 | (uint64_t)n->id << 1 | m->number % 2;
        m->order = ++w->orders;
    }
    m->sends++;
    m->tries++;
    book_text(m, text);
    book_uid(m->channel, m->number % 2, from);
    book_uid(m->channel, !(m->number % 2), to);
    book_channel_id(m->channel, &id);
    const uint8_t type = book_channel_type(m->channel);
    const bool person = type == WKIM_CHANNEL_PERSON;
    const struct wk_record r = { .channel_type = type,
                                 .message_id = ++w->ids,
                                 .channel_id = wk_buf_slice(&id),
                                 .from_uid = wk_str(from),
                                 .client_msg_no = wk_str(text),
                                 .payload = wk_str(text) };
    im_send_encode(&b, &(struct im_send_head){ .bits = person ? 0 : IM_SEND_API }, &r);
    const uint32_t slot = person ? wk_cluster_slot_of(n->host.cluster, wk_str(to))
                                 : im_channel_slot(n->host.cluster, type, wk_buf_slice(&id));
    wk_buf_fini(&id);
    ask_begin(q, n, person ? IM_SEND_PEER : IM_SEND, slot, &b, &(struct ask){ .message = m });
}

static void ask_read(struct question *q, struct node *n)
{
    struct client *c = q->client;
    struct world *w = c->world;
    struct wk_buf id = WK_BUF_INIT, b = WK_BUF_INIT;
    struct reading r = { .channel = draw_channel(c),
                         .limit = 1 + draw(&c->rng, 30) };

    r.floor = book_floor(w->book, r.channel);
    if (draw(&c->rng, 2) && r.floor)
        r.start = 1 + draw(&c->rng, r.floor);
    book_channel_id(r.channel, &id);
    im_channel_key_encode(&b, book_channel_type(r.channel), wk_buf_slice(&id));
    wk_buf_u64(&b, r.start);
    wk_buf_u64(&b, 0);
    wk_buf_u32(&b, (uint32_t)r.limit);
    wk_buf_u8(&b, r.start != 0);
    const uint32_t slot =
        im_channel_slot(n->host.cluster, book_channel_type(r.channel), wk_buf_slice(&id));
    wk_buf_fini(&id);
    ask_begin(q, n, IM_MESSAGE_SYNC, slot, &b, &(struct ask){ .reading = r });
}

static void question_turn(struct wk_timer *t)
{
    struct question *q = WK_CONTAINER(t, struct question, timer);
    struct client *c = q->client;
    struct world *w = c->world;

    if (q->ask) { /* the client connects elsewhere */
        q->ask->question = NULL;
        q->ask = NULL;
        c->node = (unsigned)draw(&c->rng, w->plan.nodes);
        q->node = c->node;
    }
    if (w->calm && !q->message)
        return;
    const bool reads = !q->message && draw(&c->rng, 10) < c->reads_of_ten;
    /* Some reads ask who may have been the leader. */
    struct node *n = w->nodes[reads && draw(&c->rng, 2) ? draw(&c->rng, w->plan.nodes) : q->node];
    if (!n->takes_calls) {
        q->node = (unsigned)draw(&c->rng, w->plan.nodes);
        question_soon(q, 50 * WK_SIM_MS);
        return;
    }
    if (reads) {
        ask_read(q, n);
        return;
    }
    if (!q->message)
        q->message = book_message(w->book, c->number, draw_channel(c));
    ask_send(q, n);
}

/* ---- life ------------------------------------------------------------------------------------ */

struct client *client_new(struct world *w, uint32_t number)
{
    struct client *c = wk_sim_must(calloc(1, sizeof(*c)));

    c->world = w;
    c->number = number;
    world_rng(w, &c->rng, 'c', number);
    c->node = (unsigned)draw(&c->rng, w->plan.nodes);
    c->pause_us = w->plan.length * WK_SIM_MS / (5u << draw(&c->rng, 6));
    c->n_questions = 1 + (uint32_t)draw(&c->rng, QUESTIONS_MAX);
    c->reads_of_ten = (uint32_t)draw(&c->rng, 8);
    for (uint32_t i = 0; i < c->n_questions; i++) {
        struct question *q = &c->questions[i];
        q->client = c;
        q->node = c->node;
        q->timer.fire = question_turn;
        question_soon(q, 100 * WK_SIM_MS);
    }
    return c;
}

void client_free(struct client *c)
{
    for (uint32_t i = 0; i < c->n_questions; i++)
        wk_sim_disarm(&c->world->time, &c->questions[i].timer);
    free(c);
}

static const struct question *first_unanswered(const struct client *c)
{
    for (uint32_t i = 0; i < c->n_questions; i++) {
        if (c->questions[i].ask || c->questions[i].message)
            return &c->questions[i];
    }
    return NULL;
}

bool client_rests(const struct client *c)
{
    return !first_unanswered(c);
}

void client_tell_unrest(const struct client *c)
{
    const struct question *q = first_unanswered(c);

    if (q)
        world_fail(c->world, "liveness", "client %u %s n%u, long after the last fault%s%llu",
                   c->number, q->ask ? "waits for an answer of" : "cannot ask", q->node + 1,
                   q->message ? ": message " : ": read of channel ",
                   (unsigned long long)(q->message ? q->message->number : q->ask->reading.channel));
}
