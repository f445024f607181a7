/* Nodes that found and join clusters by themselves; the slots count (counter.h). */
#ifndef TEST_WORLD_H
#define TEST_WORLD_H
#include "base/level.h"
#include "cluster/internal.h"
#include "control/internal.h"
#include "../cluster/counter.h"
#include "nodes.h"

static struct nodes n;
static uint16_t list[NODES_MAX]; /* cluster.initNodes of the nodes that start next */
static uint16_t remembered[2];   /* the members of the last cluster that they remember */
static uint32_t n_list, n_remembered, world_replicas;

/* As the hellos of two nodes are taken. */
static bool world_meet(unsigned a, unsigned b)
{
    struct wk_members_claim claim;

    wk_control_self(n.node[b].beside, &claim);
    return wk_control_meet(n.node[a].beside, &claim, true, NULL) <= WK_MEMBERS_REPLACES;
}

static void world_control(struct cl *cl, struct wk_cluster_options *o)
{
    const struct wk_control_options co = {
        .self = { .id = cl->opt.node_id, .weight = 1, .level = WK_LEVEL_NEWEST },
        .list = list,
        .n_list = n_list,
        .last = remembered,
        .n_last = n_remembered,
        .replicas = world_replicas,
        .shards = cl->shards,
        .n_shards = cl->opt.shards,
        .store = cl->store,
        .log = &cl->log,
    };
    struct wk_control *k = NULL;

    assert_int_equal(wk_control_new(&k, &co, NULL), WKIM_OK);
    cl->beside = k;
    o->control = wk_control_machine(k);
}

static void world_up(struct cl *cl)
{
    assert_int_equal(wk_control_start(cl->beside, cl->cluster, NULL), WKIM_OK);
}

static void world_gone(struct cl *cl)
{
    wk_control_free(cl->beside);
    cl->beside = NULL;
}

static inline void world_new(unsigned nodes, uint32_t slots)
{
    leads = unleads = closes = undos = apply_fails = 0;
    world_replicas = 3;
    n_remembered = 0;
    nodes_prepare(&n, nodes,
                  &(struct cl_options){ .shards = 2,
                                        .slots = slots,
                                        .machine = &machine,
                                        .keeps_flushes = true,
                                        .prepare = world_control,
                                        .up = world_up,
                                        .gone = world_gone },
                  1);
    n.meet = world_meet;
}

static inline void world_list(uint32_t count)
{
    n_list = count;
    for (uint32_t i = 0; i < count; i++)
        list[i] = (uint16_t)(i + 1);
}

/* The nodes that start next remember a cluster of these two.  Once both answer and are empty, they
 * do not wait for the rest of their list. */
static inline void world_remember(unsigned a, unsigned b)
{
    remembered[0] = (uint16_t)(a + 1);
    remembered[1] = (uint16_t)(b + 1);
    n_remembered = 2;
}

static inline const struct wk_members *world_document(unsigned node)
{
    return wk_control_m(n.node[node].beside);
}

/* Every node that is up is a member, has the same document, and every slot has the voters and
 * learners that it wants. */
static inline bool world_settled(struct nodes *all, void *arg)
{
    const struct wk_members *first = NULL;
    (void)arg;

    for (unsigned i = 0; i < all->n; i++) {
        const struct wk_control *k = all->node[i].beside;
        if (!all->up[i])
            continue;
        if (!k->belongs || (first && wk_control_m(k)->version != first->version))
            return false;
        first = wk_control_m(k);
    }
    for (uint32_t i = 0; first && i <= first->n_slots; i++) {
        const uint32_t slot = i < first->n_slots ? i : WK_SLOT_CONTROL;
        const int leader = nodes_leader(all, slot);
        struct wk_raft_conf want;
        struct wk_raft_status st;
        if (leader < 0)
            return false;
        wk_members_conf(first, &wk_members_slot(first, slot)->place, &want);
        wk_raft_status(wk_cluster_slot(all->node[leader].cluster, slot)->raft, &st);
        if (st.conf.n_voters != want.n_voters || st.conf.n_learners != want.n_learners)
            return false;
    }
    return first != NULL;
}

static inline uint64_t world_version(void)
{
    uint64_t version = 0;

    for (unsigned i = 0; i < n.n; i++)
        if (n.up[i] && world_document(i) && world_document(i)->version > version)
            version = world_document(i)->version;
    return version;
}

/* Until nobody wants anything else. */
static inline void world_settle(void)
{
    uint64_t before;

    do {
        nodes_until(&n, world_settled, NULL);
        before = world_version();
        nodes_pass(&n, 3000);
    } while (world_version() != before || !world_settled(&n, NULL));
}

/* The first `there` nodes of a list of `listed` found a cluster. */
static inline void world_found(uint32_t listed, unsigned there)
{
    world_list(listed);
    for (unsigned i = 0; i < there; i++)
        nodes_start(&n, i);
    world_settle();
}

static inline int world_try_command(const struct wk_members_command *what)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_members_command(&b, what);
    struct cl_answer a = nodes_do(&n, (unsigned)nodes_wait_leader(&n, WK_SLOT_CONTROL),
                                  WK_CONTROL_CHANGE, WK_SLOT_CONTROL, &b);
    cl_answer_fini(&a);
    return a.code;
}

static inline void world_command(const struct wk_members_command *what)
{
    assert_int_equal(world_try_command(what), WKIM_OK);
}

static inline uint64_t world_add(uint32_t slot, uint64_t v)
{
    struct wk_buf b = number(v);
    struct cl_answer a = nodes_do(&n, (unsigned)nodes_wait_leader(&n, slot), OP_ADD, slot, &b);

    cl_answer_fini(&a);
    assert_int_equal(a.code, WKIM_OK);
    return a.number[0];
}
#endif
