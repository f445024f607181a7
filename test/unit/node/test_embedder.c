/* Lists of channels and users, keys that change while a node runs, queues instead of callbacks. */
#include "node_test.h"
#include "node/node.h"
#include "node/notice.h"

#define NAMES 130

static struct test_node t;

static int setup(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    node_start(&t, NULL);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_stop(&t);
    tmpdir_remove(&t.dir);
    return 0;
}

/* A name is its number, and then up to two bytes 0xff. */
static void expect_each_once(bool users, uint32_t limit)
{
    int seen[NAMES] = { 0 };
    wkim_page page = { .more = 1 };
    wkim_reply *r = NULL;

    while (page.more) {
        assert_int_equal((users ? wkim_users : wkim_channels)(t.n, page.cursor, limit, t.q, 0), 0);
        if (r)
            assert_int_equal((users ? wkim_channels : wkim_users)(t.n, page.cursor, 0, t.q, 0),
                             WKIM_EINVAL);
        wkim_reply_free(r);
        r = take_reply(t.q);
        assert_int_equal(wkim_reply_code(r), WKIM_OK);
        page = *wkim_reply_page(r);
        if (page.more)
            assert_int_equal(wkim_reply_count(r), limit ? limit : 100);
        for (size_t i = 0; i < wkim_reply_count(r); i++) {
            const wkim_slice s =
                users ? wkim_reply_name(r, i) : wkim_reply_channel(r, i)->stored_id;
            char name[16];
            snprintf(name, sizeof(name), "%.*s", (int)s.n, (const char *)s.p);
            const long k = strtol(name, NULL, 10);
            assert_in_range(k, 0, NAMES - 1);
            assert_true(users || wkim_reply_channel(r, i)->channel_type == (k % 2 ? 2 : 255));
            seen[k]++;
        }
    }
    wkim_reply_free(r);
    for (int k = 0; k < NAMES; k++)
        assert_int_equal(seen[k], 1);
}

static void pages_name_each_channel_and_user_once(void **state)
{
    const uint32_t limits[] = { 0, 1, 7, WKIM_DIRECTORY_PAGE_MAX };
    struct wk_txn *txn;
    char name[16];
    (void)state;

    for (int k = 0; k < NAMES; k++) {
        snprintf(name, sizeof(name), "%d%.*s", k, k % 3, "\377\377");
        assert_int_equal(wkim_channel_set(t.n, text(name), k % 2 ? 2 : 255, 0, t.q, 0), WKIM_OK);
        for (uint8_t flag = 0; flag < 2; flag++)
            assert_int_equal(wkim_user_token_set(t.n, text(name), text("t"), flag, 0, t.q, 0), 0);
    }
    for (int k = 0; k < 3 * NAMES; k++)
        assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(wk_txn_new(&txn, t.n->store), WKIM_OK);
    for (int k = 0; k < 10500; k++) { /* more pairs than one call looks at */
        snprintf(name, sizeof(name), "a@%d", k);
        wk_channel_put(txn, 3, &(struct wk_channel_key){ 1, text(name) },
                       &(struct wk_row_channel){ .conversations = true });
    }
    assert_int_equal(wk_txn_commit(txn, NULL), WKIM_OK);
    wk_txn_free(txn);
    for (size_t i = 0; i < 8; i++)
        expect_each_once(i % 2, limits[i / 2]);
    assert_int_equal(wkim_users(t.n, text("x"), 0, t.q, 0), WKIM_EINVAL);
    assert_int_equal(wkim_users(t.n, text(""), 1001, t.q, 0), WKIM_ETOOBIG);
}

static size_t has(int list, const char *channel, const char *uid)
{
    assert_int_equal(wkim_channel_list_has(t.n, list, text(channel), 2, text(uid), t.q, 0), 0);
    wkim_reply *r = take_reply(t.q);
    const size_t n = wkim_reply_count(r);
    assert_int_equal(wkim_reply_code(r), WKIM_OK);
    wkim_reply_free(r);
    return n;
}

static void a_member_is_found_in_its_list_only(void **state)
{
    const wkim_slice ann = text("ann");
    (void)state;

    for (int op = WKIM_LIST_OP_ADD; op <= WKIM_LIST_OP_REMOVE; op++) {
        assert_int_equal(
            wkim_channel_list_change(t.n, WKIM_LIST_ALLOW, op, text("g"), 2, &ann, 1, t.q, 0), 0);
        assert_int_equal(take_code(t.q), WKIM_OK);
        assert_int_equal(has(WKIM_LIST_ALLOW, "g", "ann"), op == WKIM_LIST_OP_ADD);
        assert_int_equal(has(WKIM_LIST_ALLOW, "g", "an"), 0);
        assert_int_equal(has(WKIM_LIST_ALLOW, "h", "ann"), 0);
        assert_int_equal(has(WKIM_LIST_DENY, "g", "ann"), 0);
    }
}

static void a_send_without_a_type_goes_to_a_person(void **state)
{
    wkim_send s = { .size = sizeof(s), .channel_id = text("dan"), .payload = text("x") };
    (void)state;

    for (; s.keep_type_zero < 2; s.keep_type_zero++) {
        assert_int_equal(wkim_message_send(t.n, &s, t.q, 0), WKIM_OK);
        assert_int_equal(take_code(t.q), WKIM_OK);
        assert_int_equal(wkim_message_last(t.n, text(WKIM_SYSTEM_UID), text("dan"), 1, 0, t.q, 0),
                         WKIM_OK);
        wkim_reply *r = take_reply(t.q);
        assert_int_equal(wkim_reply_newest(r)->message_seq, 1);
        wkim_reply_free(r);
    }
}

static int refused_of_30(struct client *c)
{
    static uint32_t seq;
    int refused = 0;

    for (int i = 0; i < 30; i++)
        assert_int_equal(client_send(c, "ben", ++seq), WKIM_OK);
    for (int i = 0; i < 30; i++) {
        client_expect(c, WKIM_PACKET_SENDACK);
        refused += c->p.reason == WKIM_REASON_RATE_LIMIT;
    }
    return refused;
}

static void a_limit_comes_and_goes_for_a_client_that_is_connected(void **state)
{
    struct client c;
    (void)state;

    client_login(&c, &t, "ann", "d", "");
    assert_int_equal(wkim_node_configure(t.n, "LIMITS.sendPerSecond", "1"), WKIM_OK);
    assert_int_equal(wkim_node_configure(t.n, "limits.sendPerSecond", "many"), WKIM_ECONFIG);
    assert_true(refused_of_30(&c) > 0);
    assert_int_equal(wkim_node_configure(t.n, "limits.sendPerSecond", "0"), WKIM_OK);
    assert_int_equal(wkim_node_configure(t.n, "limits.maxPayload", "0"), WKIM_OK); /* default */
    assert_int_equal(t.n->set.payload_max, 1048576);
    assert_int_equal(refused_of_30(&c), 0);
    client_close(&c);
    assert_int_equal(wkim_node_configure(t.n, "limits.sendPerSecnd", "1"), WKIM_ENOTFOUND);
    assert_int_equal(wkim_node_configure(t.n, "cluster.slotCount", "9"), WKIM_EUNSUPPORTED);
    assert_non_null(strstr(wkim_last_error()->text, "cluster.slotCount"));
}

static void a_session_tells_a_queue_that_it_is_ready(void **state)
{
    const wkim_packet hello = {
        .size = sizeof(hello), .type = WKIM_PACKET_CONNECT, .version = 5, .uid = text("cay")
    };
    wkim_session_options o = { .size = sizeof(o), .tag = 77 };
    struct client c = { 0 };
    wkim_slice frame;
    (void)state;

    assert_int_equal(wkim_queue_new(&o.queue), WKIM_OK);
    assert_int_equal(wkim_session_open(&c.s, t.n, &o), WKIM_OK);
    assert_int_equal(client_put(&c, &hello), WKIM_OK);
    wkim_reply *r = take_reply(o.queue);
    assert_int_equal(wkim_reply_kind(r), WKIM_EVENT_SESSION);
    assert_int_equal(wkim_reply_tag(r), 77);
    assert_int_equal(wkim_session_drain(c.s, &frame, NULL), 1);
    assert_int_equal(frame.p[0] >> 4, WKIM_PACKET_CONNACK);
    wkim_session_close(c.s);
    wkim_queue_free(o.queue);
    wkim_reply_free(r);
}

static void a_notice_is_neither_lost_nor_piled_up(void **state)
{
    wkim_queue *q;
    (void)state;

    assert_int_equal(wkim_queue_new(&q), WKIM_OK);
    struct wk_notice *n = wk_notice_new(q, WKIM_EVENT_SESSION, 0);
    wk_notice_raise(n);
    assert_int_equal(wk_queue_put_event(q, wk_reply_new(WKIM_EVENT_ONLINE, 0), 1), 0);
    wkim_reply *r = take_reply(q);
    wkim_reply_free(take_reply(q));
    wk_notice_raise(n);
    wk_notice_raise(n);
    assert_int_equal(wk_queue_length(q), 0);
    wkim_reply_free(r);
    wkim_reply_free(take_reply(q));
    assert_int_equal(wk_queue_length(q), 0);
    wk_notice_raise(n);
    wk_notice_raise(n);
    wkim_queue_free(q);
    wk_notice_raise(n);
    wk_notice_close(n);
}

static void lines_of_the_log_come_through_a_queue_and_drops_are_counted(void **state)
{
    wkim_config *cfg;
    wkim_node *n;
    (void)state;

    assert_int_equal(wkim_node_set_log_queue(t.n, WKIM_LOG_INFO, t.q, 0), WKIM_EINVAL);
    assert_int_equal(wkim_config_new(&cfg), WKIM_OK);
    assert_int_equal(wkim_node_new(&n, cfg), WKIM_OK);
    assert_int_equal(wkim_node_set_log_queue(n, WKIM_LOG_INFO, t.q, 1), WKIM_OK);
    for (unsigned round = 0; round < 2; round++) {
        for (int level = WK_LOG_DEBUG; level <= WK_LOG_ERROR; level++)
            wk_log(&n->log, level, "room", "event", "k=%d", level);
        wkim_reply *r = take_reply(t.q);
        const wkim_log_line *l = wkim_reply_log(r);
        assert_true(wk_slice_eq(l->room, text("room")) && wk_slice_eq(l->event, text("event")));
        assert_true(wk_slice_eq(l->fields, text("k=2")) && l->level == WKIM_LOG_INFO);
        assert_int_equal(l->dropped, 2 * round);
        wkim_reply_free(r);
    }
    wkim_node_free(n);
    wkim_config_free(cfg);
}

static void log_into_the_queue(wkim_node *n)
{
    assert_int_equal(wkim_node_set_log_queue(n, WKIM_LOG_WARN, t.q, 0), WKIM_OK);
}

static void events_are_bounded_by_bytes_and_drops_are_summed_up(void **state)
{
    static const uint8_t large[1 << 20];
    const struct wk_record rec = { .channel_id = text("g"), .payload = { large, sizeof(large) } };
    struct test_node own = { .before_start = log_into_the_queue };
    wkim_queue *events;
    wkim_reply *r;
    size_t lines = 0;
    bool total = false;
    (void)state;

    tmpdir_new(&own.dir);
    node_start(&own, NULL);
    assert_int_equal(wkim_queue_new(&events), WKIM_OK);
    assert_int_equal(wkim_node_events(own.n, events, 1u << WKIM_EVENT_MESSAGE, 1000), WKIM_OK);
    for (int i = 0; i < 300; i++)
        wk_node_event_message(own.n, &rec);
    assert_int_equal(wk_queue_length(events), 255);
    wkim_reply_free(take_reply(events));
    wk_node_event_message(own.n, &rec); /* who reads makes room */
    node_stop(&own);
    for (; wkim_queue_next(t.q, &r, 0) == WKIM_OK; wkim_reply_free(r)) {
        const wkim_log_line *l = wkim_reply_log(r);
        lines += wk_slice_eq(l->event, text("event_dropped"));
        total |= memmem(l->fields.p, l->fields.n, "total=45 ", 9) != NULL;
    }
    assert_true(total && lines < 10);
    wkim_queue_free(events);
    tmpdir_remove(&own.dir);
}

static void a_stopped_node_says_so(void **state)
{
    struct test_node own = { 0 };
    (void)state;

    tmpdir_new(&own.dir);
    node_start(&own, NULL);
    assert_int_equal(wkim_node_stop(own.n, 10000), WKIM_OK);
    assert_int_equal(wkim_node_wait_ready(own.n, -1), WKIM_ESTOPPED);
    assert_int_equal(wkim_node_start(own.n), WKIM_ESTOPPED);
    assert_non_null(strstr(wkim_last_error()->text, "was stopped"));
    node_stop(&own);
    tmpdir_remove(&own.dir);
}

static void wrong_arguments_are_refused_with_their_limit(void **state)
{
    static const uint8_t large[1 << 20];
    const wkim_slice null = { NULL, 1 }, g = text("g");
    const wkim_send sends[] = { { .size = sizeof(wkim_send), .channel_id = g, .payload = null },
                                { .size = sizeof(wkim_send), .channel_id = g, .from_uid = null },
                                { .size = sizeof(wkim_send), .channel_id = null } };
    const size_t size = sizeof(wkim_message_find);
    const wkim_message_find finds[] = {
        { .size = size, .channel_id = g, .n_ids = 3 },
        { .size = size, .channel_id = g, .n_seqs = 3 },
        { .size = size, .channel_id = g, .n_client_msg_nos = 3 },
        { .size = size, .channel_id = g, .client_msg_nos = &null, .n_client_msg_nos = 1 },
        { .size = size, .channel_id = g, .login_uid = null },
        { .size = size, .channel_id = null }
    };
    wkim_send s = { .size = sizeof(s), .channel_id = g, .payload = { large, sizeof(large) } };
    (void)state;

    assert_int_equal(wkim_user_kick(t.n, g, 256, t.q, 0), WKIM_EINVAL);
    assert_int_equal(wkim_user_kick(t.n, g, -2, t.q, 0), WKIM_EINVAL);
    assert_int_equal(wkim_user_online(t.n, &null, 1, t.q, 0), WKIM_EINVAL);
    for (size_t i = 0; i < sizeof(sends) / sizeof(sends[0]); i++)
        assert_int_equal(wkim_message_send(t.n, &sends[i], t.q, 0), WKIM_EINVAL);
    for (size_t i = 0; i < sizeof(finds) / sizeof(finds[0]); i++)
        assert_int_equal(wkim_message_get(t.n, &finds[i], t.q, 0), WKIM_EINVAL);
    assert_int_equal(wkim_message_send(t.n, &s, t.q, 0), WKIM_ETOOBIG);
    const char *limit = strstr(wkim_last_error()->text, "at most ");
    assert_non_null(limit);
    s.payload.n = strtoul(limit + 8, NULL, 10) + 1;
    assert_int_equal(wkim_message_send(t.n, &s, t.q, 0), WKIM_ETOOBIG);
    s.payload.n--;
    assert_int_equal(wkim_message_send(t.n, &s, t.q, 0), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_name_each_channel_and_user_once),
        cmocka_unit_test(a_member_is_found_in_its_list_only),
        cmocka_unit_test(a_send_without_a_type_goes_to_a_person),
        cmocka_unit_test(a_limit_comes_and_goes_for_a_client_that_is_connected),
        cmocka_unit_test(a_session_tells_a_queue_that_it_is_ready),
        cmocka_unit_test(a_notice_is_neither_lost_nor_piled_up),
        cmocka_unit_test(lines_of_the_log_come_through_a_queue_and_drops_are_counted),
        cmocka_unit_test(events_are_bounded_by_bytes_and_drops_are_summed_up),
        cmocka_unit_test(a_stopped_node_says_so),
        cmocka_unit_test(wrong_arguments_are_refused_with_their_limit),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
