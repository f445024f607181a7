/* Logins and SENDs that are offered to the embedding program. */
#include "node_test.h"
#include "node/send/stages.h"
#include "oom.h"
#include <pthread.h>
#include <unistd.h>

static struct test_node t;
static wkim_queue *offers;
static wkim_admit_options options;
static struct client ann, bob;

static void admit(wkim_node *n)
{
    assert_int_equal(wkim_node_admit(n, options.on_offer ? NULL : offers, &options), WKIM_OK);
    for (enum wk_send_stage s = WK_SEND_STAGE_PLUGINS; s < WK_SEND_STAGES; s++) {
        const wkim_admit_options o = { .size = sizeof(o), .timeout_ms = 600000, .tag = s };
        assert_int_equal(wk_stage_install(n, s, offers, &o, 0), WKIM_OK);
    }
}

static void start(wkim_admit_options o)
{
    options = o;
    options.size = sizeof(o);
    options.timeout_ms = o.timeout_ms ? o.timeout_ms : 600000;
    t.before_start = admit;
    tmpdir_new(&t.dir);
    assert_int_equal(wkim_queue_new(&offers), WKIM_OK);
    node_start(&t, (const char *[]){ "limits.loginTimeout", "60s", "limits.maxPayload", "2048",
                                     "limits.sendPerSecond", "0", "limits.sendPerSecondPerUser",
                                     "0", NULL });
    if (o.kinds == WKIM_ADMIT_SEND) {
        client_login(&ann, &t, "ann", "phone", "secret");
        client_login(&bob, &t, "bob", "phone", "secret");
    }
}

static int teardown(void **state)
{
    (void)state;
    if (ann.s)
        client_close(&ann);
    if (bob.s)
        client_close(&bob);
    if (t.n)
        node_stop(&t);
    wkim_queue_free(offers);
    tmpdir_remove(&t.dir);
    assert_int_equal(oom_live(), 0);
    return 0;
}

static void assert_text(wkim_slice s, const char *expected)
{
    assert_int_equal(s.n, strlen(expected));
    if (s.n)
        assert_memory_equal(s.p, expected, s.n);
}

static wkim_reply *offered_login(struct client *c, const char *uid)
{
    const wkim_packet p = { .size = sizeof(p), .type = WKIM_PACKET_CONNECT, .version = 5,
                            .uid = text(uid), .device_id = text("phone"), .token = text("secret") };

    if (c->s)
        client_close(c);
    assert_int_equal(client_open(c, &t), WKIM_OK);
    assert_int_equal(client_put(c, &p), WKIM_OK);
    return take_reply(offers);
}

static wkim_reply *offered_send(uint32_t seq)
{
    assert_int_equal(client_send(&ann, "bob", seq), WKIM_OK);
    return take_reply(offers);
}

static void ann_gets(uint8_t type, int reason)
{
    client_expect(&ann, type);
    assert_int_equal(ann.p.reason, reason);
}

static void bob_gets(const char *no, const char *payload)
{
    client_expect(&bob, WKIM_PACKET_RECV);
    assert_text(bob.p.client_msg_no, no);
    assert_text(bob.p.payload, payload);
}

static void ann_leaves(uint64_t others)
{
    wkim_node_stats s = WKIM_INIT(wkim_node_stats);

    client_close(&ann);
    for (int i = 0; wkim_node_stats_get(t.n, &s) != WKIM_OK || s.connections != others; i++) {
        assert_true(i < 20000);
        nanosleep(&(struct timespec){ 0, 1000000 }, NULL);
    }
}

static void the_program_decides_on_logins(void **state)
{
    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_LOGIN, .tag = 7 });
    wkim_reply *r = offered_login(&ann, "ann");
    assert_int_equal(wkim_reply_tag(r), 7);
    assert_int_equal(wkim_reply_offer(r)->kind, WKIM_ADMIT_LOGIN);
    assert_text(wkim_reply_offer(r)->uid, "ann");
    assert_text(wkim_reply_offer(r)->token, "secret");
    assert_int_equal(wkim_admit_refuse(r, 0), WKIM_OK);
    ann_gets(WKIM_PACKET_CONNACK, WKIM_REASON_AUTH_FAIL);
    assert_int_equal(wkim_admit_refuse(offered_login(&ann, "ann"), 200), WKIM_OK);
    ann_gets(WKIM_PACKET_CONNACK, 200);
    assert_int_equal(wkim_admit_replace(offered_login(&ann, "ann"), text("x")), WKIM_EINVAL);
    ann_gets(WKIM_PACKET_CONNACK, WKIM_REASON_AUTH_FAIL);
    wkim_reply_free(offered_login(&ann, "ann"));
    assert_int_equal(client_get(&ann, 20), WKIM_ESTOPPED);
    r = offered_login(&ann, "ann");
    ann_leaves(0);
    assert_int_equal(wkim_admit_accept(r), WKIM_OK);

    r = offered_login(&ann, "ann");
    const int64_t conn_id = wkim_reply_offer(r)->conn_id;
    assert_int_equal(client_send(&ann, "bob", 1), WKIM_OK); /* waits for the login */
    assert_int_equal(wkim_admit_accept(r), WKIM_OK);
    ann_gets(WKIM_PACKET_CONNACK, WKIM_REASON_SUCCESS);
    ann_gets(WKIM_PACKET_SENDACK, WKIM_REASON_SUCCESS);
    assert_int_equal(wkim_node_conn_kick(t.n, 0, text("ann"), conn_id, 0, NULL, 0), WKIM_OK);
    ann_gets(WKIM_PACKET_DISCONNECT, WKIM_REASON_KICK);
    assert_int_equal(wkim_admit_accept(offered_login(&ann, "ann")), WKIM_OK);
    ann_gets(WKIM_PACKET_CONNACK, WKIM_REASON_SUCCESS);
    assert_int_equal(wkim_user_kick(t.n, text("ann"), -1, NULL, 0), WKIM_OK);
    ann_gets(WKIM_PACKET_DISCONNECT, WKIM_REASON_KICK);
    assert_int_equal(wkim_node_admit(t.n, offers, NULL), WKIM_EINVAL);
}

static void sends_keep_their_order_whichever_is_answered_first(void **state)
{
    wkim_reply *r[4];
    int reasons[4] = { 0 };

    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND });
    for (uint32_t i = 0; i < 4; i++)
        r[i] = offered_send(i);
    assert_text(wkim_reply_offer(r[0])->channel_id, "bob");
    assert_text(wkim_reply_offer(r[0])->payload, "hi");
    assert_text(wkim_reply_offer(r[0])->token, "");
    assert_int_equal(wkim_admit_accept(r[3]), WKIM_OK);
    assert_int_equal(wkim_admit_replace(r[2], text("changed")), WKIM_OK);
    assert_int_equal(wkim_admit_refuse(r[1], 129), WKIM_OK);
    assert_int_equal(wkim_admit_accept(r[0]), WKIM_OK);
    bob_gets("n0", "hi");
    bob_gets("n2", "changed");
    bob_gets("n3", "hi");
    for (int i = 0; i < 4; i++) {
        client_expect(&ann, WKIM_PACKET_SENDACK);
        reasons[ann.p.client_seq % 4] = ann.p.reason;
    }
    assert_memory_equal(reasons, ((int[]){ 1, 129, 1, 1 }), sizeof(reasons));

    r[0] = offered_send(4); /* counts though its sender does not wait */
    ann_leaves(1);
    assert_int_equal(wkim_admit_accept(r[0]), WKIM_OK);
    bob_gets("n4", "hi");
}

static void without_an_answer_in_time_the_fallback_counts(void **state)
{
    const int accept = *state != NULL;

    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND, .timeout_ms = 20, .fallback = accept });
    wkim_reply *r = offered_send(1);
    ann_gets(WKIM_PACKET_SENDACK, accept ? WKIM_REASON_SUCCESS : WKIM_REASON_SYSTEM_ERROR);
    assert_int_equal(wkim_admit_replace(r, text("late")), WKIM_ETIMEOUT);
}

static void neither_a_wrong_answer_nor_a_flood_gets_past_the_program(void **state)
{
    static const uint8_t large[2049];
    wkim_reply *r;
    int offered = 0;

    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND, .max_bytes = 8192,
                                .fallback = WKIM_FALLBACK_ACCEPT });
    assert_int_equal(wkim_admit_refuse(offered_send(1), WKIM_REASON_SUCCESS), WKIM_EINVAL);
    ann_gets(WKIM_PACKET_SENDACK, WKIM_REASON_NOT_ALLOW_SEND);
    assert_int_equal(wkim_admit_replace(offered_send(2), (wkim_slice){ large, sizeof(large) }),
                     WKIM_ETOOBIG);
    ann_gets(WKIM_PACKET_SENDACK, WKIM_REASON_NOT_ALLOW_SEND);
    for (uint32_t i = 3; i <= 50; i++)
        assert_int_equal(client_send(&ann, "bob", i), WKIM_OK);
    while (ann.p.client_seq != 50)
        ann_gets(WKIM_PACKET_SENDACK, WKIM_REASON_SYSTEM_ERROR);
    /* Events in the same queue push out no offer. */
    assert_int_equal(wkim_node_events(t.n, offers, 1u << WKIM_EVENT_MESSAGE, 1), WKIM_OK);
    assert_int_equal(call_send(&t, "eve", "bob", "own", NULL), WKIM_OK);
    bob_gets("own", "hello");
    for (; wkim_reply_offer(r = take_reply(offers)); offered++) {
        assert_int_equal(wkim_admit_refuse(r, 99), WKIM_OK);
        ann_gets(WKIM_PACKET_SENDACK, 99);
    }
    assert_int_equal(wkim_admit_accept(r), WKIM_EINVAL);
    assert_in_range(offered, 2, 20);
    assert_int_equal(wkim_admit_accept(offered_send(51)), WKIM_OK);
    bob_gets("n51", "hi");
}

static void offers_outlive_the_node(void **state)
{
    (void)state;
    start((wkim_admit_options){ 0 });
    assert_int_equal(wkim_admit_accept(offered_login(&ann, "ann")), WKIM_OK);
    wkim_reply *send = offered_send(1), *login = offered_login(&bob, "bob");
    assert_int_equal(wkim_admit_accept(offered_send(2)), WKIM_OK);
    assert_int_equal(client_send(&ann, "bob", 3), WKIM_OK); /* never taken */
    assert_int_equal(wkim_node_stop(t.n, 10000), WKIM_OK);
    client_close(&ann);
    client_close(&bob);
    node_stop(&t);
    assert_text(wkim_reply_offer(send)->uid, "ann");
    assert_int_equal(wkim_admit_accept(send), WKIM_ETIMEOUT);
    assert_int_equal(wkim_admit_accept(login), WKIM_ETIMEOUT);
}

static void payload_becomes_number(wkim_reply *r)
{
    (void)wkim_admit_replace(r, wkim_reply_offer(r)->client_msg_no);
}

static void a_callback_may_answer_at_once(void **state)
{
    char no[32];

    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND, .on_offer = payload_becomes_number });
    for (uint32_t i = 0; i < 200; i++)
        assert_int_equal(client_send(&ann, "bob", i), WKIM_OK);
    for (uint32_t i = 0; i < 200; i++) {
        snprintf(no, sizeof(no), "n%u", i);
        bob_gets(no, no);
    }
}

static wkim_reply *offered_to(enum wk_send_stage stage, const char *payload)
{
    wkim_reply *r = take_reply(offers);

    assert_int_equal(wkim_reply_tag(r), stage);
    assert_text(wkim_reply_offer(r)->payload, payload);
    return r;
}

static void start_all_stages(void)
{
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND });
    wk_stage_enable(t.n, WK_SEND_STAGE_PLUGINS, true);
    wk_stage_enable(t.n, WK_SEND_STAGE_WEBHOOK, true);
}

static void stages_run_in_turn_and_keep_the_order(void **state)
{
    (void)state;
    start_all_stages();
    wkim_reply *first = offered_send(1);
    wkim_admit_replace(offered_send(2), text("a"));
    wkim_admit_replace(offered_to(WK_SEND_STAGE_PLUGINS, "a"), text("b"));
    wkim_admit_accept(offered_to(WK_SEND_STAGE_WEBHOOK, "b"));
    wkim_admit_replace(first, text("c"));
    wk_stage_fail(offered_to(WK_SEND_STAGE_PLUGINS, "c"), true);
    wkim_admit_replace(offered_to(WK_SEND_STAGE_WEBHOOK, "c"), text("d"));
    bob_gets("n1", "d");
    bob_gets("n2", "b");
    ann_gets(WKIM_PACKET_SENDACK, WKIM_REASON_SUCCESS);
    ann_gets(WKIM_PACKET_SENDACK, WKIM_REASON_SUCCESS);

    wkim_admit_replace(offered_send(3), text("e"));
    wkim_admit_refuse(offered_to(WK_SEND_STAGE_PLUGINS, "e"), 25);
    ann_gets(WKIM_PACKET_SENDACK, 25);
    assert_int_not_equal(wkim_queue_next(offers, &first, 0), WKIM_OK);
}

static void disabling_the_last_stage_keeps_the_order(void **state)
{
    const wkim_packet ping = { .size = sizeof(ping), .type = WKIM_PACKET_PING };

    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND });
    wkim_reply *first = offered_send(1);
    wk_stage_enable(t.n, WK_SEND_STAGE_PROGRAM, false);
    assert_int_equal(client_send(&ann, "bob", 2), WKIM_OK);
    assert_int_equal(client_put(&ann, &ping), WKIM_OK);
    client_expect(&ann, WKIM_PACKET_PONG);
    wkim_admit_replace(first, text("a"));
    bob_gets("n1", "a");
    client_expect(&bob, WKIM_PACKET_RECV);
    assert_text(bob.p.client_msg_no, "n2");
}

static void http_sends_pass_only_the_webhook_and_end_with_the_node(void **state)
{
    wkim_send s = { .size = sizeof(s), .from_uid = text("ann"), .channel_id = text("bob"),
                    .client_msg_no = text("http"), .payload = text("a") };

    (void)state;
    start_all_stages();
    assert_int_equal(wk_stages_send(t.n, &s, NULL, 0), WKIM_OK);
    wkim_admit_replace(offered_to(WK_SEND_STAGE_WEBHOOK, "a"), text("b"));
    bob_gets("http", "b");
    s.client_msg_no = text("library");
    assert_int_equal(wkim_message_send(t.n, &s, NULL, 0), WKIM_OK);
    bob_gets("library", "a");

    assert_int_equal(wk_stages_send(t.n, &s, offers, 0), WKIM_OK);
    wkim_reply *held = offered_to(WK_SEND_STAGE_WEBHOOK, "a");
    assert_false(wk_stage_expired(held));
    (void)wkim_node_stop(t.n, 1000);
    assert_true(wk_stage_expired(held));
    wkim_reply *sent = take_reply(offers);
    assert_int_equal(wkim_reply_code(sent), WKIM_EBUSY);
    assert_int_equal(wkim_reply_reason(sent), WKIM_REASON_SYSTEM_ERROR);
    assert_non_null(strstr(wk_stages_refusal(sent), "stopped"));
    wkim_reply_free(sent);
    assert_int_equal(wkim_admit_accept(held), WKIM_ETIMEOUT);
}

static void edit_own_message(const char *client_msg_no)
{
    assert_int_equal(call_send(&t, "ann", "bob", client_msg_no, NULL), WKIM_OK);
    wkim_reply *sent = take_reply(t.q);
    const wkim_edit e = { .size = sizeof(e), .login_uid = text("ann"), .channel_id = text("bob"),
                          .channel_type = 1, .payload = text("edited"), .enforce = 1,
                          .message_id = wkim_reply_sent(sent)->message_id };

    wkim_reply_free(sent);
    assert_int_equal(wkim_message_edit(t.n, &e, t.q, 0), WKIM_OK);
}

static void a_thread_never_waits_for_the_offer_of_its_own_edit(void **state)
{
    wkim_reply *none;

    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND });
    for (int i = 0; i < 2; i++) { /* before and after it has first taken from `offers` */
        edit_own_message(i ? "second" : "first");
        assert_int_equal(take_code(t.q), WKIM_EBUSY);
        assert_int_equal(wkim_queue_next(offers, &none, 0), WKIM_EAGAIN);
    }
    edit_own_message("third"); /* a wait for another call leaves the offer alone */
    assert_int_equal(call_send(&t, "ann", "bob", "other", NULL), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(wkim_admit_refuse(take_reply(offers), 0), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_EDENIED);
}

static void *refuse_late(void *ready)
{
    wkim_reply *r;

    (void)wkim_queue_next(offers, &r, 0);
    sem_post(ready);
    usleep(600000); /* longer than an assumed taker waits */
    if (wkim_queue_next(offers, &r, 20000) == WKIM_OK)
        (void)wkim_admit_refuse(r, 0);
    return NULL;
}

static void a_blocking_edit_waits_for_another_thread_that_takes_the_offers(void **state)
{
    pthread_t taker;
    sem_t ready;

    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND });
    sem_init(&ready, 0, 0);
    assert_int_equal(pthread_create(&taker, NULL, refuse_late, &ready), 0);
    sem_wait(&ready);
    edit_own_message("one");
    assert_int_equal(take_code(t.q), WKIM_EDENIED);
    pthread_join(taker, NULL);
}

static void *take_once(void *stay)
{
    wkim_reply *none;

    (void)wkim_queue_next(offers, &none, 0);
    for (int i = 0; stay && i < 2; i++)
        pthread_barrier_wait(stay);
    return NULL;
}

static void a_taker_counts_until_it_ends_or_another_claims_the_queue(void **state)
{
    pthread_barrier_t stay;
    pthread_t taker;
    wkim_reply *none;

    (void)state;
    start((wkim_admit_options){ .kinds = WKIM_ADMIT_SEND, .timeout_ms = 60000 });
    for (int i = 0; i < 40; i++) {
        assert_int_equal(pthread_create(&taker, NULL, take_once, NULL), 0);
        pthread_join(taker, NULL);
    }
    take_once(NULL);
    edit_own_message("one");
    assert_int_equal(take_code(t.q), WKIM_EBUSY);

    pthread_barrier_init(&stay, NULL, 2);
    assert_int_equal(pthread_create(&taker, NULL, take_once, &stay), 0);
    pthread_barrier_wait(&stay);
    take_once(NULL);
    edit_own_message("two");
    assert_int_equal(wkim_queue_next(t.q, &none, 1100), WKIM_EAGAIN);
    assert_int_equal(wkim_queue_take(offers, NULL, 0, 0), 0);
    assert_int_equal(take_code(t.q), WKIM_EBUSY);
    pthread_barrier_wait(&stay);
    pthread_join(taker, NULL);
}

int main(void)
{
#define TEST(name, state) cmocka_unit_test_prestate_setup_teardown(name, NULL, teardown, state)
    const struct CMUnitTest tests[] = {
        TEST(the_program_decides_on_logins, NULL),
        TEST(sends_keep_their_order_whichever_is_answered_first, NULL),
        TEST(without_an_answer_in_time_the_fallback_counts, NULL),
        TEST(without_an_answer_in_time_the_fallback_counts, "accept"),
        TEST(neither_a_wrong_answer_nor_a_flood_gets_past_the_program, NULL),
        TEST(a_thread_never_waits_for_the_offer_of_its_own_edit, NULL),
        TEST(a_blocking_edit_waits_for_another_thread_that_takes_the_offers, NULL),
        TEST(a_taker_counts_until_it_ends_or_another_claims_the_queue, NULL),
        TEST(offers_outlive_the_node, NULL),
        TEST(a_callback_may_answer_at_once, NULL),
        TEST(stages_run_in_turn_and_keep_the_order, NULL),
        TEST(disabling_the_last_stage_keeps_the_order, NULL),
        TEST(http_sends_pass_only_the_webhook_and_end_with_the_node, NULL),
    };

    oom_install();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
