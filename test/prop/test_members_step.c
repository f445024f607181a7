/* Random configurations on the way to random ones, while nodes fail and return: no step takes away
 * the majority, an even number of voters does not last, and with all nodes there it ends as wanted.
 */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include "base/clock.h"
#include "members/step.h"

#define NODES 9u
#define ENTRIES 10000u

struct group {
    struct wk_raft_status st;
    bool up[NODES + 1];
    uint64_t match[NODES + 1];
};

static bool in(const uint64_t *ids, uint32_t n, uint64_t id)
{
    for (uint32_t i = 0; i < n; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static uint32_t up(const struct group *g, const struct wk_raft_conf *c)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < c->n_voters; i++)
        n += g->up[c->voters[i]];
    return n;
}

static bool serves(const struct group *g)
{
    return up(g, &g->st.conf) >= g->st.conf.n_voters / 2u + 1;
}

/* How many more may fail; below 0 the group stands still. */
static int spare(const struct group *g, const struct wk_raft_conf *c)
{
    return (int)up(g, c) - (c->n_voters / 2 + 1);
}

/* What the leader's core would tell. */
static void look(struct group *g)
{
    const struct wk_raft_conf *c = &g->st.conf;

    g->st.role = WK_RAFT_LEADER;
    g->st.last_index = ENTRIES;
    g->st.n_peers = 0;
    for (uint64_t id = 1; id <= NODES; id++) {
        if (!in(c->voters, c->n_voters, id) && !in(c->learners, c->n_learners, id))
            continue;
        g->st.peers[g->st.n_peers].id = id;
        g->st.peers[g->st.n_peers].match = g->match[id];
        g->st.peers[g->st.n_peers++].recent_active = g->up[id];
    }
}

static void random_conf(struct wk_rng *r, struct wk_raft_conf *c)
{
    const uint32_t voters = 1 + 2 * (uint32_t)wk_rng_below(r, 3);

    memset(c, 0, sizeof(*c));
    while (c->n_voters < voters) {
        const uint64_t id = 1 + wk_rng_below(r, NODES);
        if (!in(c->voters, c->n_voters, id))
            c->voters[c->n_voters++] = id;
    }
    const uint64_t id = 1 + wk_rng_below(r, NODES);
    if (wk_rng_below(r, 4) == 0 && !in(c->voters, c->n_voters, id))
        c->learners[c->n_learners++] = id;
}

/* The leader fails or goes: any voter that has everything takes over. */
static bool elect(struct group *g, struct wk_rng *r)
{
    const struct wk_raft_conf *c = &g->st.conf;

    if (!serves(g))
        return false;
    if (g->up[g->st.id] && in(c->voters, c->n_voters, g->st.id))
        return true;
    for (int i = 0; i < 100; i++) {
        const uint64_t id = c->voters[wk_rng_below(r, c->n_voters)];
        if (g->up[id] && g->match[id] == ENTRIES) {
            g->st.id = id;
            return true;
        }
    }
    return false;
}

static bool step_once(struct group *g, const struct wk_raft_conf *wanted, uint64_t leader,
                      struct wk_step *s)
{
    const int spare_before = spare(g, &g->st.conf), spare_wanted = spare(g, wanted);

    look(g);
    wk_members_step(&g->st, wanted, leader, 3, s);
    if (s->kind == WK_STEP_TRANSFER) {
        assert_true(in(g->st.conf.voters, g->st.conf.n_voters, s->member) && g->up[s->member]);
        assert_int_not_equal(s->member, g->st.id);
        g->st.id = s->member;
    }
    if (s->kind != WK_STEP_CONF)
        return s->kind == WK_STEP_TRANSFER;
    assert_true(in(s->conf.voters, s->conf.n_voters, g->st.id));
    if (g->st.conf.n_voters == 1 && wanted->n_voters > 1)
        assert_int_not_equal(s->conf.n_voters, 2);
    g->st.conf = s->conf;
    assert_true(serves(g));
    assert_true(spare(g, &g->st.conf) >=
                (spare_before < spare_wanted ? spare_before : spare_wanted));
    return true;
}

static void copy_on(struct group *g, struct wk_rng *r)
{
    const struct wk_raft_conf *c = &g->st.conf;

    for (uint64_t id = 1; id <= NODES; id++) {
        const bool member = in(c->voters, c->n_voters, id) || in(c->learners, c->n_learners, id);
        if (!member)
            g->match[id] = 0;
        else if (g->up[id] && wk_rng_below(r, 3) == 0)
            g->match[id] = ENTRIES;
    }
}

static void run(uint64_t seed)
{
    struct wk_rng r;
    struct group g = { 0 };
    struct wk_raft_conf wanted;
    struct wk_step s;
    uint64_t leader = 0;

    wk_rng_seed(&r, seed);
    random_conf(&r, &g.st.conf);
    for (uint64_t id = 1; id <= NODES; id++)
        g.up[id] = true;
    for (uint32_t i = 0; i < g.st.conf.n_voters; i++)
        g.match[g.st.conf.voters[i]] = ENTRIES;
    g.st.id = g.st.conf.voters[0];
    for (int i = 0; i < 300; i++) {
        if (i % 60 == 0) {
            random_conf(&r, &wanted);
            leader = wanted.voters[wk_rng_below(&r, wanted.n_voters)];
        }
        if (wk_rng_below(&r, 5) == 0)
            g.up[1 + wk_rng_below(&r, NODES)] = wk_rng_below(&r, 2);
        copy_on(&g, &r);
        if (elect(&g, &r))
            step_once(&g, &wanted, leader, &s);
    }
    for (uint64_t id = 1; id <= NODES; id++)
        g.up[id] = true;
    int steps = 0;
    do {
        assert_true(++steps < 200);
        copy_on(&g, &r);
        assert_true(elect(&g, &r));
        step_once(&g, &wanted, leader, &s);
    } while (s.kind != WK_STEP_NONE);
    assert_false(s.busy || g.st.conf.joint);
    assert_int_equal(s.arriving, 0);
    assert_int_equal(g.st.id, leader);
    assert_int_equal(g.st.conf.n_voters, wanted.n_voters);
    assert_int_equal(g.st.conf.n_learners, wanted.n_learners);
    for (uint32_t i = 0; i < wanted.n_voters; i++)
        assert_true(in(g.st.conf.voters, g.st.conf.n_voters, wanted.voters[i]));
    for (uint32_t i = 0; i < wanted.n_learners; i++)
        assert_true(in(g.st.conf.learners, g.st.conf.n_learners, wanted.learners[i]));
}

static void every_configuration_is_reached_without_losing_the_majority(void **state)
{
    const char *seeds = getenv("WK_SEEDS");
    (void)state;
    for (uint64_t s = 1; s <= (seeds ? strtoull(seeds, NULL, 10) : 3000); s++) {
        if (seeds)
            printf("seed %llu\n", (unsigned long long)s);
        run(s);
    }
}

/* While all answer and learners are caught up, two steps lead from one odd number to the next. */
static void an_even_number_of_voters_does_not_last(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct wk_rng r;
        struct group g = { 0 };
        struct wk_raft_conf wanted;
        struct wk_step s;
        wk_rng_seed(&r, seed);
        random_conf(&r, &g.st.conf);
        random_conf(&r, &wanted);
        g.st.id = g.st.conf.voters[0];
        for (uint64_t id = 1; id <= NODES; id++) {
            g.up[id] = true;
            g.match[id] = in(g.st.conf.voters, g.st.conf.n_voters, id) ? ENTRIES : 0;
        }
        for (int i = 0; i < 200; i++) {
            /* Nobody catches up while there are too many or too few. */
            if (g.st.conf.n_voters % 2 == 1)
                copy_on(&g, &r);
            const bool moved = step_once(&g, &wanted, 0, &s);
            assert_true(moved || g.st.conf.n_voters % 2 == 1);
        }
        assert_int_equal(s.kind, WK_STEP_NONE);
    }
}

/* With both, one machine would have two of four votes, and its next loss would stop the group. */
static void a_wiped_node_loses_its_old_vote_before_it_gets_a_new_one(void **state)
{
    const uint64_t anew = 1u << 16 | 3;
    const struct wk_raft_conf wanted = { .voters = { 1, 2, anew }, .n_voters = 3 };
    struct wk_raft_status st = {
        .id = 1, .role = WK_RAFT_LEADER, .last_index = ENTRIES, .n_peers = 4,
        .conf = { .voters = { 1, 2, 3 }, .n_voters = 3, .learners = { anew }, .n_learners = 1 },
        .peers = { { .id = 1, .match = ENTRIES, .recent_active = true },
                   { .id = 2, .match = ENTRIES, .recent_active = true },
                   { .id = 3 },
                   { .id = anew, .match = ENTRIES, .recent_active = true } }
    };
    struct wk_step s;
    (void)state;

    wk_members_step(&st, &wanted, 0, 3, &s);
    assert_int_equal(s.kind, WK_STEP_CONF);
    assert_false(in(s.conf.voters, s.conf.n_voters, 3));
    st.conf = s.conf;
    wk_members_step(&st, &wanted, 0, 3, &s);
    assert_int_equal(s.conf.n_voters, 3);
    assert_true(in(s.conf.voters, 3, anew));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_configuration_is_reached_without_losing_the_majority),
        cmocka_unit_test(an_even_number_of_voters_does_not_last),
        cmocka_unit_test(a_wiped_node_loses_its_old_vote_before_it_gets_a_new_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
