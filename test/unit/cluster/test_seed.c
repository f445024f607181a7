/* A replica that needs more than the log has gets the state of another one. */
#include "cluster/seed.h"
#include "store/backend.h"
#include "three.h"

/* Every command leaves a row of its own, so that a slot has several parts. */
static int apply_and_keep(void *user, struct wk_slot *slot, struct wk_txn *txn, uint64_t id,
                          uint16_t op, wkim_slice bytes, struct wk_call *call)
{
    static const uint8_t body[20000];
    const uint64_t index = id >> 16;

    wk_row_put(txn, wk_slot_id(slot), 70, wk_slice(&index, sizeof(index)),
               wk_slice(body, index % 7 * 3000));
    return m_apply(user, slot, txn, id, op, bytes, call);
}

static int three_with_rows(void **state)
{
    static struct wk_slot_machine keeps;

    (void)state;
    keeps = machine;
    keeps.apply = apply_and_keep;
    leads = unleads = closes = undos = apply_fails = 0;
    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 4, .machine = &keeps,
                                           .log_segment_bytes = 65536 }, 1);
    return 0;
}

/* The stores of all nodes are flushed, and that much later the logs forget what they can. */
static void forget_log(uint64_t after_ms)
{
    for (unsigned i = 0; i < 3; i++) {
        struct wk_cluster *cl = n.node[i].cluster;
        if (!n.up[i])
            continue;
        wk_maintain_stop(cl);
        cl->opt.log_bytes_max = 0;
        wk_maintain_run(cl, 1000);
        cl->opt.log_bytes_max = UINT64_MAX;
        wk_maintain_run(cl, 1000 + after_ms);
    }
    nodes_rest(&n);
}

static void write_some(uint64_t count)
{
    for (uint64_t i = 0; i < count; i++)
        assert_true(add(0, 1) > 0);
}

/* The node is killed and misses so many commands, which the logs of the others then forget. */
static void outrun(unsigned away, uint64_t count)
{
    nodes_kill(&n, away, false);
    write_some(count);
    nodes_even(&n);
    forget_log(3600000);
}

static bool pulls(struct nodes *all, void *arg)
{
    const struct wk_slot *s = wk_cluster_slot(all->node[*(unsigned *)arg].cluster, 0);

    return s->seed != NULL;
}

static unsigned follower(void)
{
    return ((unsigned)nodes_leader(&n, 0) + 1) % 3;
}

static void who_was_away_too_long_gets_the_state(void **state)
{
    uint64_t sent[3];

    (void)state;
    for (unsigned round = 0; round < 3; round++) {
        unsigned away = follower();
        n.sent[WK_LINK_SEED] = 0;
        outrun(away, round ? 10 : 500);
        write_some(10);
        nodes_start(&n, away);
        nodes_until(&n, pulls, &away);
        assert_equal_rows();
        sent[round] = n.sent[WK_LINK_SEED];
        nodes_kill(&n, (away + 1) % 3, false); /* it is as good as the others */
        write_some(5);
        nodes_start(&n, (away + 1) % 3);
        assert_equal_rows();
    }
    assert_true(sent[1] < sent[0] / 2 && sent[2] < sent[0] / 2); /* what it had did not travel */
}

static void who_was_away_a_little_goes_on_from_the_log(void **state)
{
    (void)state;
    const unsigned away = follower();

    nodes_kill(&n, away, false);
    write_some(20);
    nodes_even(&n);
    forget_log(60000);
    forget_log(60000);
    nodes_start(&n, away);
    assert_equal_rows();
    assert_int_equal(n.sent[WK_LINK_SEED], 0);
}

/* Whenever it dies in between. */
static void a_copy_that_is_cut_off_is_no_state(void **state)
{
    (void)state;
    unsigned cut = 0;

    for (unsigned steps = 1; steps < 4000; steps = steps * 3 / 2 + 1) {
        unsigned away = follower();
        outrun(away, 150);
        nodes_start(&n, away);
        nodes_until(&n, pulls, &away);
        for (unsigned i = 0; i < steps; i++)
            nodes_step(&n);
        cut += pulls(&n, &away);
        nodes_kill(&n, away, false);
        write_some(3);
        if (steps % 3 == 0) { /* another node leads by then */
            const unsigned leader = (unsigned)nodes_leader(&n, 0);
            nodes_start(&n, away);
            nodes_hold(&n, leader, true);
            nodes_pass(&n, 3000);
            nodes_hold(&n, leader, false);
        } else {
            nodes_start(&n, away);
        }
        assert_equal_rows();
    }
    assert_true(cut > 5);
}

/* Who leads meanwhile has the same rows to give. */
static void the_source_may_go_while_it_is_read(void **state)
{
    (void)state;
    for (unsigned steps = 10; steps < 3000; steps *= 4) {
        unsigned away = follower();
        outrun(away, 150);
        nodes_start(&n, away);
        nodes_until(&n, pulls, &away);
        const unsigned source = (unsigned)nodes_leader(&n, 0);
        for (unsigned i = 0; i < steps; i++)
            nodes_step(&n);
        nodes_kill(&n, source, false);
        assert_true(add(0, 1) > 0);
        nodes_start(&n, source);
        assert_equal_rows();
    }
}

static bool has_parts(struct nodes *all, void *arg)
{
    const struct wk_slot *s = wk_cluster_slot(all->node[*(unsigned *)arg].cluster, 0);

    return s->seed && s->seed->parts > 0;
}

/* The source has few cuts: one that nobody reads would keep the next try waiting. */
static void a_copy_that_fails_gives_its_cut_back(void **state)
{
    unsigned away = follower();

    (void)state;
    outrun(away, 500);
    nodes_start(&n, away);
    nodes_until(&n, has_parts, &away);
    struct wk_cluster *source = n.node[nodes_leader(&n, 0)].cluster;
    assert_int_equal(atomic_load(&source->cuts), 1);
    cl_store_fails(&n.node[away], WKIM_EIO);
    nodes_pass(&n, 2500);
    assert_int_equal(atomic_load(&source->cuts), 0);
    cl_store_fails(&n.node[away], WKIM_OK);
    assert_equal_rows();
}

static unsigned copies, failures;

static void count_copies(void *user, int level, const char *room, const char *event,
                         const char *fields)
{
    (void)user, (void)level, (void)room;
    copies += strcmp(event, "slot_seeded") == 0 && strncmp(fields, "slot=0 ", 7) == 0;
    failures += strcmp(event, "seed_failed") == 0;
}

static int cut_fails(void *self, wkim_slice lo, wkim_slice hi, struct wk_store *out)
{
    (void)self, (void)lo, (void)hi, (void)out;
    return WKIM_EIO;
}

static bool rests(struct nodes *all, void *arg)
{
    return failures > 0 && atomic_load(&all->node[*(unsigned *)arg].cluster->seeds) == 0;
}

/* A node copies few slots at once: others would wait for this one. */
static void a_source_that_cannot_read_is_told_and_holds_no_place(void **state)
{
    unsigned away = follower();
    const int source = nodes_leader(&n, 0);
    const struct wk_backend_ops healthy = n.node[source].own_ops;

    (void)state;
    failures = 0;
    outrun(away, 50);
    n.node[source].own_ops.cut = cut_fails;
    n.node[away].log = (struct wk_log){ WK_LOG_INFO, count_copies, NULL };
    nodes_start(&n, away);
    nodes_until(&n, rests, &away);
    n.node[source].own_ops = healthy;
    assert_equal_rows();
}

static int cut_is_damaged(void *self, wkim_slice lo, wkim_slice hi, struct wk_store *out)
{
    (void)self, (void)lo, (void)hi, (void)out;
    return WKIM_ECORRUPT;
}

static bool has_pulled(struct nodes *all, void *arg)
{
    return copies > 0 && !pulls(all, arg);
}

/* Else neither takes the lead from the other, and the only whole copy is never read. */
static void a_slot_is_copied_from_a_node_whose_damage_is_elsewhere(void **state)
{
    unsigned away = follower();
    const int source = nodes_leader(&n, 0);

    (void)state;
    copies = 0;
    outrun(away, 50);
    n.node[source].own_ops.cut = cut_is_damaged;
    atomic_store(&n.node[3 - away - (unsigned)source].store->damaged, true);
    nodes_pass(&n, 2000); /* until the source knows */
    atomic_store(&n.node[source].store->damaged, true);
    n.node[away].log = (struct wk_log){ WK_LOG_INFO, count_copies, NULL };
    nodes_start(&n, away);
    nodes_until(&n, has_pulled, &away);
    assert_int_not_equal(nodes_leader(&n, 0), source);
}

/* All but what the last flush does not cover, and what is pinned. */
static void forget_all_log(struct wk_cluster *cl)
{
    wk_maintain_stop(cl);
    cl->opt.log_keep_ms = 60000;
    cl->opt.log_bytes_max = 0;
    wk_maintain_run(cl, n.now_ms - 60000);
    cl->opt.log_bytes_max = UINT64_MAX;
    wk_maintain_run(cl, n.now_ms);
}

/* What is written meanwhile stays in the log until who copies has it. */
static void a_slot_that_is_copied_needs_no_second_copy(void **state)
{
    unsigned away = follower();

    (void)state;
    copies = 0;
    outrun(away, 500);
    n.node[away].log = (struct wk_log){ WK_LOG_INFO, count_copies, NULL };
    nodes_start(&n, away);
    nodes_until(&n, pulls, &away);
    while (pulls(&n, &away)) {
        write_some(3);
        for (unsigned i = 0; i < 3; i++)
            if (i != away)
                forget_all_log(n.node[i].cluster);
        nodes_pass(&n, 100);
    }
    assert_equal_rows();
    assert_int_equal(copies, 1);
}

static void write_long(void)
{
    static const uint8_t body[4000];
    struct wk_buf b = number(1);

    wk_buf_bytes(&b, body, sizeof(body));
    struct cl_answer a = nodes_do(&n, (unsigned)nodes_wait_leader(&n, 0), OP_ADD, 0, &b);
    cl_answer_fini(&a);
    assert_int_equal(a.code, WKIM_OK);
}

/* However soon it may be back. */
static void the_log_does_not_grow_for_who_is_away(void **state)
{
    const uint64_t most = 524288;
    const unsigned away = follower();
    uint64_t longest = 0;
    struct wk_wal_stats st;

    (void)state;
    nodes_kill(&n, away, false);
    struct wk_cluster *cl = n.node[nodes_wait_leader(&n, 0)].cluster;
    wk_maintain_stop(cl);
    cl->opt.log_bytes_max = most / 2;
    cl->opt.log_keep_bytes = most;
    for (uint64_t i = 0; i < 8 * most / 4000; i++) {
        write_long();
        if (i % 8 == 0)
            wk_maintain_run(cl, 1000 + i);
        wk_cluster_log_stats(cl, &st);
        longest = st.live_bytes > longest ? st.live_bytes : longest;
    }
    assert_true(longest > most / 2 && longest < most + most / 2);
    nodes_start(&n, away);
    assert_equal_rows();
}

static bool is_closed(struct nodes *all, void *arg)
{
    struct wk_slot *s = wk_cluster_slot(all->node[*(unsigned *)arg].cluster, 0);

    wk_shard_own(s->shard);
    return !wk_slot_is_open(s);
}

static int count_row(void *arg, wkim_slice key, wkim_slice value)
{
    (void)key, (void)value;
    ++*(unsigned *)arg;
    return 0;
}

static struct wk_slot *slot_of(unsigned node)
{
    struct wk_slot *s = wk_cluster_slot(n.node[node].cluster, 0);

    (void)cl_poll(&n.node[node], s->shard->index);
    return s;
}

/* The other two nodes have votes; this one learns, or is no member. */
static void become(unsigned node, bool learns)
{
    struct wk_raft_conf to = { .learners = { node + 1 }, .n_learners = learns };
    struct wk_raft_status st;

    for (unsigned i = 0; i < 3; i++) {
        if (i != node)
            to.voters[to.n_voters++] = i + 1;
    }
    do {
        (void)wk_slot_change(slot_of((unsigned)nodes_wait_leader(&n, 0)), &to);
        nodes_pass(&n, 10);
        assert_true(wk_slot_status(slot_of((unsigned)nodes_wait_leader(&n, 0)), &st));
    } while (st.conf.n_voters != 2 || st.conf.n_learners != learns);
}

static void a_slot_that_leaves_a_node_leaves_nothing(void **state)
{
    const struct wk_range all = { wk_slice("\0\0", 2), wk_slice("\0\1", 2), false, false };
    const struct wk_raft_conf none = { 0 };
    unsigned away = follower(), rows = 0;
    struct wk_store *store = n.node[away].store;

    (void)state;
    write_some(300);
    wk_slot_retire(slot_of(away));
    nodes_pass(&n, 1000);
    assert_false(wk_slot_forgets(slot_of(away))); /* others count on it */
    become(away, false);
    while (!wk_slot_forgets(slot_of(away))) {
        wk_slot_retire(slot_of(away));
        for (int i = 0; i < 100 && !wk_slot_forgets(slot_of(away)); i++)
            nodes_step(&n);
    }
    for (int i = 0; i < 20; i++)
        nodes_step(&n);
    nodes_kill(&n, away, false); /* it goes on when the node is back */
    nodes_start(&n, away);
    nodes_until(&n, is_closed, &away);
    for (int col = 0; col < WK_COLUMN_COUNT; col++)
        assert_int_equal(store->ops->scan(store->self, (enum wk_column)col, &all, count_row, &rows),
                         0);
    assert_int_equal(rows, 0);
    assert_int_equal(wk_cluster_leader(n.node[away].cluster, 0), nodes_leader(&n, 0) + 1);
    wk_slot_open(slot_of(away), away + 1, &none, 0); /* and may come again */
    become(away, true);
    assert_equal_rows();
}

static uint64_t log_begins(unsigned node)
{
    struct wk_wal_group_state g;

    assert_int_equal(wk_wal_writer_group_find(n.node[node].cluster->writer, 0, &g), WKIM_OK);
    return g.first_index;
}

static bool logs_begin_behind(struct nodes *all, void *arg)
{
    (void)all;
    return log_begins(0) > *(uint64_t *)arg && log_begins(1) > *(uint64_t *)arg &&
           log_begins(2) > *(uint64_t *)arg;
}

static void what_all_members_have_is_not_kept(void **state)
{
    uint64_t written = 20;

    (void)state;
    write_some(written);
    nodes_even(&n);
    nodes_pass(&n, 2000);
    forget_log(0);
    nodes_until(&n, logs_begin_behind, &written);
}

/* It gets the log from its beginning again, of which no flush covers anything yet. */
static void flushes_of_an_earlier_replica_do_not_count(void **state)
{
    const struct wk_raft_conf none = { 0 };
    unsigned away = follower();
    struct wk_cluster *cl = n.node[away].cluster;

    (void)state;
    write_some(20);
    nodes_even(&n);
    wk_maintain_stop(cl);
    cl->opt.log_bytes_max = 0;
    wk_maintain_run(cl, 1000);
    cl->opt.log_bytes_max = UINT64_MAX;
    become(away, false);
    assert_int_equal(wk_slot_forget(slot_of(away), 0), WKIM_OK);
    nodes_until(&n, is_closed, &away);
    wk_slot_open(slot_of(away), away + 1, &none, 0);
    become(away, true);
    assert_equal_rows();
    wk_maintain_run(cl, 3600000);
    write_some(3);
    nodes_even(&n);
    assert_int_equal(log_begins(away), 1);
}

static int flush_fails(void *self, struct wkim_error *err)
{
    (void)self;
    return wk_fail(err, WKIM_ENOSPC, "the disk is full");
}

/* A slot of one member on a node that others may join. */
static void a_flush_that_failed_frees_no_log(void **state)
{
    (void)state;
    nodes_new(&n, 1, &(struct cl_options){ .shards = 2, .slots = 4, .machine = &machine }, 1);
    struct wk_cluster *cl = n.node[0].cluster;
    write_some(5);
    wk_maintain_stop(cl);
    cl->opt.log_bytes_max = 0;
    wk_maintain_run(cl, 1000);
    const uint64_t flushed = atomic_load(&wk_cluster_slot(cl, 0)->applied);
    write_some(5);
    n.node[0].own_ops.flush = flush_fails;
    wk_maintain_run(cl, 3600000);
    write_some(2);
    assert_int_equal(log_begins(0), flushed + 1);
}

#define ROWS(f) cmocka_unit_test_setup_teardown(f, three_with_rows, gone)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROWS(who_was_away_too_long_gets_the_state),
        ROWS(who_was_away_a_little_goes_on_from_the_log),
        ROWS(a_copy_that_is_cut_off_is_no_state),
        ROWS(the_source_may_go_while_it_is_read),
        ROWS(a_copy_that_fails_gives_its_cut_back),
        ROWS(a_source_that_cannot_read_is_told_and_holds_no_place),
        ROWS(a_slot_is_copied_from_a_node_whose_damage_is_elsewhere),
        ROWS(a_slot_that_is_copied_needs_no_second_copy),
        ROWS(the_log_does_not_grow_for_who_is_away),
        ROWS(a_slot_that_leaves_a_node_leaves_nothing),
        ROWS(what_all_members_have_is_not_kept),
        ROWS(flushes_of_an_earlier_replica_do_not_count),
        cmocka_unit_test_teardown(a_flush_that_failed_frees_no_log, gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
