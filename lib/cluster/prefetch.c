#include "cluster/prefetch.h"
#include "base/cursor.h"
#include "base/mem.h"
#include "cluster/internal.h"

/* One read may depend on another, so prefetch() is repeated until nothing is missing.  The limit
 * ensures progress when reads fail or the caches are too small. */
#define PASSES_MAX 6
#define MISSES_PER_FETCH 4
#define ENTRIES_MAX 1024      /* looked at in one pass */
#define ENTRY_FETCHES_MAX 256 /* a pass ends with the entry that reaches this */
#define OWNER_CALLS 1         /* of jobs: those for entries have none, and so every other turn */
#define OWNER_ANSWERS 2

/* ---- fetches ---- */

static bool prefetch_is_on(const struct wk_slot *s)
{
    return s->cluster->opt.loaders && s->machine->prefetch && !s->cluster->ending;
}

void wk_prefetch_add(struct wk_slot *s, struct wk_fetch *f)
{
    WK_ASSERT(!f->wait);
    wk_list_push(&s->prefetch.added, &f->link);
    s->prefetch.n_added++;
}

struct wk_txn *wk_prefetch_txn(const struct wk_slot *s)
{
    return wk_slot_runner(s)->probe.txn;
}

uint32_t wk_prefetch_running(const struct wk_slot *s)
{
    return (uint32_t)wk_slot_runner(s)->count.fetching;
}

struct blocks {
    struct wk_fetch fetch;
    size_t n;
    uint8_t misses[];
};

static void prefetch_read_blocks(struct wk_fetch *f)
{
    const struct blocks *b = WK_CONTAINER(f, struct blocks, fetch);

    wk_probe_fetch(f->wait->slot->cluster->opt.store, wk_slice(b->misses, b->n));
}

static void prefetch_end_blocks(struct wk_fetch *f)
{
    wk_free(WK_CONTAINER(f, struct blocks, fetch));
}

static void prefetch_add_misses(struct wk_slot *s, wkim_slice misses)
{
    while (misses.n) {
        const wkim_slice some = wk_probe_take(&misses, MISSES_PER_FETCH);
        struct blocks *b = wk_malloc(sizeof(*b) + some.n);

        if (!b)
            return;
        b->fetch = (struct wk_fetch){ .read = prefetch_read_blocks, .end = prefetch_end_blocks };
        b->n = some.n;
        memcpy(b->misses, some.p, some.n);
        wk_prefetch_add(s, &b->fetch);
    }
}

static void prefetch_ask(struct wk_slot *s, enum wk_prefetch_for what, uint16_t op, wkim_slice in)
{
    struct wk_store_probe *probe = &wk_slot_runner(s)->probe;

    s->prefetch.probing = true;
    s->machine->prefetch(s->machine->user, s, what, op, in);
    s->prefetch.probing = false;
    wk_probe_commit(probe);
    if (probe->misses.n || probe->misses.oom) {
        prefetch_add_misses(s, wk_buf_slice(&probe->misses));
        wk_buf_fini(&probe->misses);
    }
}

static void prefetch_back(struct wk_shard *shard, struct wk_post *post)
{
    struct wk_fetch *f = WK_CONTAINER(post, struct wk_fetch, post);
    struct wk_fetch_wait *w = f->wait;
    (void)shard;

    f->end(f);
    wk_count(&wk_slot_runner(w->slot)->count.fetching, (uint64_t)-1);
    if (--w->running == 0)
        w->resume(w);
}

static void prefetch_job_run(struct wk_read_job *job)
{
    struct wk_fetch *f = WK_CONTAINER(job, struct wk_fetch, job);

    if (!job->stopping)
        f->read(f);
}

static void prefetch_job_done(struct wk_read_job *job)
{
    struct wk_fetch *f = WK_CONTAINER(job, struct wk_fetch, job);

    f->post.run = prefetch_back;
    wk_shard_post(f->wait->slot->shard, &f->post);
}

/* Starts the added fetches, or drops them if w is NULL.  True: w->resume will be called. */
static bool prefetch_start(struct wk_slot *s, struct wk_fetch_wait *w, uint16_t owner)
{
    struct wk_list *n;

    s->prefetch.n_added = 0;
    while ((n = wk_list_pop(&s->prefetch.added))) {
        struct wk_fetch *f = WK_CONTAINER(n, struct wk_fetch, link);

        f->wait = w;
        f->job = (struct wk_read_job){ .run = prefetch_job_run,
                                       .done = prefetch_job_done,
                                       .owner = owner };
        if (w && wk_readers_submit(s->cluster->opt.loaders, &f->job) == WKIM_OK)
            w->running++;
        else
            f->end(f);
    }
    if (!w || !w->running)
        return false;
    w->passes++;
    wk_count(&wk_slot_runner(s)->count.fetches, w->running);
    wk_count(&wk_slot_runner(s)->count.fetching, w->running);
    return true;
}

/* ---- calls ---- */

/* The calls of one subject.  The first waits for fetches, and the others for the first. */
struct queue {
    struct wk_fetch_wait wait;
    struct wk_map_entry entry;
    struct wk_list link, calls;
    uint64_t subject;
};

static uint64_t prefetch_subject(const struct wk_slot *s, const struct wk_call *c)
{
    return s->machine->subject(c->op, wk_blob_slice(c->in));
}

static bool prefetch_is_cold(struct wk_slot *s, const struct wk_call *c)
{
    if (s->serving)
        prefetch_ask(s, WK_PREFETCH_CALL, c->op, wk_blob_slice(c->in));
    return s->prefetch.n_added != 0;
}

static void prefetch_resume_queue(struct wk_fetch_wait *w);

static struct queue *prefetch_new_queue(struct wk_slot *s, uint64_t subject)
{
    struct queue *q = wk_malloc(sizeof(*q));

    if (!q)
        return NULL;
    *q = (struct queue){ .wait = { .slot = s, .resume = prefetch_resume_queue },
                         .subject = subject };
    if (wk_map_put(&s->prefetch.queues, &q->entry, wk_slice(&q->subject, sizeof(subject))) !=
        WKIM_OK) {
        wk_free(q);
        return NULL;
    }
    wk_list_init(&q->calls);
    wk_list_push(&s->prefetch.waiting, &q->link);
    return q;
}

static void prefetch_free_queue(struct queue *q)
{
    wk_map_remove(&q->wait.slot->prefetch.queues, &q->entry);
    wk_list_remove(&q->link);
    wk_free(q);
}

/* The queue in which the call has to wait; NULL: none. */
static struct queue *prefetch_queue_for(struct wk_slot *s, const struct wk_call *c)
{
    if (s->prefetch.queues.count) {
        const uint64_t subject = prefetch_subject(s, c);
        struct wk_map_entry *e =
            wk_map_get(&s->prefetch.queues, wk_slice(&subject, sizeof(subject)));

        if (e)
            return WK_CONTAINER(e, struct queue, entry);
    }
    if (!prefetch_is_cold(s, c))
        return NULL;
    struct queue *q = prefetch_new_queue(s, prefetch_subject(s, c));
    if (prefetch_start(s, q ? &q->wait : NULL, OWNER_CALLS))
        return q;
    if (q)
        prefetch_free_queue(q);
    return NULL;
}

static void prefetch_admit(struct wk_slot *s, struct wk_call *c)
{
    struct queue *q = prefetch_queue_for(s, c);

    if (q)
        wk_list_push(&q->calls, &c->link);
    else
        s->prefetch.steps->run(s, c);
}

static bool prefetch_waits_for_all(const struct wk_slot *s, const struct wk_call *c)
{
    return s->prefetch.queues.count && prefetch_subject(s, c) == WK_SUBJECT_ALL;
}

static struct wk_call *prefetch_first(const struct wk_list *calls)
{
    return wk_list_empty(calls) ? NULL : WK_CONTAINER(calls->next, struct wk_call, link);
}

/* A handler may bring further calls, or end the leadership and with it all that wait. */
static void prefetch_resume_queue(struct wk_fetch_wait *w)
{
    struct queue *q = WK_CONTAINER(w, struct queue, wait);
    struct wk_slot *s = w->slot;
    struct wk_call *c;

    while ((c = prefetch_first(&q->calls))) {
        if (w->passes < PASSES_MAX && prefetch_is_cold(s, c) && prefetch_start(s, w, OWNER_CALLS))
            return;
        w->passes = 0;
        wk_list_remove(&c->link);
        s->prefetch.steps->run(s, c);
    }
    prefetch_free_queue(q);
    while ((c = prefetch_first(&s->prefetch.held)) && !prefetch_waits_for_all(s, c)) {
        wk_list_remove(&c->link);
        prefetch_admit(s, c);
    }
    s->prefetch.steps->queue_ended(s);
}

void wk_prefetch_call(struct wk_slot *s, struct wk_call *c)
{
    if (c->own || !s->serving || !prefetch_is_on(s))
        s->prefetch.steps->run(s, c);
    else if (wk_list_empty(&s->prefetch.held) ? prefetch_waits_for_all(s, c)
                                              : prefetch_subject(s, c) != WK_SUBJECT_NONE)
        wk_list_push(&s->prefetch.held, &c->link);
    else
        prefetch_admit(s, c);
}

/* The queues stay until their fetches have ended. */
void wk_prefetch_take_calls(struct wk_slot *s, struct wk_list *out)
{
    for (struct wk_list *n = s->prefetch.waiting.next; n != &s->prefetch.waiting; n = n->next)
        wk_list_move(&WK_CONTAINER(n, struct queue, link)->calls, out);
    wk_list_move(&s->prefetch.held, out);
}

bool wk_prefetch_answer(struct wk_fetch_wait *w, const struct wk_call *c)
{
    if (!prefetch_is_on(w->slot))
        return false;
    prefetch_ask(w->slot, WK_PREFETCH_ANSWER, c->op, wk_buf_slice(&c->out));
    return prefetch_start(w->slot, w, OWNER_ANSWERS);
}

/* ---- committed entries ---- */

/* Errors are left to apply, which meets them too. */
static void prefetch_entry(struct wk_slot *s, uint64_t index)
{
    struct wk_wal_entry e = { 0 };
    struct wk_pending *own;

    if (s->prefetch.steps->entry(s, index, &own, &e) != WKIM_OK)
        return;
    struct wk_cursor c = wk_cursor(wk_blob_slice(e.data));
    while (e.type != WK_RAFT_ENTRY_CONF && wk_cursor_left(&c) && !c.bad) {
        const uint16_t op = wk_cursor_u16(&c);
        const wkim_slice in = wk_cursor_str(&c);

        if (!c.bad)
            prefetch_ask(s, own ? WK_PREFETCH_OWN_COMMAND : WK_PREFETCH_COMMAND, op, in);
    }
    wk_blob_unref(e.data);
}

uint64_t wk_prefetch_entries(struct wk_slot *s)
{
    struct wk_prefetch *p = &s->prefetch;
    uint64_t index = s->apply_from;

    if (!prefetch_is_on(s) || (!s->state && s->machine->open(s->machine->user, s) != WKIM_OK))
        return s->apply_to;
    if (p->entries.running)
        return 0;
    /* Later passes keep to the range of the first, or a busy slot would always need another. */
    if (!p->entries.passes || p->entries_to < index)
        p->entries_to = index + ENTRIES_MAX - 1;
    if (p->entries_to > s->apply_to)
        p->entries_to = s->apply_to;
    if (p->entries.passes < PASSES_MAX) {
        s->apply_pending = s->pending.next;
        while (index <= p->entries_to && p->n_added < ENTRY_FETCHES_MAX)
            prefetch_entry(s, index++);
        p->entries_to = index - 1;
        if (s->leading && !s->led && p->entries_to == s->apply_to)
            prefetch_ask(s, WK_PREFETCH_LEAD, 0, wk_slice(NULL, 0));
        if (prefetch_start(s, &p->entries, 0))
            return 0;
    }
    p->entries.passes = 0;
    return p->entries_to;
}

static void prefetch_resume_entries(struct wk_fetch_wait *w)
{
    if (!w->slot->apply_to) /* the replica has started again, or receives a snapshot */
        w->passes = 0;
    else if (!w->slot->cluster->ending)
        w->slot->prefetch.steps->apply_again(w->slot);
}

void wk_prefetch_init(struct wk_slot *s, const struct wk_prefetch_steps *steps)
{
    struct wk_prefetch *p = &s->prefetch;

    p->steps = steps;
    wk_map_init(&p->queues, (uintptr_t)s);
    wk_list_init(&p->waiting);
    wk_list_init(&p->held);
    wk_list_init(&p->added);
    p->entries = (struct wk_fetch_wait){ .slot = s, .resume = prefetch_resume_entries };
}

void wk_prefetch_fini(struct wk_slot *s)
{
    WK_ASSERT(!s->prefetch.queues.count && !s->prefetch.entries.running);
    wk_map_fini(&s->prefetch.queues);
}
