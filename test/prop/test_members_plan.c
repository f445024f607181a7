/* Random clusters through joins, leaves, losses and returns: plans end, loads differ by one at
 * most, no slot changes more than one replica at a time, and nothing moves that need not. */
#include "../unit/members/fixture.h"
#include <stdlib.h>
#include "base/clock.h"
#include "members/replication.h"

static struct view view;

struct loads {
    uint32_t copies[WK_NODE_ID_MAX + 1], leads[WK_NODE_ID_MAX + 1];
};

static struct loads loads_of(const struct wk_members *m)
{
    struct loads l = { 0 };

    for (uint32_t i = 0; i < m->n_slots; i++) {
        const struct wk_members_place *p = &m->slots[i].place;
        for (uint32_t k = 0; k < p->n_wanted; k++)
            l.copies[p->wanted[k]]++;
        l.leads[p->leader]++;
    }
    return l;
}

/* What a plan may do to one slot: one node more at most, none of them twice. */
static uint32_t arrivals(const struct wk_members_place *old, const struct wk_members_place *new)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < new->n_wanted; i++) {
        bool had = false;
        for (uint32_t k = 0; k < old->n_wanted; k++)
            had |= old->wanted[k] == new->wanted[i];
        n += !had;
    }
    return n;
}

struct run {
    struct wk_members m;
    struct wk_rng *slow; /* NULL: every plan is carried out at once */
    bool lost[WK_NODE_ID_MAX + 1];
    uint16_t arriving[WK_SLOT_COUNT_MAX];
    uint32_t moved, led; /* by the last settle */
    uint32_t rounds, under_way;
};

static void run_view(struct run *r)
{
    view_settled(&view, &r->m);
    r->under_way = 0;
    for (uint32_t i = 0; i < r->m.n_nodes; i++)
        if (r->lost[r->m.nodes[i].id])
            view.nodes[i] = (struct wk_plan_node){ .lost = true };
    for (uint32_t i = 0; i < r->m.n_slots; i++) {
        if (r->slow && wk_rng_below(r->slow, 3) == 0)
            r->arriving[i] = 0;
        view.slots[i].arriving = r->arriving[i];
        view.slots[i].busy = r->arriving[i] != 0;
        r->under_way += r->arriving[i] != 0;
    }
}

static void run_round_check(struct run *r, const struct wk_members *old)
{
    uint32_t in[WK_NODE_ID_MAX + 1] = { 0 };

    for (uint32_t i = 0; i < r->m.n_slots; i++) {
        const struct wk_members_place *a = &old->slots[i].place, *b = &r->m.slots[i].place;
        const uint32_t n = arrivals(a, b);
        r->moved += n;
        r->led += old->slots[i].n_first > 0 && a->leader != b->leader;
        in[r->arriving[i]] += r->arriving[i] != 0;
        if (old->slots[i].n_first == 0)
            continue;
        assert_true(n <= (r->arriving[i] == 0));
        for (uint32_t k = 0; n > 0 && k < b->n_wanted; k++) {
            struct wk_members_place one = { .wanted = { b->wanted[k] }, .n_wanted = 1 };
            if (arrivals(a, &one) == 0)
                continue;
            in[b->wanted[k]]++;
            r->arriving[i] = r->slow ? b->wanted[k] : 0;
        }
    }
    for (uint32_t i = 0; i <= WK_NODE_ID_MAX; i++)
        assert_true(in[i] <= WK_PLAN_ARRIVALS_MAX);
}

/* Plans until there is nothing left to do and nothing is under way. */
static void run_settle(struct run *r)
{
    struct wk_members old;

    r->moved = r->led = r->rounds = 0;
    for (;;) {
        assert_int_equal(wk_members_copy(&old, &r->m), WKIM_OK);
        run_view(r);
        const bool some = plan_once(&r->m, &view);
        if (some)
            run_round_check(r, &old);
        wk_members_fini(&old);
        if (!some && r->under_way == 0)
            break;
        assert_true(++r->rounds < r->m.n_slots * 40 + 100);
    }
}

static uint32_t run_members(const struct run *r)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < r->m.n_nodes; i++)
        n += r->m.nodes[i].state == WK_MEMBERS_ACTIVE;
    return n;
}

/* The greatest difference between two nodes that stay. */
static uint32_t spread_of(const struct run *r, const uint32_t *have)
{
    uint32_t least = UINT32_MAX, greatest = 0;

    for (uint32_t i = 0; i < r->m.n_nodes; i++) {
        const struct wk_members_node *n = &r->m.nodes[i];
        if (n->state != WK_MEMBERS_ACTIVE || r->lost[n->id])
            continue;
        least = have[n->id] < least ? have[n->id] : least;
        greatest = have[n->id] > greatest ? have[n->id] : greatest;
    }
    return greatest - least;
}

/* Every slot has its replicas on nodes that stay, and loads are even. */
static void run_check(const struct run *r)
{
    const uint32_t members = run_members(r), most = r->m.replicas;
    const uint32_t size = members >= most ? most
                          : members <= 2  ? members
                                          : members - !(members & 1);
    const struct loads l = loads_of(&r->m);

    for (uint32_t i = 0; i < r->m.n_slots; i++) {
        const struct wk_members_place *p = &r->m.slots[i].place;
        assert_int_equal(p->n_wanted, size);
        for (uint32_t k = 0; k < p->n_wanted; k++)
            assert_int_equal(wk_members_node(&r->m, p->wanted[k])->state, WK_MEMBERS_ACTIVE);
        assert_int_not_equal(p->leader, 0);
    }
    assert_true(spread_of(r, l.copies) <= 1);
    if (members > 2) /* of two, the one that had the vote of a slot keeps it */
        assert_true(spread_of(r, l.leads) <= 1);
}

static void run_new(struct run *r, uint32_t nodes, uint32_t slots, uint32_t replicas,
                    struct wk_rng *slow)
{
    memset(r, 0, sizeof(*r));
    r->slow = slow;
    found(&r->m, nodes, slots, replicas);
    run_settle(r);
    run_check(r);
}

static uint16_t run_any(const struct run *r, struct wk_rng *rng)
{
    return r->m.nodes[wk_rng_below(rng, r->m.n_nodes)].id;
}

static void run_change(struct run *r, struct wk_rng *rng)
{
    const uint64_t what = wk_rng_below(rng, 10);
    const uint16_t id = run_any(r, rng);

    if (what < 5) {
        const uint16_t new = (uint16_t)(1 + wk_rng_below(rng, 120));
        const struct wk_members_node *n = wk_members_node(&r->m, new);
        if (!n || n->state == WK_MEMBERS_REMOVED)
            assert_int_equal(
                join(&r->m, new, (uint8_t)(2 + r->m.version % 250), n ? n->generation : 0),
                WKIM_OK);
        node_op(&r->m, WK_MEMBERS_ACTIVATE, new);
    } else if (what < 8) {
        node_op(&r->m, WK_MEMBERS_LEAVE, id);
    } else {
        apply(&r->m,
              &(struct wk_members_command){ .op = WK_MEMBERS_REMOVE, .node = id, .force = true });
    }
}

static uint64_t seed(void)
{
    const char *s = getenv("WK_SEED");
    return s ? strtoull(s, NULL, 10) : 1;
}

static void run_join(struct run *r, uint16_t id)
{
    assert_int_equal(join(&r->m, id, 9, 0), WKIM_OK);
    assert_int_equal(node_op(&r->m, WK_MEMBERS_ACTIVATE, id), WKIM_OK);
    run_settle(r);
}

static void plans_end_and_loads_are_even_after_every_change(void **state)
{
    const char *seeds = getenv("WK_SEEDS");
    static struct run r;
    (void)state;
    for (uint64_t s = seed(); s < seed() + (seeds ? strtoull(seeds, NULL, 10) : 60); s++) {
        struct wk_rng rng, slow;
        wk_rng_seed(&rng, s);
        wk_rng_seed(&slow, s + 1);
        const uint32_t slots = 1 + (uint32_t)wk_rng_below(&rng, 1u << wk_rng_below(&rng, 9));
        const uint32_t nodes = 1 + (uint32_t)wk_rng_below(&rng, 12);
        printf("seed %llu: %u slots, %u nodes\n", (unsigned long long)s, slots, nodes);
        run_new(&r, nodes, slots, 1 + 2 * (uint32_t)wk_rng_below(&rng, 3), s % 2 ? &slow : NULL);
        for (int i = 0; i < 12; i++) {
            for (uint64_t n = 1 + wk_rng_below(&rng, 2); n > 0; n--)
                run_change(&r, &rng);
            run_settle(&r);
            run_check(&r);
        }
        wk_members_fini(&r.m);
    }
}

static void clusters_of_every_size_are_even(void **state)
{
    static struct run r;
    (void)state;
    for (uint32_t n = 1; n <= 100; n += n < 10 ? 1 : 9) {
        run_new(&r, n, n % 2 ? 1024 : 64, 3, NULL);
        wk_members_fini(&r.m);
    }
}

static void a_node_more_or_less_moves_what_it_has_to_hold(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 3, 300, 3, NULL);
    for (uint16_t n = 4; n <= 10; n++) {
        run_join(&r, n);
        assert_true(r.moved <= 900u / n + 1);
        assert_true(r.led <= 300u / n + n);
    }
    for (uint16_t n = 2; n <= 6; n++) {
        const struct loads had = loads_of(&r.m);
        assert_int_equal(node_op(&r.m, WK_MEMBERS_LEAVE, n), WKIM_OK);
        run_settle(&r);
        assert_true(r.moved <= had.copies[n] * 5 / 4);
        run_check(&r);
    }
    wk_members_fini(&r.m);
}

static void who_is_lost_is_replaced_only_if_another_can_take_over(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 3, 64, 3, NULL);
    r.lost[2] = true;
    run_settle(&r);
    assert_int_equal(r.moved, 0);
    for (uint32_t i = 0; i < 64; i++) {
        assert_int_equal(r.m.slots[i].place.n_wanted, 3);
        assert_int_not_equal(r.m.slots[i].place.leader, 2);
    }
    run_join(&r, 4);
    assert_int_equal(loads_of(&r.m).copies[2], 0);
    assert_int_equal(loads_of(&r.m).copies[4], 64);
    r.lost[2] = false;
    run_settle(&r);
    run_check(&r);
    wk_members_fini(&r.m);
}

static void three_zones_share_every_slot(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 3, 200, 3, NULL);
    for (uint16_t n = 1; n <= 15; n++) {
        if (n > 3)
            run_join(&r, n);
        for (uint32_t i = 0; i < r.m.n_nodes; i++)
            snprintf(r.m.nodes[i].zone, sizeof(r.m.nodes[i].zone), "zone %u", r.m.nodes[i].id % 3);
        run_settle(&r);
        if (n % 3 == 0)
            run_check(&r);
        for (uint32_t i = 0; i < r.m.n_slots; i++) {
            const uint16_t *w = r.m.slots[i].place.wanted;
            assert_true(w[0] % 3 != w[1] % 3 && w[1] % 3 != w[2] % 3 && w[2] % 3 != w[0] % 3);
        }
    }
    wk_members_fini(&r.m);
}

/* One letter for each node; '-': no zone. */
static void run_set_zones(struct run *r, const char *zones)
{
    for (uint32_t i = 0; zones[i]; i++)
        r->m.nodes[i].zone[0] = zones[i] == '-' ? 0 : zones[i];
}

static void run_set_replicas(struct run *r, uint32_t count)
{
    const struct wk_members_command c = { .op = WK_MEMBERS_REPLICAS, .replicas = count };

    assert_int_equal(apply(&r->m, &c), WKIM_OK);
}

static struct wk_tolerance run_tolerance(const struct run *r)
{
    bool up[WK_NODE_ID_MAX + 1];

    for (uint32_t i = 0; i <= WK_NODE_ID_MAX; i++)
        up[i] = !r->lost[i];
    struct wk_tolerance t = wk_members_place_tolerance(&r->m, &r->m.control.place, up);
    for (uint32_t i = 0; i < r->m.n_slots; i++)
        t = wk_tolerance_min(t, wk_members_place_tolerance(&r->m, &r->m.slots[i].place, up));
    return t;
}

static void slots_and_controller_survive_what_replicas_and_zones_allow(void **state)
{
    static const struct {
        const char *zones;
        uint32_t replicas;
        struct wk_tolerance survives;
    } cases[] = {
        { "--", 3, { 0, 0 } },        { "----", 5, { 1, 0 } },    { "-----", 1, { 0, 0 } },
        { "-----", 5, { 2, 0 } },     { "-------", 7, { 3, 0 } }, { "---------", 9, { 4, 0 } },
        { "aaa", 3, { 1, 0 } },       { "ab-", 3, { 1, 0 } },     { "aaabbb", 5, { 2, 0 } },
        { "aabbc", 3, { 1, 1 } },     { "aabbcc", 3, { 1, 1 } },  { "aabbcc", 5, { 2, 1 } },
        { "aaabbbccc", 5, { 2, 1 } }, { "aaaaabc", 3, { 1, 1 } }, { "aaaaabc", 5, { 2, 0 } },
        { "aabbcde", 5, { 2, 2 } },   { "aaabbbccc", 7, { 3, 1 } },
    };
    static struct run r;
    struct wk_rng slow;
    (void)state;
    wk_rng_seed(&slow, seed());
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        for (uint32_t before = 1; before <= WK_MEMBERS_REPLICAS_MAX; before += 2) {
            printf("%s from %u to %u\n", cases[i].zones, before, cases[i].replicas);
            run_new(&r, (uint32_t)strlen(cases[i].zones), 32, before, &slow);
            run_set_zones(&r, cases[i].zones);
            run_set_replicas(&r, cases[i].replicas);
            run_settle(&r);
            assert_int_equal(wk_members_replication(&r.m).pending, 0);
            assert_int_equal(run_tolerance(&r).nodes, cases[i].survives.nodes);
            assert_int_equal(run_tolerance(&r).zones, cases[i].survives.zones);
            const struct loads l = loads_of(&r.m);
            for (uint32_t k = 1; k < r.m.n_nodes; k++)
                if (cases[i].zones[k - 1] == cases[i].zones[k])
                    assert_true(abs((int)l.copies[k] - (int)l.copies[k + 1]) <= 1);
            wk_members_fini(&r.m);
        }
    }
}

static void a_drain_never_puts_two_replicas_into_one_zone(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 6, 64, 3, NULL);
    run_set_zones(&r, "aabbcc");
    run_settle(&r);
    assert_int_equal(node_op(&r.m, WK_MEMBERS_LEAVE, 1), WKIM_OK);
    while (plan_once(&r.m, &view))
        assert_int_equal(run_tolerance(&r).zones, 1);
    assert_int_equal(loads_of(&r.m).copies[2], 64);
    wk_members_fini(&r.m);
}

static void a_lower_count_drops_the_replicas_of_silent_nodes(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 5, 64, 5, NULL);
    view.nodes[0].answers = false;
    view.nodes[3].unlinked = true;
    r.lost[1] = r.lost[4] = true;
    assert_int_equal(run_tolerance(&r).nodes, 0);
    run_set_replicas(&r, 3);
    assert_true(plan_once(&r.m, &view));
    assert_int_equal(run_tolerance(&r).nodes, 1);
    wk_members_fini(&r.m);
}

static void a_slot_that_shrinks_towards_a_lost_node_gets_another(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 3, 1, 3, NULL);
    run_set_replicas(&r, 1);
    assert_true(plan_once(&r.m, &view));
    const uint16_t chosen = r.m.slots[0].place.wanted[0];
    view.nodes[chosen - 1] = (struct wk_plan_node){ .lost = true };
    view.slots[0].busy = true;
    assert_true(plan_once(&r.m, &view));
    assert_int_not_equal(r.m.slots[0].place.wanted[0], chosen);
    wk_members_fini(&r.m);
}

static void nodes_hold_and_lead_by_their_weight(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 6, 600, 3, NULL);
    r.m.nodes[0].weight = 2;
    r.m.nodes[5].weight = 0;
    run_settle(&r);
    const struct loads l = loads_of(&r.m);
    assert_in_range(l.copies[1], 598, 600);
    assert_in_range(l.leads[1], 198, 202);
    assert_int_equal(l.copies[6], 0);
    for (int i = 2; i <= 5; i++) {
        assert_in_range(l.copies[i], 299, 301);
        assert_in_range(l.leads[i], 99, 101);
    }
    wk_members_fini(&r.m);
}

static size_t bytes_since(const struct wk_members *m, uint64_t version)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_members_encode(m, version, &b);
    const size_t n = b.n;
    wk_buf_fini(&b);
    return n;
}

/* The figures of docs/operations/performance.md. */
static void a_hundred_nodes_with_4096_slots_move_one_share(void **state)
{
    static struct run r;
    (void)state;
    run_new(&r, 99, 4096, 3, NULL);
    const uint64_t version = r.m.version;
    run_join(&r, 100);
    run_check(&r);
    printf("join: %u replicas, %u leaders, %u plans; %zu of %zu bytes changed\n", r.moved, r.led,
           r.rounds, bytes_since(&r.m, version), bytes_since(&r.m, 0));
    assert_in_range(r.moved, 122, 123);
    assert_true(bytes_since(&r.m, version) < bytes_since(&r.m, 0) / 10);
    assert_int_equal(node_op(&r.m, WK_MEMBERS_LEAVE, 50), WKIM_OK);
    run_settle(&r);
    run_check(&r);
    printf("leave: %u replicas, %u leaders, %u plans\n", r.moved, r.led, r.rounds);
    assert_in_range(r.moved, 122, 123 * 5 / 4);
    wk_members_fini(&r.m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plans_end_and_loads_are_even_after_every_change),
        cmocka_unit_test(clusters_of_every_size_are_even),
        cmocka_unit_test(a_node_more_or_less_moves_what_it_has_to_hold),
        cmocka_unit_test(who_is_lost_is_replaced_only_if_another_can_take_over),
        cmocka_unit_test(three_zones_share_every_slot),
        cmocka_unit_test(slots_and_controller_survive_what_replicas_and_zones_allow),
        cmocka_unit_test(a_drain_never_puts_two_replicas_into_one_zone),
        cmocka_unit_test(a_lower_count_drops_the_replicas_of_silent_nodes),
        cmocka_unit_test(a_slot_that_shrinks_towards_a_lost_node_gets_another),
        cmocka_unit_test(nodes_hold_and_lead_by_their_weight),
        cmocka_unit_test(a_hundred_nodes_with_4096_slots_move_one_share),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
