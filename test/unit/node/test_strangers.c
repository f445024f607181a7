/* What a connection may take before its login: time and memory. */
#include "node_test.h"

static struct test_node t;

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    tmpdir_remove(&t.dir);
    return 0;
}

/* The start of a CONNECT of `n` bytes. */
static int begin_connect(struct client *c, uint16_t n)
{
    const uint8_t head[] = { WKIM_PACKET_CONNECT << 4, (uint8_t)(n | 0x80),
                             (uint8_t)(n >> 7 | 0x80), (uint8_t)(n >> 14) };
    return wkim_session_feed(c->s, head, sizeof(head));
}

static int end_of(struct client *c)
{
    wkim_slice frame;
    int rc;

    while ((rc = wkim_session_drain(c->s, &frame, NULL)) == 0) {
        if (!client_wait(c, 20))
            return WKIM_ETIMEOUT;
    }
    return rc;
}

static void bytes_do_not_earn_time_before_the_login(void **state)
{
    (void)state;
    const char *const settings[] = { "limits.loginTimeout", "3s", NULL };
    const struct timespec pause = { 0, 20000000 };
    struct client c;
    int rc = WKIM_OK;

    node_start(&t, settings);
    assert_int_equal(client_open(&c, &t), WKIM_OK);
    assert_int_equal(begin_connect(&c, 60000), WKIM_OK);
    for (int i = 0; i < 1000 && rc == WKIM_OK; i++) {
        rc = wkim_session_feed(c.s, "\0", 1);
        nanosleep(&pause, NULL);
    }
    assert_int_equal(rc, WKIM_ESTOPPED);
    client_close(&c);
    node_stop(&t);
}

static void the_time_before_the_session_counts(void **state)
{
    (void)state;
    const char *const settings[] = { "limits.loginTimeout", "60s", NULL };
    struct client c = { 0 };
    const wkim_session_options o = { .size = sizeof(o), .on_ready = client_ready, .user = &c,
                                     .waited_ms = 60000 };

    node_start(&t, settings);
    sem_init(&c.ready, 0, 0);
    assert_int_equal(wkim_session_open(&c.s, t.n, &o), WKIM_OK);
    assert_int_equal(end_of(&c), WKIM_ESTOPPED);
    client_close(&c);
    node_stop(&t);
}

/* 100 x 50,000 bytes do not fit into 1 MiB. */
static void a_flood_of_unfinished_frames_pushes_out_itself(void **state)
{
    (void)state;
    enum { FLOOD = 100, BYTES = 50000 };
    const char *const settings[] = { "limits.loginTimeout", "60s", "limits.loginMemory", "1MiB",
                                     "limits.shards", "1", NULL };
    static const uint8_t zeros[BYTES];
    struct client flood[FLOOD], ann;

    node_start(&t, settings);
    for (int i = 0; i < FLOOD; i++) {
        size_t at = 0;
        assert_int_equal(client_open(&flood[i], &t), WKIM_OK);
        assert_int_equal(begin_connect(&flood[i], 60000), WKIM_OK);
        while (at < BYTES) {
            int rc = wkim_session_feed(flood[i].s, zeros + at, 1000);
            if (rc == WKIM_EBUSY)
                assert_true(client_wait(&flood[i], 20));
            else
                assert_int_equal(rc, WKIM_OK);
            at += rc == WKIM_OK ? 1000 : 0;
        }
    }
    client_login(&ann, &t, "ann", "d", "");
    /* Few buffers of 64 KiB fill 1 MiB: the oldest had to go, the newest need not. */
    for (int i = 0; i < FLOOD - 20; i++)
        assert_int_equal(end_of(&flood[i]), WKIM_ESTOPPED);
    assert_int_equal(wkim_session_feed(flood[FLOOD - 1].s, zeros, 1), WKIM_OK);
    assert_int_equal(client_send(&ann, "bob", 1), WKIM_OK);
    client_expect(&ann, WKIM_PACKET_SENDACK);
    for (int i = 0; i < FLOOD; i++)
        client_close(&flood[i]);
    client_close(&ann);
    node_stop(&t);
}

static void memory_before_the_session_counts(void **state)
{
    (void)state;
    enum { LIMIT = 1 << 20 };
    const char *const settings[] = { "limits.loginTimeout", "60s", "limits.loginMemory", "1MiB",
                                     NULL };
    struct client c;

    node_start(&t, settings);
    assert_int_equal(wkim_session_reserve(NULL, 1), WKIM_EINVAL);
    assert_int_equal(wkim_session_reserve(t.n, LIMIT), WKIM_OK);
    assert_int_equal(wkim_session_reserve(t.n, 1), WKIM_EBUSY);
    assert_int_equal(client_open(&c, &t), WKIM_OK);
    (void)begin_connect(&c, 60000); /* may come too late */
    assert_int_equal(end_of(&c), WKIM_ESTOPPED);
    client_close(&c);
    assert_int_equal(wkim_session_reserve(t.n, -LIMIT - 1), WKIM_OK);
    client_login(&c, &t, "ann", "d", "");
    client_close(&c);
    node_stop(&t);
}

/* They would choose the slot of their victim, and its list would fit into no answer. */
static void visitors_of_one_slot_are_bounded(void **state)
{
    (void)state;
    enum { MOST = 16384 };
    const char *const settings[] = { "tokenAuthOn", "true", "customerService.visitorsOn", "true",
                                     "cluster.slotCount", "1", NULL };
    const wkim_packet p = { .size = sizeof(p), .type = WKIM_PACKET_CONNECT, .version = 5,
                            .uid = text("late___vstr") };
    struct client *all = calloc(MOST, sizeof(*all)), late;
    char uid[32];

    node_start(&t, settings);
    for (int i = 0; i < MOST; i++) {
        snprintf(uid, sizeof(uid), "%d___vstr", i);
        client_login(&all[i], &t, uid, "d", "");
    }
    assert_int_equal(client_open(&late, &t), WKIM_OK);
    assert_int_equal(client_put(&late, &p), WKIM_OK);
    client_expect(&late, WKIM_PACKET_CONNACK);
    assert_int_equal(late.p.reason, WKIM_REASON_RATE_LIMIT);
    client_close(&late);
    for (int i = 0; i < MOST; i++)
        client_close(&all[i]);
    node_stop(&t);
    free(all);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(visitors_of_one_slot_are_bounded),
        T(bytes_do_not_earn_time_before_the_login),
        T(the_time_before_the_session_counts),
        T(memory_before_the_session_counts),
        T(a_flood_of_unfinished_frames_pushes_out_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
