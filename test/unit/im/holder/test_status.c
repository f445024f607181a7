/* user.onlinestatus while leaders and nodes come and go: every -1- has its -0-, and nobody who is
 * connected stays told of as offline.  A login that was asked again may have two pairs. */
#include "cluster/internal.h"
#include "im/holder/holder.h"
#include "im/user/user.h"
#include "../im_nodes.h"
#include <stdlib.h>

#define CLIENTS 8
#define STEPS 60

static struct cl_conn clients[CLIENTS];
static unsigned at[CLIENTS]; /* node + 1; 0: not logged in */

static void tune(struct cl *cl, struct im_options *o)
{
    (void)cl;
    o->pending = 1u << IM_PENDING_ONLINESTATUS;
}

static const char *uid_of(unsigned client)
{
    static const char *const uids[] = { "a", "b", "c" };

    return uids[client % 3];
}

static void enter(unsigned i)
{
    const unsigned node = (unsigned)wk_rng_below(&n.rng, n.n);

    if (!n.up[node])
        return;
    cl_login_begin(&n.node[node], &clients[i], uid_of(i), uid_of(i / 3), (uint8_t)(i % 2), "");
    const unsigned patience_ms = wk_rng_below(&n.rng, 2) ? 5000 : 10;
    for (unsigned ms = 0; !clients[i].answered && ms < patience_ms; ms += 10)
        nodes_pass(&n, 10);
    at[i] = node + 1;
}

static void leave(unsigned i)
{
    if (at[i])
        cl_logout(&clients[i]);
    at[i] = 0;
}

static void harm(void)
{
    const unsigned a = (unsigned)wk_rng_below(&n.rng, 3), b = (a + 1) % 3;

    if (wk_rng_below(&n.rng, 2)) {
        for (unsigned i = 0; i < CLIENTS; i++) {
            if (at[i] == a + 1)
                leave(i);
        }
        nodes_kill(&n, a, wk_rng_below(&n.rng, 2));
        nodes_pass(&n, (unsigned)wk_rng_below(&n.rng, 4000));
        nodes_start(&n, a);
    } else {
        nodes_cut(&n, a, b);
        nodes_pass(&n, (unsigned)wk_rng_below(&n.rng, 20000));
        nodes_join(&n, a, b);
    }
}

static char newest[128]; /* the last string of the uid that strings_of has read */

/* Strings of the connection, in order: "10" when it came and went. */
static void strings_of(const char *uid, uint64_t conn, char *out, size_t room)
{
    struct wk_buf rows = WK_BUF_INIT;
    bool more;
    size_t at_end = 0;

    newest[0] = 0;
    assert_int_equal(im_pending_read(n.node[0].im, IM_PENDING_ONLINESTATUS, WK_CLASS_USER,
                                     slot_of(uid), 0, 1000, 1 << 20, &rows, &more),
                     WKIM_OK);
    assert_false(more);
    struct wk_cursor cur = wk_cursor(wk_buf_slice(&rows));
    while (wk_cursor_left(&cur)) {
        char text[128], name[64];
        unsigned flag, on;
        unsigned long long id;
        (void)wk_cursor_u64(&cur);
        struct wk_cursor value = wk_cursor(wk_cursor_str(&cur));
        (void)wk_cursor_u64(&value);
        const wkim_slice s = wk_cursor_rest(&value);
        snprintf(text, sizeof(text), "%.*s", (int)s.n, (const char *)s.p);
        assert_int_equal(sscanf(text, "%63[^-]-%u-%u-%llu-", name, &flag, &on, &id), 4);
        if (strcmp(name, uid) == 0)
            strcpy(newest, text);
        if (id == conn && strcmp(name, uid) == 0 && at_end + 1 < room)
            out[at_end++] = (char)('0' + on);
    }
    out[at_end] = 0;
    wk_buf_fini(&rows);
}

/* 1 and 0 in turns, from 1 to `last`. */
static void assert_paired(const char *strings, char last)
{
    for (size_t i = 0; strings[i]; i++) {
        if (strings[i] != "10"[i % 2])
            fail_msg("strings of a connection: %s", strings);
    }
    assert_int_equal(strings[strlen(strings) - 1], last);
}

/* Back-ends believe the last string: the user is online if it counts a connection. */
static void assert_last_strings_are_true(uint64_t seed)
{
    char text[64];

    for (unsigned u = 0; u < 3; u++) {
        bool online = false;
        for (unsigned i = u; i < CLIENTS; i += 3)
            online |= at[i] && clients[i].im.online;
        strings_of(uid_of(u), 0, text, sizeof(text));
        if (newest[0] && (strcmp(strrchr(newest, '-'), "-0") != 0) != online)
            fail_msg("seed %llu: the last string is %s", (unsigned long long)seed, newest);
    }
}

static void everybody_is_told_of(uint64_t seed)
{
    uint64_t been[STEPS + 1];
    const char *who[STEPS + 1];
    char text[64];
    size_t n_been = 0;

    memset(at, 0, sizeof(at));
    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 8, .tune = tune }, seed);
    n.delay_ms = 20;
    for (unsigned k = 0; k < STEPS; k++) {
        const unsigned i = (unsigned)wk_rng_below(&n.rng, CLIENTS);
        if (wk_rng_below(&n.rng, 8) == 0) {
            harm();
        } else if (at[i]) {
            leave(i);
        } else {
            enter(i);
            been[n_been] = at[i] ? clients[i].im.id : 0;
            who[n_been++] = uid_of(i);
        }
    }
    nodes_pass(&n, 40000);
    nodes_even(&n);
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (!at[i] || clients[i].closed || !clients[i].im.online)
            continue;
        strings_of(uid_of(i), clients[i].im.id, text, sizeof(text));
        assert_true(text[0]);
        assert_paired(text, '1');
    }
    assert_last_strings_are_true(seed);
    for (unsigned i = 0; i < CLIENTS; i++)
        leave(i);
    nodes_pass(&n, 40000);
    nodes_even(&n);
    for (size_t i = 0; i < n_been; i++) {
        strings_of(who[i], been[i], text, sizeof(text));
        if (text[0])
            assert_paired(text, '0');
    }
    assert_last_strings_are_true(seed);
    nodes_free(&n);
}

static void strings_come_in_pairs_whoever_leads(void **state)
{
    const char *from = getenv("WK_SEED"), *seeds = getenv("WK_SEEDS");
    const uint64_t first = from ? strtoull(from, NULL, 10) : 1;
    (void)state;

    for (uint64_t i = 0; i < (seeds ? strtoull(seeds, NULL, 10) : 5); i++)
        everybody_is_told_of(first + i);
}

/* Questions of the leader overtake its answer to the login. */
static void a_login_that_is_answered_late_is_told_of_once(void **state)
{
    char text[16];
    (void)state;

    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 8, .tune = tune }, 1);
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("a")), node = (leader + 1) % 3;
    assert_int_equal(log_in(node, &clients[0], "a"), OK);
    for (unsigned i = 0; i < 30; i++) {
        n.late_ms[leader] = 200;
        cl_login_begin(&n.node[node], &clients[1], "a", "other", 1, "");
        nodes_until(&n, is_answered, &clients[1]);
        n.late_ms[leader] = 0;
        const uint64_t id = clients[1].im.id;
        cl_logout(&clients[1]);
        nodes_pass(&n, 30);
        nodes_even(&n);
        strings_of("a", id, text, sizeof(text));
        assert_string_equal(text, "10");
    }
    cl_logout(&clients[0]);
    nodes_free(&n);
}

static void the_end_of_a_lost_connection_counts_those_that_are_left(void **state)
{
    char text[16], wanted[64];
    (void)state;

    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 8, .tune = tune }, 1);
    const unsigned lost = (unsigned)nodes_leader(&n, slot_of("a"));
    assert_int_equal(log_in(lost, &clients[0], "a"), OK);
    const uint64_t id = clients[0].im.id;
    nodes_hold(&n, lost, true);
    cl_logout(&clients[0]);
    nodes_kill(&n, lost, false);
    nodes_pass(&n, 5000);
    assert_int_equal(log_in((lost + 1) % 3, &clients[1], "a"), OK);
    nodes_pass(&n, 30000);
    nodes_hold(&n, lost, false);
    nodes_start(&n, lost);
    nodes_even(&n);
    strings_of("a", id, text, sizeof(text));
    snprintf(wanted, sizeof(wanted), "a-0-0-%llu-1-1", (unsigned long long)id);
    assert_string_equal(newest, wanted);
    cl_logout(&clients[1]);
    nodes_free(&n);
}

static void an_end_counts_the_connections_of_a_node_that_is_not_heard_yet(void **state)
{
    char text[16];
    (void)state;

    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 8, .tune = tune }, 1);
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("a"));
    const unsigned near = (leader + 1) % 3, far = (leader + 2) % 3;
    assert_int_equal(log_in(far, &clients[0], "a"), OK);
    cl_login_begin(&n.node[near], &clients[1], "a", "other", 0, "");
    nodes_until(&n, is_answered, &clients[1]);
    const uint64_t id = clients[1].im.id;
    nodes_cut(&n, far, leader);
    nodes_cut(&n, far, near);
    nodes_kill(&n, leader, false);
    nodes_start(&n, leader);
    (void)nodes_wait_leader(&n, slot_of("a"));
    nodes_pass(&n, 1000);
    cl_logout(&clients[1]);
    nodes_pass(&n, 500);
    nodes_join(&n, far, leader);
    nodes_join(&n, far, near);
    nodes_pass(&n, 5000);
    nodes_even(&n);
    assert_true(clients[0].im.online);
    strings_of("a", id, text, sizeof(text));
    assert_string_equal(text, "10");
    assert_string_equal(newest + strlen(newest) - 4, "-1-1");
    cl_logout(&clients[0]);
    nodes_free(&n);
}

static bool has_no_holder(struct nodes *all, void *arg)
{
    const struct im_slot *is = arg;

    (void)all;
    return wk_list_empty(&is->holders);
}

/* Its login would point to a holder that is freed. */
static void a_login_that_waits_for_its_row_ends_with_its_node(void **state)
{
    (void)state;

    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 8, .tune = tune }, 1);
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("a"));
    struct im_slot *is = im_slot_of(wk_cluster_slot(n.node[leader].cluster, slot_of("a")));
    assert_int_equal(log_in(leader, &clients[0], "a"), OK);
    wk_shard_own(wk_slot_shard(is->slot));
    im_holder_propose(is, (uint16_t)is->im->opt.node_id, IM_HOLDER_OFF);
    cl_login_begin(&n.node[leader], &clients[1], "a", "other", 1, "");
    nodes_until(&n, is_answered, &clients[1]);
    assert_null(im_user_find(is, wk_str("a")));
    nodes_until(&n, has_no_holder, is);
    assert_false(clients[1].im.online);
    nodes_free(&n);
}

/* The first login is forgotten while its row is under way: its -0- would come last. */
static void a_login_that_is_asked_twice_at_once_stays_told_of(void **state)
{
    struct cl_call calls[2];
    char text[16];
    (void)state;

    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = 8, .tune = tune }, 1);
    const unsigned leader = (unsigned)nodes_leader(&n, slot_of("a"));
    struct cl *node = &n.node[leader];
    assert_int_equal(log_in(leader, &clients[0], "a"), OK);
    for (unsigned i = 0; i < 2; i++) {
        struct wk_buf b = WK_BUF_INIT;
        wk_buf_str(&b, wk_str("a"));
        wk_buf_u64(&b, im_conn_of(node->im->opt.node_id, 1000000));
        wk_buf_u8(&b, 1);
        wk_buf_str(&b, wk_str("other"));
        wk_buf_str(&b, wk_str(""));
        cl_begin(node, &calls[i], IM_LOGIN, slot_of("a"), &b);
    }
    nodes_pass(&n, 100);
    nodes_even(&n);
    strings_of("a", 1000000, text, sizeof(text));
    assert_string_equal(text, "1");
    for (unsigned i = 0; i < 2; i++) {
        struct cl_answer a = cl_take(node, &calls[i]);
        cl_answer_fini(&a);
    }
    cl_logout(&clients[0]);
    nodes_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strings_come_in_pairs_whoever_leads),
        cmocka_unit_test(a_login_that_is_answered_late_is_told_of_once),
        cmocka_unit_test(the_end_of_a_lost_connection_counts_those_that_are_left),
        cmocka_unit_test(an_end_counts_the_connections_of_a_node_that_is_not_heard_yet),
        cmocka_unit_test(a_login_that_waits_for_its_row_ends_with_its_node),
        cmocka_unit_test(a_login_that_is_asked_twice_at_once_stays_told_of),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
