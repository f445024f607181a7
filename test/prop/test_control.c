/* A cluster whose nodes die, come back, lose their disks and are cut off, while it is founded and
 * while nodes join and leave.  Afterwards all is where the document wants it, nothing acknowledged
 * is lost, every call is answered, and all replicas of a slot are the same. */
#include "../unit/control/world.h"
#include <stdlib.h>
#include "base/clock.h"
#include "tags.h"

#define SLOTS 4u
#define CALLS 12u

struct ask {
    struct cl_call call;
    bool used;
};
struct run {
    struct wk_rng r;
    uint64_t acked[SLOTS], tried[SLOTS];
    struct ask ask[CALLS];
    bool loses_rows; /* at a kill: those that were not flushed */
};

static uint64_t below(struct run *w, uint64_t most)
{
    return wk_rng_below(&w->r, most);
}

static void collect(struct run *w)
{
    for (unsigned i = 0; i < CALLS; i++) {
        struct ask *a = &w->ask[i];
        if (!a->used || !a->call.done)
            continue;
        if (a->call.call.slot < SLOTS && a->call.call.op == OP_ADD)
            w->acked[a->call.call.slot] += a->call.call.code == WKIM_OK;
        wk_call_fini(&a->call.call);
        a->used = false;
    }
}

/* Takes what is in *b if there is a place for it. */
static bool begin(struct run *w, unsigned node, uint32_t slot, uint16_t op, struct wk_buf *b)
{
    for (unsigned i = 0; i < CALLS; i++) {
        if (w->ask[i].used)
            continue;
        w->ask[i].used = true;
        cl_begin(&n.node[node], &w->ask[i].call, op, slot, b);
        return true;
    }
    return false;
}

static void write_one(struct run *w)
{
    const uint32_t slot = (uint32_t)below(w, SLOTS);
    const int leader = nodes_leader(&n, slot);
    struct wk_buf b = number(1);

    w->tried[slot] += leader >= 0 && begin(w, (unsigned)leader, slot, OP_ADD, &b);
    wk_buf_fini(&b);
}

static void read_one(struct run *w, uint32_t slot)
{
    const int leader = nodes_leader(&n, slot);
    struct wk_buf b = number(0);

    if (leader >= 0)
        begin(w, (unsigned)leader, slot, OP_GET, &b);
    wk_buf_fini(&b);
}

static bool all_answered(struct nodes *all, void *run)
{
    struct run *w = run;
    (void)all;

    collect(w);
    for (unsigned i = 0; i < CALLS; i++)
        if (w->ask[i].used)
            return false;
    return true;
}

static unsigned ups(void)
{
    unsigned up = 0;
    for (unsigned i = 0; i < n.n; i++)
        up += n.up[i];
    return up;
}

static void fault(struct run *w)
{
    const unsigned a = (unsigned)below(w, n.n), b = (unsigned)below(w, n.n);

    switch (below(w, 8)) {
    case 0:
    case 1:
        if (n.up[a] && ups() > 1)
            nodes_kill(&n, a, w->loses_rows);
        break;
    case 2:
    case 3:
        if (!n.up[a])
            nodes_start(&n, a);
        break;
    case 4:
        if (a != b)
            nodes_cut(&n, a, b);
        break;
    case 5:
        if (a != b && n.link[a][b].down)
            nodes_join(&n, a, b);
        break;
    case 6: nodes_hold(&n, a, true); break;
    default: nodes_hold(&n, a, false); break;
    }
}

/* What operators do; refusals are as good. */
static void operate(struct run *w)
{
    const uint8_t ops[] = { WK_MEMBERS_LEAVE, WK_MEMBERS_STAY, WK_MEMBERS_STAY,
                            WK_MEMBERS_MOVE,  WK_MEMBERS_LEAD, WK_MEMBERS_REPLICAS };
    const struct wk_members_command what = { .op = ops[below(w, sizeof(ops))],
                                             .slot = (uint32_t)below(w, SLOTS),
                                             .node = (uint16_t)(1 + below(w, n.n)),
                                             .to = (uint16_t)(1 + below(w, n.n)),
                                             .replicas = 1 + 2 * (uint32_t)below(w, 3) };
    const int leader = nodes_leader(&n, WK_SLOT_CONTROL);
    struct wk_buf b = WK_BUF_INIT;

    wk_members_command(&b, &what);
    if (leader >= 0)
        begin(w, (unsigned)leader, WK_SLOT_CONTROL, WK_CONTROL_CHANGE, &b);
    wk_buf_fini(&b);
}

/* One of three or more loses its disk while the others have all that it had. */
static void lose_a_disk(struct run *w)
{
    const unsigned a = (unsigned)below(w, n.n);
    const struct wk_members *m = world_document(a);

    for (uint32_t i = 0; i < SLOTS; i++)
        if (m->slots[i].place.n_wanted < 3)
            return;
    if (m->control.place.n_wanted < 3)
        return;
    nodes_kill(&n, a, false);
    cl_renew(&n.node[a]);
    world_list(0); /* with cluster.initNodes of one it would found another cluster */
    nodes_start(&n, a);
    nodes_pass(&n, 2000); /* a slot that shrinks to two voters may not lose one at that moment */
}

static void heal(void)
{
    for (unsigned i = 0; i < n.n; i++) {
        nodes_hold(&n, i, false);
        for (unsigned k = 0; k < i; k++)
            if (n.link[i][k].down)
                nodes_join(&n, i, k);
    }
    for (unsigned i = 0; i < n.n; i++)
        if (!n.up[i])
            nodes_start(&n, i);
}

static void equal_sums(struct run *w)
{
    nodes_even(&n);
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
        const uint64_t sum = world_add(slot, 0);
        assert_true(sum >= w->acked[slot] && sum <= w->tried[slot]);
        nodes_even(&n);
        for (unsigned i = 0; i < n.n; i++) {
            const struct wk_slot *s = wk_cluster_slot(n.node[i].cluster, slot);
            const uint16_t id = (uint16_t)(i + 1);
            if (wk_members_place_has(&world_document(i)->slots[slot].place, id))
                assert_int_equal(((struct counter *)s->state)->sum, sum);
        }
    }
}

static void one(uint64_t seed)
{
    static struct run w;

    memset(&w, 0, sizeof(w));
    wk_rng_seed(&w.r, seed);
    w.loses_rows = seed % 2 == 0;
    const unsigned nodes = 1 + (unsigned)below(&w, NODES_MAX);
    world_new(nodes, SLOTS);
    wk_rng_seed(&n.rng, seed);
    n.delay_ms = (unsigned)below(&w, 30);
    world_list((uint32_t)(1 + below(&w, nodes)));
    nodes_start(&n, 0);
    for (int part = 0; part < 3; part++) {
        for (unsigned i = 0; i < 60; i++) {
            if (below(&w, 6) == 0)
                fault(&w);
            if (below(&w, 10) == 0)
                operate(&w);
            write_one(&w);
            read_one(&w, i % SLOTS);
            nodes_pass(&n, (unsigned)below(&w, 300));
            collect(&w);
        }
        heal();
        world_settle();
        nodes_until(&n, all_answered, &w);
        if (below(&w, 2))
            lose_a_disk(&w);
    }
    world_settle();
    equal_sums(&w);
    nodes_free(&n);
    collect(&w);
}

static uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *s = getenv(name);
    return s ? strtoull(s, NULL, 10) : otherwise;
}

/* What other seeds have found once. */
static void known_faults_stay_away(void **state)
{
    (void)state;
    one(1067); /* back in a slot that it had left, a node read that it was the only member, and led
                */
}

static void clusters_survive_what_happens_to_their_nodes(void **state)
{
    const uint64_t first = setting("WK_SEED", 1);
    const uint64_t seeds = setting("WK_SEEDS", test_short() ? 8 : 30);
    (void)state;
    setbuf(stdout, NULL);
    for (uint64_t s = first; s < first + seeds; s++) {
        printf("seed %llu\n", (unsigned long long)s);
        one(s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(known_faults_stay_away),
        cmocka_unit_test(clusters_survive_what_happens_to_their_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
