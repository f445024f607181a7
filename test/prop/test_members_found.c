/* Nodes that start, stop, are cut off in one direction or both and hear old news, with real Raft
 * cores for the controller: one list never makes two clusters, and once all can speak, all are in
 * one. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include "../scenario/raft_cluster.h"
#include "base/clock.h"
#include "members/found.h"

#define HOSTS_MAX 7u

struct host {
    bool on;
    uint16_t list[HOSTS_MAX], last[HOSTS_MAX];
    uint32_t n_list, n_last;
    struct wk_found *f;
    struct wk_members doc; /* durable, as are `stored` and the disk of its core */
    struct wk_buf stored;
    struct wk_buf old; /* something it told earlier in this life */
    uint64_t applied, proposed;
};
struct world {
    struct wk_rng r;
    struct cluster *c;
    uint32_t n;
    bool lists; /* they differ: several groups, which the cores' own checks mix up */
    struct host host[HOSTS_MAX + 1];
};

static uint64_t below(struct world *w, uint64_t n)
{
    return wk_rng_below(&w->r, n);
}

static struct wk_members_node record(uint32_t id)
{
    return (struct wk_members_node){
        .id = (uint16_t)id, .uuid = { (uint8_t)id }, .weight = 1, .level = 1
    };
}

static struct wk_members_node awaited(struct world *w, uint32_t id)
{
    struct wk_members_node n = record(id);

    n.state = WK_MEMBERS_AWAITED;
    for (uint32_t i = 1; i < 9; i++)
        n.uuid[i] = (uint8_t)(1 + below(w, 255));
    return n;
}

static void start(struct world *w, uint32_t i)
{
    struct host *h = &w->host[i];
    const struct wk_found_options o = { .id = (uint16_t)i,
                                        .list = h->list,
                                        .n_list = h->n_list,
                                        .last = h->last,
                                        .n_last = h->n_last,
                                        .stored = wk_buf_slice(&h->stored) };
    if (h->on)
        return;
    assert_int_equal(wk_found_new(&h->f, &o, NULL), WKIM_OK);
    h->on = true;
    if (w->c->node[i].exists)
        assert_int_equal(node_start(&w->c->node[i]), WKIM_OK);
}

static void stop(struct world *w, uint32_t i)
{
    struct host *h = &w->host[i];

    if (!h->on)
        return;
    node_crash(&w->c->node[i]);
    wk_found_free(h->f);
    h->on = false;
    wk_buf_clear(&h->old);
    for (uint32_t k = 1; k <= w->n; k++)
        if (w->host[k].on)
            wk_found_lost(w->host[k].f, (uint16_t)i);
}

static void tell(struct world *w, uint32_t from, uint32_t to)
{
    struct host *a = &w->host[from], *b = &w->host[to];
    struct wk_members_claim c = { .id = (uint16_t)from, .uuid = { (uint8_t)from } };
    struct wk_buf notes = WK_BUF_INIT;

    if (from == to || !a->on || !b->on || w->c->cut[from][to])
        return;
    wk_found_notes(a->f, &a->doc, &notes);
    memcpy(c.cluster, a->doc.cluster, sizeof(c.cluster));
    const bool old = a->old.n > 0 && below(w, 3) == 0 && !wk_members_founded(&a->doc);
    assert_int_equal(wk_found_heard(b->f, &c, wk_buf_slice(old ? &a->old : &notes), NULL), WKIM_OK);
    if (below(w, 3) == 0) {
        wk_buf_clear(&a->old);
        wk_buf_bytes(&a->old, notes.p, notes.n);
    }
    wk_buf_fini(&notes);
}

static void propose(struct world *w, uint32_t i, const struct wk_members_command *c)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_members_command(&b, c);
    const wkim_slice data = wk_buf_slice(&b);
    struct wk_raft_event ev = { .type = WK_RAFT_PROPOSE };
    ev.u.propose.data = &data;
    ev.u.propose.n = 1;
    node_step(&w->c->node[i], &ev);
    wk_buf_fini(&b);
}

static bool leads(const struct world *w, uint32_t i, uint64_t *term)
{
    struct wk_raft_status st;

    if (!w->host[i].on || !w->c->node[i].r)
        return false;
    wk_raft_status(w->c->node[i].r, &st);
    *term = st.term;
    return st.role == WK_RAFT_LEADER;
}

/* A leader founds the cluster, with a name of its own, once a term. */
static void lead(struct world *w, uint32_t i)
{
    struct host *h = &w->host[i];
    struct wk_members_node nodes[WK_MEMBERS_NODES_MAX];
    uint16_t ids[WK_MEMBERS_NODES_MAX];
    uint64_t term;

    if (!leads(w, i, &term) || wk_members_founded(&h->doc) || h->proposed == term)
        return;
    h->proposed = term;
    struct wk_members_command c = {
        .op = WK_MEMBERS_FOUND,
        .n_slots = 4,
        .replicas = 3,
        .level = 1,
        .origin = wk_found_origin(h->f),
        .nodes = nodes,
    };
    const uint32_t there = wk_found_nodes(h->f, ids, &c.n_nodes);
    for (uint32_t k = 0; k < 8; k++)
        c.cluster[k] = (uint8_t)(1 + below(w, 255));
    for (uint32_t k = 0; k < c.n_nodes; k++)
        nodes[k] = k < there ? record(ids[k]) : awaited(w, ids[k]);
    propose(w, i, &c);
}

static void applied(struct world *w, uint32_t i)
{
    struct host *h = &w->host[i];
    const struct disk *d = &w->c->node[i].d;

    for (; h->applied < d->applied; h->applied++) {
        const struct wk_raft_entry *e = &d->log[h->applied + 1];
        if (e->type == WK_RAFT_ENTRY_NORMAL && e->data && e->data->n > 0)
            wk_members_apply(&h->doc, wk_blob_slice(e->data), NULL);
    }
}

/* A member without a vote has its document from the founder. */
static struct host *informed(struct world *w, uint32_t i)
{
    struct host *h = &w->host[i];

    for (uint32_t k = 1; k <= w->n && !w->c->node[i].exists; k++)
        if (w->host[k].on && h->on && w->host[k].doc.version > h->doc.version &&
            memcmp(w->host[k].doc.cluster, h->doc.cluster, sizeof(h->doc.cluster)) == 0)
            h = &w->host[k];
    return h;
}

/* The node that was asked has the leader write the command; the answer is the document. */
static void join(struct world *w, uint32_t i, uint32_t asked, bool runs)
{
    struct host *h = &w->host[i], *at = informed(w, asked);
    const struct wk_members_node n = record(i);
    const struct wk_members_node *known = wk_members_node(&at->doc, (uint16_t)i);
    struct wk_members doc;
    struct wk_buf b = WK_BUF_INIT;
    uint64_t term;

    if (!at->on || w->c->cut[i][asked] || w->c->cut[asked][i] || !wk_members_founded(&at->doc))
        return;
    if (known && wk_members_awaits(known) && at->doc.origin == wk_found_origin(h->f) &&
        wk_found_come(h->f))
        return;
    if (!known || wk_members_awaits(known)) {
        for (uint32_t k = 1; k <= w->n; k++)
            if (leads(w, k, &term) && !w->c->cut[asked][k])
                propose(w, k,
                        &(struct wk_members_command){
                            .op = WK_MEMBERS_JOIN, .founding = runs, .nodes = &n, .n_nodes = 1 });
        return;
    }
    wk_members_encode(&at->doc, 0, &b);
    assert_int_equal(wk_members_decode(&doc, &h->doc, wk_buf_slice(&b), NULL), WKIM_OK);
    wk_members_fini(&h->doc);
    h->doc = doc;
    wk_buf_fini(&b);
}

static void act(struct world *w, uint32_t i)
{
    struct host *h = &w->host[i];
    struct node *n = &w->c->node[i];
    struct wk_found_next next;

    if (!h->on || wk_members_founded(&h->doc))
        return;
    wk_found_give_up(h->f, n->d.last > 0);
    wk_found_next(h->f, &next);
    if (next.drops && n->exists) {
        node_crash(n);
        n->exists = false;
    }
    if (next.store) {
        wk_buf_clear(&h->stored);
        wk_found_store(h->f, &h->stored);
    }
    if (next.runs && !n->exists) {
        n->d.conf = next.conf;
        assert_int_equal(node_start(n), WKIM_OK);
    }
    if (next.join)
        join(w, i, next.join, next.runs);
}

static void packet(struct world *w)
{
    if (w->c->n_queue == 0)
        return;
    const uint32_t k = below(w, 4) ? 0 : (uint32_t)below(w, w->c->n_queue);
    struct packet p = w->c->queue[k];

    memmove(&w->c->queue[k], &w->c->queue[k + 1], (--w->c->n_queue - k) * sizeof(p));
    const struct host *to = &w->host[p.to];
    if (to->on &&
        (wk_members_node(&to->doc, (uint16_t)p.from) || wk_found_admits(to->f, (uint16_t)p.from)))
        packet_deliver(w->c, &p);
    else
        packet_fini(&p);
}

/* One cluster a list. */
static void check(const struct world *w)
{
    assert_false(w->c->unsafe && !w->lists);
    for (uint32_t i = 1; i <= w->n; i++)
        for (uint32_t k = 1; k < i; k++) {
            const struct wk_members *a = &w->host[i].doc, *b = &w->host[k].doc;
            if (wk_members_founded(a) && wk_members_founded(b) && a->origin == b->origin)
                assert_memory_equal(a->cluster, b->cluster, sizeof(a->cluster));
        }
}

static void fault(struct world *w)
{
    const uint32_t a = 1 + (uint32_t)below(w, w->n), b = 1 + (uint32_t)below(w, w->n);

    switch (below(w, 8)) {
    case 0:
    case 1: start(w, a); break;
    case 2: stop(w, a); break;
    case 3:
    case 4:
        w->c->cut[a][b] = true;
        if (w->host[b].on && below(w, 2))
            wk_found_lost(w->host[b].f, (uint16_t)a);
        break;
    case 5:
    case 6: w->c->cut[a][b] = false; break;
    default: memset(w->c->cut, 0, sizeof(w->c->cut)); break;
    }
}

static void go(struct world *w, uint32_t steps, uint64_t faults)
{
    const struct wk_raft_event tick = { .type = WK_RAFT_TICK };

    for (uint32_t s = 0; s < steps; s++) {
        const uint32_t a = 1 + (uint32_t)below(w, w->n), b = 1 + (uint32_t)below(w, w->n);
        if (faults && below(w, faults) == 0)
            fault(w);
        tell(w, a, b);
        act(w, b);
        if (w->c->node[a].r && below(w, 8) == 0)
            node_step(&w->c->node[a], &tick);
        for (int k = 0; k < 3; k++)
            packet(w);
        lead(w, a);
        for (uint32_t i = 1; i <= w->n; i++)
            applied(w, i);
        check(w);
    }
}

static uint32_t members(const struct world *w)
{
    uint32_t n = 0;
    for (uint32_t i = 1; i <= w->n; i++)
        n += wk_members_founded(&w->host[i].doc);
    return n;
}

static void world_new(struct world *w, uint64_t seed)
{
    (void)node_compact, (void)node_install; /* not needed here */
    memset(w, 0, sizeof(*w));
    wk_rng_seed(&w->r, seed);
    w->c = cluster_new();
    w->c->quiet = true;
    w->n = 1 + (uint32_t)below(w, HOSTS_MAX);
    for (uint32_t i = 1; i <= w->n; i++)
        for (uint32_t k = 1; k <= w->n; k++)
            w->host[i].list[w->host[i].n_list++] = (uint16_t)((i + k) % w->n + 1);
}

static void world_free(struct world *w)
{
    for (uint32_t i = 1; i <= w->n; i++) {
        stop(w, i);
        wk_members_fini(&w->host[i].doc);
        wk_buf_fini(&w->host[i].stored);
        wk_buf_fini(&w->host[i].old);
    }
    cluster_free(w->c);
}

static uint64_t number(const char *name, uint64_t otherwise)
{
    const char *s = getenv(name);
    return s ? strtoull(s, NULL, 10) : otherwise;
}

static void one_list_makes_one_cluster(void **state)
{
    static struct world w;
    const uint64_t first = number("WK_SEED", 1), seeds = number("WK_SEEDS", 150);
    (void)state;
    for (uint64_t s = first; s < first + seeds; s++) {
        printf("seed %" PRIu64 "\n", s);
        world_new(&w, s);
        go(&w, 100 + (uint32_t)below(&w, 2000), 5 + below(&w, 200));
        memset(w.c->cut, 0, sizeof(w.c->cut));
        for (uint32_t i = 1; i <= w.n; i++)
            start(&w, i);
        for (int i = 0; members(&w) < w.n; i++) {
            assert_true(i < 100);
            go(&w, 200, 0);
        }
        world_free(&w);
    }
}

/* Somebody changed some of the files: as many clusters as lists at most, and who waits says for
 * what. */
static void lists_that_differ_are_told(void **state)
{
    static struct world w;
    const uint64_t first = number("WK_SEED", 1), seeds = number("WK_SEEDS", 100);
    struct wk_note notes[32];
    (void)state;
    for (uint64_t s = first; s < first + seeds; s++) {
        printf("seed %" PRIu64 "\n", s);
        world_new(&w, s + 1000000);
        w.lists = true;
        for (uint32_t i = 1; i <= w.n; i++)
            while (w.host[i].n_list > 1 && below(&w, 3) == 0)
                if (w.host[i].list[--w.host[i].n_list] == i) /* its own id stays */
                    w.host[i].list[w.host[i].n_list - 1] = (uint16_t)i;
        go(&w, 500, 20);
        memset(w.c->cut, 0, sizeof(w.c->cut));
        for (uint32_t i = 1; i <= w.n; i++)
            start(&w, i);
        go(&w, 4000, 0);
        for (uint32_t i = 1; i <= w.n; i++) {
            struct wk_notes out = { .p = notes, .max = 32 };
            wk_found_waits(w.host[i].f, &out);
            assert_true(wk_members_founded(&w.host[i].doc) || out.n > 0);
        }
        world_free(&w);
    }
}

/* Node 1 has a cluster of its own, the others list it: nobody is left without one. */
static void beside_a_cluster_nobody_waits_for_ever(void **state)
{
    static struct world w;
    const uint64_t first = number("WK_SEED", 1), seeds = number("WK_SEEDS", 100);
    (void)state;
    for (uint64_t s = first; s < first + seeds; s++) {
        printf("seed %" PRIu64 "\n", s);
        world_new(&w, s + 2000000);
        w.lists = true;
        w.host[1].list[0] = 1;
        w.host[1].n_list = 1;
        start(&w, 1);
        go(&w, 500, 0);
        stop(&w, 1);
        go(&w, (uint32_t)below(&w, 300), 5);
        memset(w.c->cut, 0, sizeof(w.c->cut));
        for (uint32_t i = 1; i <= w.n; i++)
            start(&w, i);
        go(&w, 4000, 0);
        bool one = true; /* who meets two clusters waits for a person */
        for (uint32_t i = 2; i <= w.n; i++)
            one &= !wk_members_founded(&w.host[i].doc) ||
                   w.host[i].doc.origin == w.host[1].doc.origin;
        assert_true(!one || members(&w) == w.n);
        world_free(&w);
    }
}

/* No list suffices.  One node remembers all members, the others all, some or none of them.  One
 * that remembers none has no list, because it would wait for the absent nodes on it. */
static void remember(struct world *w)
{
    const uint32_t knows_all = 1 + (uint32_t)below(w, w->n);

    for (uint32_t i = 1; i <= w->n; i++) {
        struct host *h = &w->host[i];
        const uint64_t kind = i == knows_all ? 0 : below(w, 3);

        memcpy(h->list, (uint16_t[]){ (uint16_t)i, 100, 101 }, 3 * sizeof(h->list[0]));
        h->n_list = below(w, 4) || kind == 2 ? 0 : 3;
        for (uint32_t k = 1; k <= w->n && kind < 2; k++)
            if (kind == 0 || k == i || k == knows_all || below(w, 2))
                h->last[h->n_last++] = (uint16_t)k;
    }
}

static void empty_members_make_one_cluster(void **state)
{
    static struct world w;
    const uint64_t first = number("WK_SEED", 1), seeds = number("WK_SEEDS", 100);
    (void)state;
    for (uint64_t s = first; s < first + seeds; s++) {
        printf("seed %" PRIu64 "\n", s);
        world_new(&w, s + 3000000);
        w.lists = true;
        remember(&w);
        const uint32_t absent = 1 + (uint32_t)below(&w, w.n);
        for (uint32_t i = 1; i <= w.n; i++)
            if (i != absent)
                start(&w, i);
        go(&w, 500, 0);
        assert_int_equal(members(&w), 0); /* it might have had data */
        go(&w, (uint32_t)below(&w, 1500), 5 + below(&w, 50));
        memset(w.c->cut, 0, sizeof(w.c->cut));
        for (uint32_t i = 1; i <= w.n; i++)
            start(&w, i);
        for (int i = 0; members(&w) < w.n; i++) {
            assert_true(i < 100);
            go(&w, 200, 0);
        }
        for (uint32_t i = 2; i <= w.n; i++)
            assert_memory_equal(w.host[i].doc.cluster, w.host[1].doc.cluster,
                                WK_MEMBERS_UUID_BYTES);
        world_free(&w);
    }
}

/* Each node remembers the cluster or waits for the whole list.  The last one stays away, and may
 * have the data. */
static uint32_t start_all_but_one(struct world *w, uint64_t seed)
{
    for (world_new(w, seed); w->n < 2; world_new(w, seed += 1000))
        world_free(w);
    w->lists = true;
    for (uint32_t i = 1; i < w->n; i++) {
        struct host *h = &w->host[i];
        const bool remembers = h->n_last || !below(w, 2);

        for (uint32_t k = 1; k <= w->n && remembers; k++)
            h->last[h->n_last++] = (uint16_t)k;
        start(w, i);
    }
    return w->n--;
}

static void nobody_founds_without_a_node_that_may_have_data_until_told(void **state)
{
    static struct world w;
    const uint64_t first = number("WK_SEED", 1), seeds = number("WK_SEEDS", 100);
    struct wk_note awaited;
    (void)state;
    for (uint64_t s = first; s < first + seeds; s++) {
        printf("seed %" PRIu64 "\n", s);
        const uint32_t absent = start_all_but_one(&w, s + 4000000);
        go(&w, 1000, 10);
        memset(w.c->cut, 0, sizeof(w.c->cut));
        for (uint32_t i = 1; i <= w.n; i++)
            start(&w, i);
        go(&w, 1000, 0);
        assert_int_equal(members(&w), 0);
        for (uint32_t i = 1; i <= w.n; i++) {
            assert_true(wk_found_can_proceed(w.host[i].f, &awaited));
            assert_int_equal(awaited.n_nodes, 1);
            assert_int_equal(awaited.nodes[0], absent);
        }
        for (uint64_t commands = 1 + below(&w, 4); commands > 0; commands--) {
            struct host *h = &w.host[1 + below(&w, w.n)];

            if (!wk_members_founded(&h->doc) && wk_found_can_proceed(h->f, &awaited))
                wk_found_proceed(h->f);
            go(&w, (uint32_t)below(&w, 60), 0);
        }
        for (int i = 0; members(&w) < w.n; i++) {
            assert_true(i < 100);
            go(&w, 200, 0);
        }
        for (uint32_t i = 2; i <= w.n; i++)
            assert_memory_equal(w.host[i].doc.cluster, w.host[1].doc.cluster,
                                WK_MEMBERS_UUID_BYTES);
        world_free(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_list_makes_one_cluster),
        cmocka_unit_test(lists_that_differ_are_told),
        cmocka_unit_test(beside_a_cluster_nobody_waits_for_ever),
        cmocka_unit_test(empty_members_make_one_cluster),
        cmocka_unit_test(nobody_founds_without_a_node_that_may_have_data_until_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
