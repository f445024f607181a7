/* A connection between two nodes: who may open it, what arrives, what waits, when it ends. */
#include "base/level.h"
#include "peer_test.h"
#include "base/hash.h"
#include "peer/internal.h"

static struct end a, b;

static int teardown(void **state)
{
    (void)state;
    end_free(&a);
    end_free(&b);
    return 0;
}

static void begin(const char *token)
{
    ends_new(&a, &b, token);
    end_new(&a, SECOND);
    end_new(&b, SECOND);
}

static void opened(const char *token)
{
    begin(token);
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_int_equal(wk_peer_state(a.p), WK_PEER_OPEN);
    assert_int_equal(wk_peer_state(b.p), WK_PEER_OPEN);
}

static void assert_why(const struct end *e, int code, const char *words)
{
    assert_int_equal(wk_peer_state(e->p), WK_PEER_CLOSED);
    assert_int_equal(wk_peer_why(e->p)->code, code);
    if (!strstr(wk_peer_why(e->p)->text, words))
        fail_msg("\"%s\" does not say \"%s\"", wk_peer_why(e->p)->text, words);
}

/* ---- opening --------------------------------------------------------------------------------- */

static void both_sides_learn_of_each_other(void **state)
{
    (void)state;
    struct wk_peer_hello h;

    ends_new(&a, &b, "secret");
    a.own.addresses = WK_LIT("10.0.0.1:11110 n1:11110");
    b.own.notes = WK_LIT("notes");
    b.own.log_position = 1ull << 40;
    end_new(&a, SECOND);
    end_new(&b, SECOND);
    ends_talk(&a, &b, 1, NULL, SECOND);
    assert_int_equal(a.opened, 1);
    assert_int_equal(b.opened, 1);
    wk_peer_theirs(a.p, &h);
    assert_int_equal(h.node, 2);
    assert_int_equal(h.boot, 20);
    assert_int_equal(h.log_position, 1ull << 40);
    assert_true(wk_slice_eq(h.notes, WK_LIT("notes")));
    wk_peer_theirs(b.p, &h);
    assert_int_equal(h.node, 1);
    assert_int_equal(h.dial, 1);
    assert_true(wk_slice_eq(h.addresses, WK_LIT("10.0.0.1:11110 n1:11110")));
    assert_int_equal(wk_peer_id(a.p), wk_peer_id(b.p));
    assert_int_not_equal(wk_peer_id(a.p), 0);
    assert_int_equal(wk_peer_voids(a.p), 7);
}

static void another_token_is_refused_before_anything_is_proved_to_its_owner(void **state)
{
    (void)state;
    ends_new(&a, &b, "guess");
    b.token = "secret";
    end_new(&a, SECOND);
    end_new(&b, SECOND);
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_why(&a, WKIM_EDENIED, "cluster.joinToken differs");
    assert_why(&b, WKIM_EDENIED, "cluster.joinToken differs");
    assert_int_equal(a.opened + b.opened, 0);
    assert_int_equal(wk_peer_refusal(a.p), WK_PEER_TOKEN);
    assert_int_equal(wk_peer_refusal(b.p), WK_PEER_TOKEN);
}

static void another_cluster_claims_only_an_expected_node_and_with_the_token(void **state)
{
    (void)state;
    const struct {
        const char *token_a, *token_b;
        uint16_t expects;
        bool named, claimed, old;
    } cases[] = { { "secret", "secret", 2, true, true, false },
                  { "guess", "secret", 2, true, false, false },
                  { "", "secret", 2, true, false, false },
                  { "", "", 2, true, false, false },
                  { "secret", "secret", 3, true, false, false },
                  { "secret", "secret", 2, false, false, false },
                  { "secret", "secret", 2, true, false, true } };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ends_new(&a, &b, cases[i].token_a);
        b.token = cases[i].token_b;
        a.own.cluster[0] = 1;
        b.own.cluster[0] = 2;
        a.expects = cases[i].expects;
        a.named = cases[i].named;
        b.own.level = WK_LEVEL_FLOOR - cases[i].old;
        end_new(&a, SECOND);
        end_new(&b, SECOND);
        ends_talk(&a, &b, 1 << 20, NULL, SECOND);
        assert_why(&a, WKIM_EDENIED, "node 2 belongs to cluster 02");
        assert_why(&b, WKIM_EDENIED, "node 1 belongs to cluster 01");
        assert_int_equal(wk_peer_is_claimed(b.p), cases[i].claimed);
        assert_false(wk_peer_is_claimed(a.p));
        if (i + 1 < sizeof(cases) / sizeof(cases[0]))
            teardown(NULL);
    }
}

static void hellos_that_do_not_fit_are_explained_on_both_sides(void **state)
{
    (void)state;
    const struct {
        enum wk_peer_refusal why;
        const char *at_a, *at_b;
        struct wk_peer_hello b;
        const char *token_b;
        uint16_t expects;
    } cases[] = {
        { WK_PEER_CLUSTER,
          "node 2 belongs to cluster 02000000000000000000000000000000, this node to 01",
          "node 1 belongs to cluster 01000000000000000000000000000000, this node to 02",
          { .node = 2, .cluster = { 2 } },
          "",
          2 },
        { WK_PEER_TOKEN,
          "is set on the other node and not on this one",
          "is set on this node and not on the other",
          { .node = 2 },
          "secret",
          2 },
        { WK_PEER_TWICE,
          "another node runs as cluster.nodeId 1: give each its own",
          "another node runs as cluster.nodeId 1: give each its own",
          { .node = 1, .uuid = { 9 }, .boot = 10 },
          "",
          1 },
        { WK_PEER_TWICE,
          "duplicate_node_id",
          "duplicate_node_id", /* a copy of its data */
          { .node = 1, .uuid = { 1 }, .boot = 11 },
          "",
          1 },
        { WK_PEER_SELF,
          "this node itself answers",
          "this node itself answers",
          { .node = 1, .uuid = { 1 }, .boot = 10 },
          "",
          2 },
        { WK_PEER_OTHER,
          "node 2 answers, not node 3: correct the address",
          "node 1 has this node's address for that of another",
          { .node = 2 },
          "",
          3 },
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ends_new(&a, &b, "");
        a.own.cluster[0] = 1;
        a.expects = cases[i].expects;
        b.own = cases[i].b;
        b.token = cases[i].token_b;
        end_new(&a, SECOND);
        end_new(&b, SECOND);
        ends_talk(&a, &b, 1 << 20, NULL, SECOND);
        assert_int_equal(wk_peer_refusal(a.p), cases[i].why);
        assert_int_equal(wk_peer_refusal(b.p), cases[i].why);
        assert_why(&a, WKIM_EDENIED, cases[i].at_a);
        assert_why(&b, WKIM_EDENIED, cases[i].at_b);
        assert_int_equal(a.opened + b.opened, 0);
        if (i + 1 < sizeof(cases) / sizeof(cases[0]))
            teardown(NULL);
    }
}

static void the_caller_may_refuse_and_both_sides_have_words(void **state)
{
    (void)state;
    begin("");
    end_write(&a, 1 << 20);
    end_read(&a, &b, 1 << 20, SECOND); /* the hello */
    end_write(&b, 1 << 20);
    end_read(&b, &a, 1 << 20, SECOND);
    end_write(&a, 1 << 20);
    assert_int_equal(wk_peer_feed(b.p, wk_buf_slice(&a.wire), SECOND), WKIM_OK);
    assert_int_equal(wk_peer_state(b.p), WK_PEER_ASKED);
    wk_buf_clear(&a.wire);
    wk_peer_refuse(b.p, WK_PEER_STRANGER);
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_why(&a, WKIM_EDENIED, "this node is no member: set the same cluster.joinToken");
    assert_why(&b, WKIM_EDENIED, "node 1 is no member: set the same cluster.joinToken");
    assert_int_equal(a.opened, 0);
}

static void words_of_the_refusing_side_reach_the_other_one_on_one_line(void **state)
{
    (void)state;
    begin("");
    end_write(&a, 1 << 20);
    end_read(&a, &b, 1 << 20, SECOND);
    wk_peer_refuse_data(b.p, "node 1 has old data:\nbegin \"anew\"");
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_why(&a, WKIM_EDENIED, "node 1 has old data:?begin ?anew? (it refuses this node)");
    assert_int_equal(wk_peer_refusal(a.p), WK_PEER_DATA);
    assert_why(&b, WKIM_EDENIED, "node 1 has old data:?begin ?anew?");
}

/* Bytes behind a hello are ignored: a stranger could hide another node's hello there, and pass the
 * proofs of two nodes from one to the other. */
static void a_proof_covers_where_each_hello_ends(void **state)
{
    uint8_t hellos[] = "ACB", one[32], other[32];
    const struct wk_peer dials = { .dials = true,
                                   .own = { .p = hellos, .n = 1 },
                                   .theirs = { .p = hellos + 1, .n = 2 } };
    const struct wk_peer answers = { .theirs = { .p = hellos, .n = 2 },
                                     .own = { .p = hellos + 2, .n = 1 } };
    (void)state;

    wk_peer_prove(&dials, true, 0, one);
    wk_peer_prove(&answers, true, 0, other);
    assert_memory_not_equal(one, other, sizeof(one));
}

/* The first fields of a hello stay where they are in every version. */
static void versions_that_do_not_meet_are_named(void **state)
{
    (void)state;
    begin("");
    end_write(&a, 1 << 20);
    const uint32_t head = 12;
    a.wire.p[head + 4] = 0; /* version_min 9, version_max 12 */
    a.wire.p[head + 5] = 9;
    a.wire.p[head + 7] = 12;
    uint32_t crc = wk_crc32c(0, a.wire.p, 8);
    crc = wk_crc32c(crc, a.wire.p + head, a.wire.n - head);
    for (unsigned i = 0; i < 4; i++)
        a.wire.p[8 + i] = (uint8_t)(crc >> (24 - 8 * i));
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_why(&b, WKIM_EVERSION, "node 1 speaks versions 9 to 12");
    assert_why(&a, WKIM_EVERSION, "(it refuses this node)");
}

static void a_proof_cannot_be_sent_back_to_its_maker(void **state)
{
    (void)state;
    begin("secret");
    end_write(&a, 1 << 20);
    end_read(&a, &b, 1 << 20, SECOND);
    end_write(&b, 1 << 20);
    end_read(&b, &a, 1 << 20, SECOND);
    end_write(&a, 1 << 20); /* the proof of a, which knows the token */
    wk_buf_fini(&b.wire);
    b.wire = a.wire;
    a.wire = (struct wk_buf)WK_BUF_INIT;
    end_read(&b, &a, 1 << 20, SECOND);
    assert_why(&a, WKIM_EDENIED, "cluster.joinToken differs");
    assert_int_equal(a.opened, 0);
}

static void strangers_are_ended_before_they_cost_anything(void **state)
{
    (void)state;
    static const wkim_slice words[] = {
        { (const uint8_t *)"GET / HTTP/1.1\r\nHost: x\r\n\r\n", 27 },
        { (const uint8_t *)"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\x00\x01\x02\x03\x04", 16 },
        { (const uint8_t *)"SSH-2.0-OpenSSH_9.2\r\n", 21 }
    };

    for (size_t i = 0; i < 3; i++) {
        begin("");
        assert_int_not_equal(wk_peer_feed(b.p, words[i], SECOND), WKIM_OK);
        assert_int_equal(wk_peer_state(b.p), WK_PEER_CLOSED);
        assert_int_equal(end_write(&b, 100), 0);
        teardown(NULL);
    }
    begin(""); /* a frame for nodes, before any proof */
    uint8_t frame[12] = { 0, 0, 0, 0, 1, 0, 0, KIND };
    const uint32_t crc = wk_crc32c(0, frame, 8);
    for (unsigned i = 0; i < 4; i++)
        frame[8 + i] = (uint8_t)(crc >> (24 - 8 * i));
    assert_int_equal(wk_peer_feed(b.p, wk_slice(frame, 12), SECOND), WKIM_EPROTO);
    assert_int_equal(b.frames, 0);
}

/* ---- frames ---------------------------------------------------------------------------------- */

static void a_heartbeat_waits_for_less_than_a_piece(void **state)
{
    (void)state;
    opened("secret");
    for (unsigned class = 1; class < WK_PEER_CLASSES; class ++)
        assert_int_equal(wk_peer_put(a.p, class, KIND, frame_of('b', 8 << 20)), WKIM_OK);
    for (unsigned i = 0; i < 100; i++) {
        (void)end_write(&a, 1 + i * 997);
        wk_buf_clear(&a.wire);
        wkim_slice parts[64];
        size_t n = wk_peer_drain(a.p, parts, 64), before = 0;
        for (size_t k = 0; k < n; k++)
            before += parts[k].n;
        assert_true(before <= WK_PEER_PIECE_BYTES + 16 * 16);
        if (i % 10 == 0) {
            assert_int_equal(wk_peer_put(a.p, 0, KIND, frame_of('h', 20)), WKIM_OK);
            wk_peer_sent(a.p, before);
            n = wk_peer_drain(a.p, parts, 64);
            assert_true(n >= 2);
            assert_int_equal(parts[0].p[4], 0); /* the class of the next piece */
        }
    }
}

static void classes_1_and_2_go_in_turns_and_3_comes_last(void **state)
{
    (void)state;
    opened("");
    for (unsigned i = 0; i < 20; i++) {
        for (unsigned class = WK_PEER_CLASSES; class -- > 0;)
            assert_int_equal(wk_peer_put(a.p, class, KIND, frame_of('x', class == 1 ? 60000 : 10)),
                             WKIM_OK);
    }
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_int_equal(b.frames, 80);
    for (unsigned i = 0; i < 80; i++) {
        const unsigned right = i < 20 ? 0 : i < 60 ? 1 + i % 2 : 3;
        assert_int_equal(b.order[i], right);
    }
}

static void who_does_not_read_loses_stale_heartbeats_then_the_connection(void **state)
{
    (void)state;
    int rc = WKIM_OK;

    opened("");
    for (unsigned i = 0; i < 40000; i++)
        assert_int_equal(wk_peer_put(a.p, 0, KIND, frame_of((char)(i % 251), 100)), WKIM_OK);
    assert_true(wk_peer_waiting(a.p) <= WK_PEER_STALE_BYTES_MAX + 200);
    assert_true(wk_peer_dropped(a.p) > 30000);
    unsigned put = 0;
    while (rc == WKIM_OK && put++ < 1000)
        rc = wk_peer_put(a.p, 1, KIND, frame_of('x', 1 << 20));
    assert_int_equal(rc, WKIM_ESTOPPED);
    assert_in_range(put, 62, 66);
    assert_why(&a, WKIM_EBUSY, "does not read");
    assert_int_equal(wk_peer_waiting(a.p), 0);
    assert_int_equal(wk_peer_put(a.p, 1, KIND, frame_of('x', 1)), WKIM_ESTOPPED);
}

/* Those that are dropped are the oldest; what is left stays in order. */
static void the_newest_heartbeats_arrive(void **state)
{
    (void)state;
    opened("");
    for (uint32_t i = 0; i < 20000; i++) {
        struct wk_blob *f = frame_of(0, 100);
        memcpy(f->p, &i, sizeof(i));
        assert_int_equal(wk_peer_put(a.p, 0, KIND, f), WKIM_OK);
    }
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_int_equal(b.frames + wk_peer_dropped(a.p), 20000);
    for (uint32_t i = 0; i < b.frames; i++) {
        uint32_t is;
        memcpy(&is, b.got[0].p + i * 104 + 4, sizeof(is));
        assert_int_equal(is, 20000 - b.frames + i);
    }
}

static void damaged_and_impossible_frames_end_the_connection(void **state)
{
    (void)state;
    static const struct {
        unsigned at;
        uint8_t value;
        int code;
    } harm[] = { { 0, 0xff, WKIM_ETOOBIG }, { 4, 4, WKIM_EPROTO },   { 5, 3, WKIM_EPROTO },
                 { 5, 2, WKIM_EPROTO },     { 11, 77, WKIM_EPROTO }, { 14, 'y', WKIM_EPROTO },
                 { 7, 9, WKIM_EPROTO } };

    for (size_t i = 0; i < sizeof(harm) / sizeof(harm[0]); i++) {
        opened("");
        assert_int_equal(wk_peer_put(a.p, 1, KIND, frame_of('x', 10)), WKIM_OK);
        end_write(&a, 1000);
        a.wire.p[harm[i].at] = harm[i].value;
        assert_int_equal(wk_peer_feed(b.p, wk_buf_slice(&a.wire), SECOND), harm[i].code);
        assert_int_equal(b.frames, 0);
        if (i + 1 < sizeof(harm) / sizeof(harm[0]))
            teardown(NULL);
    }
}

static void a_frame_that_the_owner_cannot_take_ends_the_connection(void **state)
{
    (void)state;
    opened("");
    b.answer = WKIM_ENOMEM;
    assert_int_equal(wk_peer_put(a.p, 2, KIND, frame_of('x', 10)), WKIM_OK);
    assert_int_equal(wk_peer_put(a.p, 2, KIND, frame_of('x', 10)), WKIM_OK);
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_int_equal(b.frames, 1);
    assert_why(&b, WKIM_ENOMEM, "could not be taken");
}

/* A refusal reaches the other side though half a frame of its class was sent before. */
static void a_refusal_is_understood_in_the_middle_of_a_frame(void **state)
{
    (void)state;
    opened("");
    assert_int_equal(wk_peer_put(a.p, 0, KIND, frame_of('x', 200000)), WKIM_OK);
    end_write(&a, 100000);
    wk_peer_refuse(a.p, WK_PEER_REMOVED);
    ends_talk(&a, &b, 1 << 20, NULL, SECOND);
    assert_why(&b, WKIM_EDENIED, "this node was removed from the cluster");
}

/* ---- time ------------------------------------------------------------------------------------ */

static void an_idle_connection_lives_on_pings_and_knows_its_round_trip(void **state)
{
    (void)state;
    uint64_t now = SECOND, bytes = 0;

    opened("");
    for (unsigned i = 0; i < 600; i++) {
        now += 100000;
        (void)wk_peer_tick(a.p, now);
        (void)wk_peer_tick(b.p, now + 50000);
        bytes += end_write(&a, 1000) + end_write(&b, 1000);
        end_read(&a, &b, 1000, now + 300);
        end_read(&b, &a, 1000, now + 300);
        bytes += end_write(&a, 1000) + end_write(&b, 1000);
        end_read(&b, &a, 1000, now + 700);
        end_read(&a, &b, 1000, now + 700);
    }
    assert_int_equal(wk_peer_state(a.p), WK_PEER_OPEN);
    assert_int_equal(wk_peer_state(b.p), WK_PEER_OPEN);
    assert_int_equal(wk_peer_rtt_us(a.p), 700);
    assert_true(bytes <= 60 * 4 * 20); /* in a minute */
}

static void silence_ends_it_but_a_node_that_stood_still_looks_twice(void **state)
{
    (void)state;
    uint64_t now = SECOND, next;

    opened("");
    for (next = wk_peer_tick(a.p, now); now < 4 * SECOND - 1; next = wk_peer_tick(a.p, now)) {
        assert_int_equal(wk_peer_state(a.p), WK_PEER_OPEN);
        assert_true(next > now);
        now = next;
    }
    assert_int_equal(wk_peer_state(a.p), WK_PEER_OPEN); /* in doubt */
    now = next;
    assert_int_equal(wk_peer_tick(a.p, now), UINT64_MAX);
    assert_why(&a, WKIM_ETIMEOUT, "nothing was heard for 3 s");
    assert_true(now < 5 * SECOND);
    /* The other one stood still for a minute, and its input waits. */
    now += 60 * SECOND;
    assert_true(wk_peer_tick(b.p, now) > now);
    end_write(&a, 1000);
    assert_int_equal(wk_peer_feed(b.p, wk_buf_slice(&a.wire), now), WKIM_OK);
    assert_true(wk_peer_tick(b.p, now + SECOND) > now + SECOND);
    assert_int_equal(wk_peer_state(b.p), WK_PEER_OPEN);
}

static void a_hello_has_to_come_within_3_seconds(void **state)
{
    (void)state;
    begin("");
    assert_int_equal(wk_peer_tick(b.p, SECOND), 4 * SECOND);
    uint8_t one = 0; /* a byte now and then does not help */
    assert_int_equal(wk_peer_feed(b.p, wk_slice(&one, 1), 3 * SECOND), WKIM_OK);
    assert_int_equal(wk_peer_tick(b.p, 4 * SECOND), UINT64_MAX);
    assert_why(&b, WKIM_ETIMEOUT, "no hello");
}

int main(void)
{
#define T(f) cmocka_unit_test_teardown(f, teardown)
    const struct CMUnitTest tests[] = {
        T(both_sides_learn_of_each_other),
        T(another_token_is_refused_before_anything_is_proved_to_its_owner),
        T(another_cluster_claims_only_an_expected_node_and_with_the_token),
        T(hellos_that_do_not_fit_are_explained_on_both_sides),
        T(the_caller_may_refuse_and_both_sides_have_words),
        T(words_of_the_refusing_side_reach_the_other_one_on_one_line),
        cmocka_unit_test(a_proof_covers_where_each_hello_ends),
        T(versions_that_do_not_meet_are_named),
        T(a_proof_cannot_be_sent_back_to_its_maker),
        T(strangers_are_ended_before_they_cost_anything),
        T(a_heartbeat_waits_for_less_than_a_piece),
        T(classes_1_and_2_go_in_turns_and_3_comes_last),
        T(who_does_not_read_loses_stale_heartbeats_then_the_connection),
        T(the_newest_heartbeats_arrive),
        T(damaged_and_impossible_frames_end_the_connection),
        T(a_frame_that_the_owner_cannot_take_ends_the_connection),
        T(a_refusal_is_understood_in_the_middle_of_a_frame),
        T(an_idle_connection_lives_on_pings_and_knows_its_round_trip),
        T(silence_ends_it_but_a_node_that_stood_still_looks_twice),
        T(a_hello_has_to_come_within_3_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
