/* Whatever fails: a connected client gets every message that was stored after its login, in order,
 * or its connection is closed. */
#include "im/user/user.h"
#include "../im_nodes.h"
#include <stdlib.h>

#define CLIENTS 6
#define STEPS 60
#define BYSTANDERS 36 /* online members of a long list, who make its walks take several pieces */

struct client {
    struct cl_conn conn;
    char uid[16];
    unsigned node;
    bool in;
    uint64_t since; /* messages up to this one it found by syncing */
};

static struct client clients[CLIENTS];
static struct client bystanders[BYSTANDERS];
static uint64_t stored; /* newest number that was acknowledged */
static unsigned closed, checked;
static bool gentle; /* what fails does so for a short time: no connection has to be closed */

static bool pick(uint64_t one_of)
{
    return wk_rng_below(&n.rng, one_of) == 0;
}

static void show(const struct client *c)
{
    printf("%s on node %u, synced up to %llu, got", c->uid, c->node + 1,
           (unsigned long long)c->since);
    for (size_t i = 0; i < c->conn.n_pushes; i++)
        printf(" %llu", (unsigned long long)c->conn.pushes[i].seq);
    printf("\n");
    fflush(stdout);
}

/* Numbers behind those at the login, each once and without a gap; the newest. */
static uint64_t check(const struct client *c)
{
    uint64_t next = c->since + 1;

    for (size_t i = 0; i < c->conn.n_pushes; i++) {
        const uint64_t seq = c->conn.pushes[i].seq;
        if (i > 0 && seq < c->conn.pushes[i - 1].seq) {
            show(c);
            fail_msg("%s got %llu out of order", c->uid, (unsigned long long)seq);
        }
        if (seq <= c->since)
            continue; /* stored before the login: it is found by syncing, too */
        if (seq != next)
            show(c);
        if (seq < next)
            fail_msg("%s got %llu after %llu", c->uid, (unsigned long long)seq,
                     (unsigned long long)(next - 1));
        if (seq > next)
            fail_msg("%s missed %llu", c->uid, (unsigned long long)next);
        next++;
    }
    checked++;
    return next - 1;
}

static void leave(struct client *c)
{
    if (!c->in)
        return;
    if (c->conn.closed && gentle)
        fail_msg("%s was closed, though all nodes came back soon", c->uid);
    if (c->conn.closed)
        closed++;
    cl_logout(&c->conn);
    c->in = false;
}

/* Every other time the node that leads the slot of the name. */
static unsigned near(const char *name, unsigned node)
{
    const int leader = pick(2) ? nodes_leader(&n, slot_of(name)) : -1;

    return leader < 0 ? node : (unsigned)leader;
}

/* As a client does when it is logged in: it has everything up to there.  False: nobody can tell. */
static bool sync_client(struct client *c)
{
    struct cl_call call;
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, GROUP, wk_str("g"));
    wk_buf_u8(&b, 0);
    cl_begin(&n.node[near("g", c->node)], &call, IM_MESSAGE_LAST, slot_of("g"), &b);
    for (unsigned ms = 0; !call.done && ms < 15000; ms += 10)
        nodes_pass(&n, 10);
    assert_true(call.done);
    const bool fine = call.call.code == WKIM_OK;
    c->since = call.call.number[0];
    wk_call_fini(&call.call);
    return fine;
}

static void come(struct client *c)
{
    c->node = near(c->uid, (unsigned)wk_rng_below(&n.rng, n.n));
    if (!n.up[c->node])
        return;
    cl_login_begin(&n.node[c->node], &c->conn, c->uid, "d", 0, "");
    for (unsigned ms = 0; !c->conn.answered && ms < 3000; ms += 10)
        nodes_pass(&n, 10);
    c->in = true;
    if (!c->conn.answered || c->conn.login != OK || !sync_client(c))
        leave(c);
}

static void talk(void)
{
    struct cl_call call;
    const unsigned node = near("g", (unsigned)wk_rng_below(&n.rng, n.n));

    if (!n.up[node])
        return;
    cl_send_begin(&n.node[node], &call,
                  &(struct cl_send){ .from = "x", .type = GROUP, .to = "g", .payload = "m",
                                     .api = true });
    for (unsigned ms = 0; !call.done && ms < 15000; ms += 10)
        nodes_pass(&n, 10);
    assert_true(call.done);
    if (call.call.code == WKIM_OK && call.call.number[1] > stored)
        stored = call.call.number[1];
    wk_call_fini(&call.call);
}

static void dismiss_bystanders(unsigned node)
{
    for (unsigned i = node; i < BYSTANDERS; i += 3) {
        if (bystanders[i].in)
            cl_logout(&bystanders[i].conn);
        bystanders[i].in = false;
    }
}

static void admit_bystanders(void)
{
    for (unsigned i = 0; i < BYSTANDERS; i++) {
        struct client *c = &bystanders[i];
        snprintf(c->uid, sizeof(c->uid), "u%u-%u", i % CLIENTS, i);
        assert_int_equal(log_in(i % 3, &c->conn, c->uid), OK);
        c->in = true;
    }
}

static void end_node(unsigned node)
{
    dismiss_bystanders(node);
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (clients[i].in && clients[i].node == node)
            leave(&clients[i]);
    }
    nodes_kill(&n, node, pick(2));
}

/* Some clients come and some messages are sent while something is wrong. */
static void go_on(void)
{
    for (uint64_t k = wk_rng_below(&n.rng, 5); k; k--) {
        struct client *c = &clients[wk_rng_below(&n.rng, CLIENTS)];
        if (!c->in)
            come(c);
        else
            talk();
    }
}

static void hand_over(void)
{
    const uint32_t slot = (uint32_t)wk_rng_below(&n.rng, n.node[0].opt.slots);
    const int leader = nodes_leader(&n, slot);

    if (leader >= 0)
        nodes_hand_over(&n, leader, slot);
    go_on();
}

static void cut(unsigned a, unsigned ms_max)
{
    const unsigned b = (a + 1) % 3, c = (a + 2) % 3;

    nodes_cut(&n, a, b);
    if (pick(2))
        nodes_cut(&n, a, c);
    go_on();
    if (pick(2))
        hand_over();
    nodes_pass(&n, (unsigned)wk_rng_below(&n.rng, ms_max));
    nodes_join(&n, a, b);
    nodes_join(&n, a, c);
}

/* Others have a new leader, of whom they hear late.  The node still believes that it leads, and
 * answers. */
static void mute(unsigned node)
{
    const unsigned late = (node + 1 + (unsigned)wk_rng_below(&n.rng, 2)) % 3;

    n.mute[node] = true;
    n.slow[node] = (unsigned)wk_rng_below(&n.rng, 8);
    n.late_ms[late] = (unsigned)wk_rng_below(&n.rng, 1000);
    for (unsigned i = 0; i < 10; i++) {
        nodes_pass(&n, 50 + (unsigned)wk_rng_below(&n.rng, 300));
        go_on();
    }
    n.mute[node] = false;
    n.late_ms[late] = n.slow[node] = 0;
}

/* Nothing that a client has to feel.  No node dies: a leader that has just started does not know
 * what clients may lack, and closes them. */
static void harm_gently(void)
{
    const unsigned a = (unsigned)wk_rng_below(&n.rng, 3), b = (a + 1) % 3;

    if (pick(2)) {
        nodes_cut(&n, a, b);
        nodes_pass(&n, (unsigned)wk_rng_below(&n.rng, 3000));
        nodes_join(&n, a, b);
    } else {
        hand_over();
    }
    nodes_pass(&n, 4000);
}

static void harm(void)
{
    const unsigned a = (unsigned)wk_rng_below(&n.rng, 3);

    if (gentle) {
        harm_gently();
        return;
    }
    switch (wk_rng_below(&n.rng, 4)) {
    case 0:
        end_node(a);
        nodes_pass(&n, (unsigned)wk_rng_below(&n.rng, 4000));
        nodes_start(&n, a);
        break;
    case 1:
        mute(a);
        break;
    case 2:
        hand_over();
        break;
    default:
        cut(a, pick(4) ? 20000 : 2000);
    }
}

static void slow_walks(struct cl *cl, struct im_options *o)
{
    (void)cl;
    o->piece_pause_ms = 40;
}

static void run(uint64_t number)
{
    const bool is_long = number % 3 == 0;
    char uids[CLIENTS * 8] = "x";

    memset(clients, 0, sizeof(clients));
    stored = 0;
    nodes_new(&n, 3,
              &(struct cl_options){ .shards = 2, .slots = 8, .tune = is_long ? slow_walks : NULL },
              number);
    if (is_long)
        admit_bystanders();
    n.delay_ms = pick(2) ? 20 : 300;
    for (unsigned i = 0; i < CLIENTS; i++) {
        snprintf(clients[i].uid, sizeof(clients[i].uid), "u%u", i);
        strcat(strcat(uids, " "), clients[i].uid);
    }
    struct wk_buf b = WK_BUF_INIT;
    im_channel_key_encode(&b, GROUP, wk_str("g"));
    wk_buf_u8(&b, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&b, WKIM_LIST_OP_ADD);
    wk_buf_u64(&b, 1);
    for (char *at = strtok(uids, " "); at; at = strtok(NULL, " "))
        wk_buf_str(&b, wk_str(at));
    for (unsigned i = 0; is_long && i < 1000; i++) { /* also a part of the slots has many */
        snprintf(uids, sizeof(uids), "u%u-%u", i % CLIENTS, i);
        wk_buf_str(&b, wk_str(uids));
    }
    struct cl_answer a = nodes_do(&n, 0, IM_LIST_CHANGE, slot_of("g"), &b);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    for (unsigned i = 0; i < STEPS; i++) {
        struct client *c = &clients[wk_rng_below(&n.rng, CLIENTS)];
        if (!c->in || c->conn.closed || pick(12)) {
            if (c->in)
                (void)check(c);
            leave(c);
            come(c);
        } else if (pick(8)) {
            harm();
        } else {
            talk();
        }
    }
    nodes_pass(&n, 20000); /* whoever is behind gets it, or is closed */
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct client *c = &clients[i];
        if (!c->in)
            continue;
        const uint64_t newest = check(c);
        if (!c->conn.closed && newest < stored)
            fail_msg("%s has messages up to %llu, stored are %llu", c->uid,
                     (unsigned long long)newest, (unsigned long long)stored);
        leave(c);
    }
    for (unsigned node = 0; node < 3; node++)
        dismiss_bystanders(node);
    nodes_free(&n);
}

/* Another leader may have let clients in meanwhile.  Hardly one seed in thousands meets this. */
static void a_leader_that_no_majority_confirms_settles_nothing(void **state)
{
    char from[2];
    const uint32_t slot = chat_elsewhere(from);
    const unsigned leader = (unsigned)nodes_leader(&n, slot);
    const unsigned unsure = (unsigned)nodes_leader(&n, slot_of("u"));
    const struct im_slot *is = im_slot_of(wk_cluster_slot(n.node[leader].cluster, slot));

    (void)state;
    n.mute[unsure] = true;
    assert_true(say(leader, from, PERSON, "u", "one"));
    nodes_pass(&n, 500);
    assert_false(wk_list_empty(&is->window));
    n.mute[unsure] = false;
    nodes_pass(&n, 5000);
    assert_true(wk_list_empty(&is->window));
}

/* Otherwise they pile up until some are dropped, and the next leader then closes clients. */
static void replicas_forget_messages_without_recipients(void **state)
{
    (void)state;
    nodes_pass(&n, 5000); /* a new leader settles everything anyway */
    assert_true(say(0, "a", GROUP, "empty", "one"));
    nodes_pass(&n, 5000);
    for (unsigned i = 0; i < n.n; i++) {
        struct wk_slot *slot = wk_cluster_slot(n.node[i].cluster, slot_of("empty"));
        assert_true(wk_list_empty(&im_slot_of(slot)->kept));
        assert_int_equal(im_slot_of(slot)->delivered, wk_slot_mark(slot));
    }
}

/* The new leader has listed the node's clients before the former leader's answer arrives.  Random
 * seeds rarely reach this order. */
static void a_login_that_a_former_leader_answers_late_reaches_the_new_one(void **state)
{
    const uint32_t slot = slot_of("u");
    const unsigned former = (unsigned)nodes_leader(&n, slot);
    const unsigned gateway = (former + 1) % 3, next = (former + 2) % 3;
    struct wk_slot *s = wk_cluster_slot(n.node[former].cluster, slot);
    static struct cl_conn first, late;

    (void)state;
    assert_int_equal(log_in(gateway, &first, "u"), OK);
    n.late_ms[former] = 200; /* any later, and the gateway would repeat the login */
    cl_login_begin(&n.node[gateway], &late, "u", "another", 1, "");
    nodes_pass(&n, 50);
    n.late_ms[former] = 0;
    (void)cl_poll(&n.node[former], wk_slot_shard(s)->index); /* its shard is this thread */
    assert_int_equal(wk_slot_hand_over(s, (uint16_t)(next + 1)), WKIM_OK);
    nodes_until(&n, is_answered, &late);
    assert_int_equal(late.login, OK);
    const struct im_user *u =
        im_user_find(im_slot_of(wk_cluster_slot(n.node[next].cluster, slot)), wk_str("u"));
    assert_non_null(u);
    assert_int_equal(u->n_logins, 2);
    cl_logout(&first);
    cl_logout(&late);
}

#define FLOOD 200

/* Messages that are not stored: channel, receiver's slot and receiver are on three nodes, and that
 * of the receiver takes nothing. */
static struct flood {
    struct cl_call calls[FLOOD];
    struct cl_conn u;
    char from[2];
    unsigned count, sender, leader, holder;
} flood;

static void flood_begin(unsigned count)
{
    static char text[250000];

    flood = (struct flood){ .count = count };
    flood.sender = (unsigned)nodes_leader(&n, chat_elsewhere(flood.from));
    flood.leader = (unsigned)nodes_leader(&n, slot_of("u"));
    flood.holder = 3 - flood.sender - flood.leader;
    assert_int_equal(log_in(flood.holder, &flood.u, "u"), OK);
    nodes_pass(&n, 1000);
    nodes_hold(&n, flood.holder, true);
    memset(text, 'x', sizeof(text) - 1);
    for (unsigned i = 0; i < count; i++) {
        cl_send_begin(&n.node[flood.sender], &flood.calls[i],
                      &(struct cl_send){ .from = flood.from, .type = PERSON, .to = "u", .api = true,
                                         .flags = WKIM_FLAG_NO_PERSIST, .payload = text });
        nodes_pass(&n, 1);
    }
}

static void flood_end(void)
{
    nodes_hold(&n, flood.holder, false);
    nodes_pass(&n, 1000);
    for (unsigned i = 0; i < flood.count; i++) {
        assert_true(flood.calls[i].done);
        assert_int_equal(flood.calls[i].call.code, WKIM_OK);
        wk_call_fini(&flood.calls[i].call);
    }
    assert_false(flood.u.closed);
}

static void a_sender_of_what_is_not_stored_waits_when_deliveries_are_behind(void **state)
{
    (void)state;
    flood_begin(10);
    assert_true(flood.calls[0].done);
    assert_false(flood.calls[9].done);
    flood_end();
    assert_int_equal(flood.u.n_pushes, 10);
    cl_logout(&flood.u);
}

static void what_is_not_stored_leaves_room_for_what_is(void **state)
{
    (void)state;
    flood_begin(FLOOD);
    struct wk_slot *slot = wk_cluster_slot(n.node[flood.leader].cluster, slot_of("u"));
    assert_true(say(flood.sender, flood.from, PERSON, "u", "stored"));
    nodes_pass(&n, 10);
    assert_true(im_holder_find(im_slot_of(slot), (uint16_t)(flood.holder + 1))->whole);
    flood_end();
    assert_string_equal(flood.u.pushes[flood.u.n_pushes - 1].payload, "stored");
    cl_logout(&flood.u);
}

static void senders_that_wait_are_answered_when_a_node_stays_silent(void **state)
{
    (void)state;
    flood_begin(10);
    nodes_hold(&n, flood.leader, true);
    nodes_pass(&n, 8000);
    assert_true(flood.calls[9].done);
    nodes_hold(&n, flood.leader, false);
    flood_end();
    cl_logout(&flood.u);
}

static uint64_t seed = 1, seeds = 8;

static void no_fault_makes_a_client_miss_a_message(void **state)
{
    const uint64_t end = seed + seeds;
    (void)state;

    for (; seed < end; seed++) {
        gentle = seed % 4 == 0;
        run(seed);
    }
    printf("%u checks, %u connections closed\n", checked, closed);
}

/* --seed N --seeds N: others than 1 to 5, as for the simulators. */
int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_fault_makes_a_client_miss_a_message),
    };
    const struct CMUnitTest scenarios[] = {
        THREE(a_leader_that_no_majority_confirms_settles_nothing),
        THREE(replicas_forget_messages_without_recipients),
        THREE(a_login_that_a_former_leader_answers_late_reaches_the_new_one),
        THREE(a_sender_of_what_is_not_stored_waits_when_deliveries_are_behind),
        THREE(what_is_not_stored_leaves_room_for_what_is),
        THREE(senders_that_wait_are_answered_when_a_node_stays_silent),
    };
    if (cmocka_run_group_tests(scenarios, NULL, NULL)) {
        printf("FAILED scenario before the seeds\n");
        return 1;
    }
    for (int i = 1; i + 1 < argc; i++) {
        if (strcmp(argv[i], "--seed") == 0)
            seed = strtoull(argv[i + 1], NULL, 10);
        else if (strcmp(argv[i], "--seeds") == 0)
            seeds = strtoull(argv[i + 1], NULL, 10);
    }
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    if (failed)
        printf("FAILED seed %llu\n", (unsigned long long)seed);
    return failed;
}
