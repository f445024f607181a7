/* What clients hold that do not read or acknowledge has a limit over all of them. */
#include "node_test.h"

#define PAYLOAD_BYTES 500000u
#define LIMIT_BYTES (8u << 20)

static struct test_node t;

static int setup(void **state)
{
    (void)state;
    const char *const settings[] = { "limits.clientMemory", "8MiB", "limits.shards", "1",
                                     "limits.maxConnectionsPerUser", "0", NULL };

    tmpdir_new(&t.dir);
    node_start(&t, settings);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_stop(&t);
    tmpdir_remove(&t.dir);
    return 0;
}

static void send_much(const char *to)
{
    static uint8_t much[PAYLOAD_BYTES];
    const wkim_send s = { .size = sizeof(s),
                          .from_uid = text("sender"),
                          .channel_id = text(to),
                          .channel_type = WKIM_CHANNEL_PERSON,
                          .payload = { much, sizeof(much) } };

    assert_int_equal(wkim_message_send(t.n, &s, t.q, 0), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
}

/* An answer to c: what was sent to clients of its shard before has arrived there. */
static void settle(struct client *c)
{
    static uint32_t seq;

    assert_int_equal(client_send(c, "nobody", ++seq), WKIM_OK);
    client_expect(c, WKIM_PACKET_SENDACK);
}

static unsigned count_open(struct client *c, unsigned n)
{
    unsigned open = 0;

    for (unsigned i = 0; i < n; i++)
        open += !wkim_session_ended(c[i].s);
    return open;
}

static void expect_metric(const char *line)
{
    char *all;

    assert_int_equal(wkim_node_metrics(t.n, &all), WKIM_OK);
    if (!strstr(all, line))
        fail_msg("no line %s", line);
    wkim_text_free(all);
}

static void who_holds_most_is_closed_and_others_are_not(void **state)
{
    (void)state;
    enum { SILENT = 12 };
    struct client glutton, silent[SILENT], reader;
    char uid[SILENT][16];

    client_login(&reader, &t, "reader", "d", "");
    client_login(&glutton, &t, "glutton", "d", "");
    for (int i = 0; i < SILENT; i++) {
        snprintf(uid[i], sizeof(uid[i]), "silent%d", i);
        client_login(&silent[i], &t, uid[i], "d", "");
    }
    for (int i = 0; i < 4; i++)
        send_much("glutton");
    for (int i = 0; i < 5; i++)
        send_much(uid[i]);
    settle(&reader);
    while (!wkim_session_ended(glutton.s))
        assert_true(client_wait(&glutton, 20));
    assert_int_equal(count_open(silent, SILENT), SILENT);
    for (int i = 5; i < SILENT; i++)
        send_much(uid[i]);
    settle(&reader);
    assert_in_range(count_open(silent, SILENT), 4, LIMIT_BYTES / 8 * 9 / PAYLOAD_BYTES / 2);
    for (int i = 0; i < 40; i++) { /* five times the limit, read and acknowledged */
        send_much("reader");
        client_expect(&reader, WKIM_PACKET_RECV);
        assert_int_equal(client_ack(&reader, reader.p.message_id, reader.p.message_seq), WKIM_OK);
    }
    settle(&reader);
    expect_metric("listener=\"other\",reason=\"memory\"}");
    client_close(&reader);
    client_close(&glutton);
    for (int i = 0; i < SILENT; i++)
        client_close(&silent[i]);
}

/* One message is copied for each connection of the user within one round. */
static void one_message_to_many_connections_is_within_the_limit(void **state)
{
    (void)state;
    enum { DEVICES = 60 };
    struct client c[DEVICES], reader;
    char device[16];

    client_login(&reader, &t, "reader", "d", "");
    for (int i = 0; i < DEVICES; i++) {
        snprintf(device, sizeof(device), "d%d", i);
        client_login(&c[i], &t, "many", device, "");
    }
    assert_int_equal(count_open(c, DEVICES), DEVICES);
    send_much("many");
    settle(&reader);
    assert_in_range(count_open(c, DEVICES), 4, LIMIT_BYTES / 8 * 9 / PAYLOAD_BYTES);
    for (int i = 0; i < DEVICES; i++)
        client_close(&c[i]);
    client_close(&reader);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(who_holds_most_is_closed_and_others_are_not),
        T(one_message_to_many_connections_is_within_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
