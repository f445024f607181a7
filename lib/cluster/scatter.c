#include "cluster/scatter.h"
#include "base/mem.h"
#include "cluster/internal.h"
#include "quota/read_memory.h"

#define REQUEST_BYTES_FIRST 256 /* most requests fit, and never have to grow */

struct part {
    struct wk_call call;
    struct wk_scatter *scatter;
    struct wk_buf request;
    struct wk_cursor answer;
    void *mark;
};

struct wk_scatter {
    struct wk_cluster *cluster;
    struct wk_shard *origin;
    void (*done)(struct wk_scatter *s);
    void *user;
    _Atomic uint32_t waiting; /* calls under way + 1 while they are being sent */
    _Atomic size_t bytes;     /* of the answers that are there */
    size_t bytes_max;         /* 0: no limit */
    struct wk_read_memory *memory;
    _Atomic bool refused;
    struct wk_buf lost;       /* takes what is written when there is no memory for a part */
    struct wk_arena arena;    /* of the parts */
    bool oom, to_node;
    uint16_t node;            /* with to_node */
    uint16_t op;
    uint32_t slots;
    uint32_t next, per_step;  /* the first slot that is not asked yet; slots asked at a time */
    struct part *parts[];     /* by slot; NULL: not asked */
};

int wk_scatter_new(struct wk_scatter **out, struct wk_cluster *c, struct wk_shard *origin)
{
    uint32_t slots = wk_cluster_slot_count(c);
    struct wk_scatter *s = wk_calloc(1, sizeof(*s) + slots * sizeof(s->parts[0]));

    *out = s;
    if (!s)
        return WKIM_ENOMEM;
    wk_arena_init(&s->arena, 0);
    s->cluster = c;
    s->origin = origin;
    s->slots = s->per_step = slots;
    return WKIM_OK;
}

void wk_scatter_free(struct wk_scatter *s)
{
    if (!s)
        return;
    for (uint32_t i = 0; i < s->slots; i++) {
        if (!s->parts[i])
            continue;
        wk_call_fini(&s->parts[i]->call);
        wk_buf_fini(&s->parts[i]->request);
    }
    wk_arena_fini(&s->arena);
    wk_buf_fini(&s->lost);
    wk_free(s);
}

struct wk_buf *wk_scatter_request(struct wk_scatter *s, uint32_t slot)
{
    WK_ASSERT(slot < s->slots);
    if (!s->parts[slot]) {
        s->parts[slot] = wk_arena_alloc(&s->arena, sizeof(struct part));
        if (!s->parts[slot]) {
            s->oom = true;
            wk_buf_clear(&s->lost);
            return &s->lost;
        }
        *s->parts[slot] = (struct part){ .scatter = s };
        (void)wk_buf_reserve(&s->parts[slot]->request, REQUEST_BYTES_FIRST);
    }
    return &s->parts[slot]->request;
}

void *wk_scatter_swap_mark(struct wk_scatter *s, uint32_t slot, void *mark)
{
    if (wk_scatter_request(s, slot) == &s->lost)
        return NULL;
    void *previous = s->parts[slot]->mark;

    s->parts[slot]->mark = mark;
    return previous;
}

static void scatter_step(struct wk_scatter *s);

static void scatter_one_less(struct wk_scatter *s)
{
    if (atomic_fetch_sub(&s->waiting, 1) != 1)
        return;
    if (s->next < s->slots && wk_scatter_code(s) == WKIM_OK)
        scatter_step(s);
    else
        s->done(s);
}

/* bytes: of all answers so far.  Each call holds its own, because they may come on any shard. */
static void scatter_hold(struct wk_scatter *s, struct wk_call *c, size_t bytes)
{
    const size_t held = bytes - c->out.n + c->held;

    if (c->code == WKIM_EBUSY || atomic_load(&s->refused) ||
        !wk_read_memory_fits(s->memory, WK_CLASS_BACKEND, held, bytes)) {
        atomic_store(&s->refused, true);
        wk_call_refuse_answer(c);
    } else if (bytes > WK_READ_SMALL_BYTES) {
        wk_read_memory_set(s->memory, &c->held, c->out.n);
    }
}

static void scatter_answered(struct wk_call *c)
{
    struct part *p = WK_CONTAINER(c, struct part, call);
    const size_t bytes = atomic_fetch_add(&p->scatter->bytes, c->out.n) + c->out.n;

    if (p->scatter->bytes_max && bytes > p->scatter->bytes_max) {
        wk_buf_fini(&c->out);
        c->code = WKIM_ETOOBIG;
    }
    if (p->scatter->memory)
        scatter_hold(p->scatter, c, bytes);
    p->answer = wk_cursor(wk_buf_slice(&c->out));
    scatter_one_less(p->scatter);
}

static void scatter_send_part(struct wk_scatter *s, uint32_t slot, uint16_t op)
{
    struct part *p = s->parts[slot];
    struct wk_blob *in = p->request.oom ? NULL : wk_blob_copy(p->request.p, p->request.n);

    wk_buf_fini(&p->request);
    wk_call_init(&p->call, op, in, scatter_answered);
    if (!in) {
        p->call.code = WKIM_ENOMEM;
        return;
    }
    p->call.slot = slot;
    p->call.origin = s->origin;
    p->call.waiting = &s->bytes;
    p->call.memory = s->memory;
    atomic_fetch_add(&s->waiting, 1);
    if (s->to_node)
        wk_call_send_node(s->cluster, &p->call, s->node);
    else
        wk_call_send(s->cluster, &p->call);
}

static void scatter_step(struct wk_scatter *s)
{
    atomic_store(&s->waiting, 1); /* so that answers that come at once do not end it */
    for (uint32_t n = 0; !s->oom && n < s->per_step && s->next < s->slots; n++, s->next++) {
        if (s->parts[s->next])
            scatter_send_part(s, s->next, s->op);
    }
    scatter_one_less(s);
}

void wk_scatter_in_steps(struct wk_scatter *s, uint32_t steps)
{
    WK_ASSERT(!s->origin); /* or calls to its own shard would run without a pause */
    s->per_step = (s->slots + steps - 1) / steps;
}

void wk_scatter_limit(struct wk_scatter *s, size_t bytes_max)
{
    s->bytes_max = bytes_max;
}

void wk_scatter_share_memory(struct wk_scatter *s, struct wk_read_memory *memory)
{
    s->memory = memory;
}

bool wk_scatter_is_refused(const struct wk_scatter *s)
{
    return atomic_load(&s->refused);
}

void wk_scatter_ask_node(struct wk_scatter *s, uint16_t node)
{
    s->to_node = true;
    s->node = node;
}

void wk_scatter_send(struct wk_scatter *s, uint16_t op, void (*done)(struct wk_scatter *s),
                     void *user)
{
    s->done = done;
    s->user = user;
    s->op = op;
    scatter_step(s);
}

void *wk_scatter_user(const struct wk_scatter *s)
{
    return s->user;
}

int wk_scatter_code_of(const struct wk_scatter *s, uint32_t slot)
{
    if (s->oom)
        return WKIM_ENOMEM;
    if (wk_scatter_is_refused(s))
        return WKIM_EBUSY;
    return s->parts[slot] ? s->parts[slot]->call.code : WKIM_OK;
}

int wk_scatter_code(const struct wk_scatter *s)
{
    int code = s->oom ? WKIM_ENOMEM : WKIM_OK;

    for (uint32_t i = 0; code == WKIM_OK && i < s->slots; i++)
        code = wk_scatter_code_of(s, i);
    return code;
}

uint64_t wk_scatter_sum(const struct wk_scatter *s)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < s->slots; i++)
        sum += s->parts[i] ? s->parts[i]->call.number[0] : 0;
    return sum;
}

struct wk_cursor *wk_scatter_answer(struct wk_scatter *s, uint32_t slot)
{
    return s->parts[slot] ? &s->parts[slot]->answer : NULL;
}

void wk_scatter_join(const struct wk_scatter *s, uint8_t between, struct wk_buf *out)
{
    for (uint32_t i = 0; i < s->slots; i++) {
        const struct wk_buf *b = s->parts[i] ? &s->parts[i]->call.out : NULL;

        if (!b || !b->n || s->parts[i]->call.code != WKIM_OK)
            continue;
        if (between && out->n)
            wk_buf_u8(out, between);
        wk_buf_bytes(out, b->p, b->n);
    }
}
