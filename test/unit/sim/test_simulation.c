/* wkim/sys/sim.h as a user has it.  WK_SEEDS: how many runs under random faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
#include <wkim/sys/sim.h>
#include <wkim/wkim.h>

#define OK(call) assert_int_equal(call, WKIM_OK)
#define WAIT_MS 120000
#define ROUNDS 16

static wkim_sim *sim;
static wkim_config *cfg;
static wkim_queue *queue;
static wkim_node *nodes[4]; /* by host */

static void boot(uint32_t host)
{
    OK(wkim_sim_node_new(&nodes[host], sim, host, cfg));
    OK(wkim_node_start(nodes[host]));
}

static void subscribe(uint32_t host, wkim_queue *events)
{
    OK(wkim_node_events(nodes[host], events, 1u << WKIM_EVENT_MESSAGE, 0));
}

static void begin(uint64_t seed, uint32_t hosts, const char *sync)
{
    OK(wkim_sim_new(&sim, seed, hosts));
    OK(wkim_queue_new(&queue));
    OK(wkim_config_new(&cfg));
    OK(wkim_config_set(cfg, "cluster.slotCount", "4", WKIM_SOURCE_FLAG, NULL));
    OK(wkim_config_set(cfg, "limits.shards", seed % 2 ? "0" : "2", WKIM_SOURCE_FLAG, NULL));
    OK(wkim_config_set(cfg, "disableEncryption", "true", WKIM_SOURCE_FLAG, NULL));
    OK(wkim_config_set(cfg, "tokenAuthOn", "false", WKIM_SOURCE_FLAG, NULL));
    OK(wkim_config_set(cfg, "storage.sync", sync, WKIM_SOURCE_FLAG, NULL));
    for (uint32_t host = 1; host <= hosts; host++)
        boot(host);
    for (uint32_t host = 1; host <= hosts; host++)
        OK(wkim_node_wait_ready(nodes[host], WAIT_MS));
}

static void end(void)
{
    wkim_sim_free(sim);
    wkim_queue_free(queue);
    wkim_config_free(cfg);
}

static void post(uint32_t host, unsigned number)
{
    wkim_send s = WKIM_INIT(wkim_send);
    char text[16];

    snprintf(text, sizeof(text), "m%u", number);
    s.from_uid = wkim_str("anna");
    s.channel_id = wkim_str("ben");
    s.payload = s.client_msg_no = wkim_str(text);
    OK(wkim_message_send(nodes[host], &s, queue, 0));
}

/* Zeros for a send that failed. */
static wkim_sent answer(void)
{
    wkim_reply *r;

    OK(wkim_sim_next(sim, queue, &r, WAIT_MS));
    const wkim_sent sent = wkim_reply_code(r) == WKIM_OK ? *wkim_reply_sent(r) : (wkim_sent){ 0 };
    wkim_reply_free(r);
    return sent;
}

static wkim_sent store(uint32_t host, unsigned number)
{
    for (int tries = 0;; tries++) {
        assert_true(tries < 100);
        post(host, number);
        const wkim_sent sent = answer();
        if (sent.message_seq)
            return sent;
        wkim_sim_run(sim, 500);
    }
}

static wkim_session *login(uint32_t host, void (*on_ready)(void *user))
{
    const wkim_session_options opt = { .size = sizeof(opt), .on_ready = on_ready };
    wkim_packet p = WKIM_INIT(wkim_packet);
    wkim_session *s;
    uint8_t frame[256];

    p.type = WKIM_PACKET_CONNECT;
    p.version = 5;
    p.uid = p.device_id = wkim_str("ben");
    OK(wkim_session_open(&s, nodes[host], &opt));
    OK(wkim_session_feed(s, frame, (size_t)wkim_packet_encode(&p, 5, frame, sizeof(frame))));
    return s;
}

/* Each fault hits a send and a login under way.  Returns a hash of ids and times. */
static uint64_t play(uint64_t seed)
{
    uint64_t hash = 0;

    begin(seed, 3, "true");
    for (unsigned i = 1; i <= ROUNDS; i++) {
        const uint32_t host = 1 + wkim_sim_random(sim, 3);
        const int kind = (int)wkim_sim_random(sim, WKIM_SIM_CLOCK_STEP + 1); /* 0: a clean stop */
        wkim_session *ben = login(host, NULL);
        post(1 + wkim_sim_random(sim, 3), i);
        wkim_sim_run(sim, wkim_sim_random(sim, 6));
        if (kind)
            OK(wkim_sim_fault(sim, host, kind, kind >= WKIM_SIM_SLOW_DISK ? 2000 : 0));
        wkim_sim_run(sim, wkim_sim_random(sim, 4000));
        wkim_session_close(ben);
        if (kind <= WKIM_SIM_POWER_CUT) {
            wkim_node_free(nodes[host]);
            boot(host);
        }
        wkim_sim_heal(sim);
        const wkim_sent first = answer(), again = store(host, i);
        assert_int_equal(again.message_seq, i);
        assert_true(!first.message_seq || first.message_id == again.message_id);
        hash = hash * 31 + (uint64_t)again.message_id + wkim_sim_now_ms(sim);
    }
    end();
    return hash;
}

static void nothing_is_lost_or_doubled_under_faults(void **state)
{
    const char *seeds = getenv("WK_SEEDS");

    (void)state;
    for (uint64_t seed = seeds ? strtoull(seeds, NULL, 10) : 4; seed > 0; seed--)
        play(seed);
}

static void a_seed_repeats_its_run(void **state)
{
    const uint64_t first = play(2);

    (void)state;
    assert_int_not_equal(play(4), first);
    assert_int_equal(play(2), first);
}

/* Frees the queue.  Each message up to `last` had from 1 to `most` events. */
static void check_events(wkim_queue *events, unsigned last, unsigned most)
{
    unsigned *had = calloc(last + 1, sizeof(*had));
    wkim_reply *r;

    while (wkim_sim_next(sim, events, &r, 5000) == WKIM_OK) {
        const uint64_t seq = wkim_reply_message(r, 0)->message_seq;
        assert_in_range(seq, 1, last);
        had[seq]++;
        wkim_reply_free(r);
    }
    for (unsigned seq = 1; seq <= last; seq++)
        if (had[seq] == 0 || had[seq] > most)
            fail_msg("message %u had %u events", seq, had[seq]);
    free(had);
    wkim_queue_free(events);
}

static wkim_queue *subscribe_all(uint32_t hosts)
{
    wkim_queue *events;

    OK(wkim_queue_new(&events));
    for (uint32_t host = 1; host <= hosts; host++)
        subscribe(host, events);
    return events;
}

static void come_again(uint32_t host, wkim_queue *events)
{
    wkim_node_free(nodes[host]);
    boot(host);
    subscribe(host, events);
    wkim_sim_run(sim, 6000);
}

static void a_lost_leader_swallows_no_event(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        begin(seed, 3, "true");
        wkim_queue *events = subscribe_all(3);
        for (unsigned i = 1; i <= ROUNDS; i++) {
            const uint32_t host = 1 + i % 3, other = 1 + host % 3;
            post(other, i);
            wkim_sim_run(sim, wkim_sim_random(sim, 6));
            OK(wkim_sim_fault(sim, host, WKIM_SIM_KILL, 0));
            (void)answer();
            store(other, i);
            come_again(host, events);
        }
        check_events(events, ROUNDS, 2);
        end();
    }
}

static struct { uint32_t host; unsigned last; } chat;

/* Whatever a client gets makes the next message: that goes on inside of wkim_node_stop. */
static void chat_on(void *user)
{
    (void)user;
    if (chat.host)
        post(chat.host, ++chat.last);
}

static void a_planned_stop_repeats_no_event(void **state)
{
    (void)state;
    begin(1, 3, "true");
    wkim_queue *events = subscribe_all(3);
    for (uint32_t host = 1; host <= 3; host++) {
        chat.host = 1 + host % 3;
        wkim_session *ben = login(chat.host, chat_on);
        wkim_sim_run(sim, 300);
        OK(wkim_node_stop(nodes[host], 10000));
        chat.host = 0;
        wkim_session_close(ben);
        come_again(host, events);
    }
    assert_true(chat.last > 30);
    check_events(events, chat.last, 1);
    end();
}

/* Returns the queue of a program that subscribes so long after a message. */
static wkim_queue *subscribe_after(uint32_t hosts, uint32_t ms)
{
    begin(1, hosts, "true");
    store(1, 1);
    wkim_sim_run(sim, ms);
    return subscribe_all(hosts);
}

static void events_of_a_cluster_wait_a_while_for_their_reader(void **state)
{
    (void)state;
    check_events(subscribe_after(3, 9000), 1, 1);
    end();
    check_events(subscribe_after(3, 11000), 0, 0);
    end();
    check_events(subscribe_after(1, 0), 0, 0);
    end();
}

static unsigned losses(int kind, const char *sync)
{
    unsigned lost = 0;

    for (uint64_t seed = 1; seed <= 24; seed++) {
        begin(seed, 1, sync);
        store(1, 1);
        OK(wkim_sim_fault(sim, 1, kind, 0));
        wkim_node_free(nodes[1]);
        boot(1);
        wkim_sim_run(sim, 5000);
        post(1, 2);
        lost += answer().message_seq != 2; /* 1: it is gone; 0: the log is damaged */
        end();
    }
    return lost;
}

static void only_a_power_cut_without_sync_loses_messages(void **state)
{
    (void)state;
    assert_int_equal(losses(WKIM_SIM_POWER_CUT, "true"), 0);
    assert_int_equal(losses(WKIM_SIM_KILL, "false"), 0);
    assert_int_not_equal(losses(WKIM_SIM_POWER_CUT, "false"), 0);
}

static void each_fault_of_a_majority_holds_up_sends(void **state)
{
    (void)state;
    for (int kind = WKIM_SIM_CUT; kind <= WKIM_SIM_PAUSE; kind++) {
        wkim_reply *r = NULL;
        begin(1, 3, "true");
        store(3, 1);
        wkim_sim_run(sim, 1000);
        for (uint32_t host = 1; host <= 2; host++)
            OK(wkim_sim_fault(sim, host, kind, kind >= WKIM_SIM_SLOW_DISK ? 1000000 : 0));
        post(3, 2);
        assert_true(wkim_sim_next(sim, queue, &r, 1000) != WKIM_OK || wkim_reply_code(r));
        wkim_reply_free(r);
        end();
    }
}

static void a_client_receives_and_idles_out_in_virtual_time(void **state)
{
    wkim_packet p = WKIM_INIT(wkim_packet);
    wkim_slice frame;

    (void)state;
    begin(1, 3, "true");
    for (uint32_t host = 1; host <= 3; host++)
        OK(wkim_sim_fault(sim, host, WKIM_SIM_CLOCK_STEP, -1000000));
    wkim_session *ben = login(2, NULL);
    wkim_sim_run(sim, 5000);
    store(1, 1);
    wkim_sim_run(sim, 1000);
    while (wkim_session_drain(ben, &frame, NULL) == 1)
        assert_true(wkim_packet_decode(&p, frame.p, frame.n, 5) > 0);
    assert_int_equal(p.type, WKIM_PACKET_RECV);
    assert_in_range(p.timestamp, 1767225600 - 1000, 1767225600 - 900);
    assert_false(wkim_session_ended(ben));
    wkim_sim_run(sim, (uint32_t)wkim_config_int(cfg, "connIdleTime") + 10000);
    assert_true(wkim_session_ended(ben));
    wkim_session_close(ben);
    end();
}

/* Sends one more message at that time, and returns how many frames the client then gets. */
static unsigned frames_at(uint64_t ms, wkim_session *client, unsigned number)
{
    wkim_slice frame;
    unsigned frames = 0;

    assert_true(wkim_sim_now_ms(sim) <= ms);
    wkim_sim_run(sim, (uint32_t)(ms - wkim_sim_now_ms(sim)));
    store(1, number);
    wkim_sim_run(sim, 100);
    while (wkim_session_drain(client, &frame, NULL) == 1)
        frames++;
    return frames;
}

/* A client may owe more RECVACKs than its quota until its oldest message is ten seconds old. */
static void a_burst_closes_only_who_is_late_with_its_oldest_message(void **state)
{
    const unsigned burst = 1500;

    (void)state;
    begin(1, 1, "false");
    wkim_session *ben = login(1, NULL);
    wkim_sim_run(sim, 1000);
    const uint64_t began = wkim_sim_now_ms(sim);
    for (unsigned i = 1; i <= burst; i++)
        post(1, i);
    for (unsigned i = 1; i <= burst; i++)
        assert_int_not_equal(answer().message_seq, 0);

    assert_int_equal(frames_at(began + 9000, ben, burst + 1), 1 + burst + 1); /* and a CONNACK */
    assert_false(wkim_session_ended(ben));
    frames_at(began + 11000, ben, burst + 2);
    assert_true(wkim_session_ended(ben));
    wkim_session_close(ben);
    end();
}

static void what_cannot_be_done_is_refused(void **state)
{
    wkim_node *n;
    char *text;

    (void)state;
    assert_int_equal(wkim_sim_new(&sim, 1, 6), WKIM_EINVAL);
    begin(1, 2, "true");
    assert_int_equal(wkim_sim_node_new(&n, sim, 1, cfg), WKIM_EBUSY);
    assert_int_equal(wkim_sim_node_new(&n, sim, 3, cfg), WKIM_EINVAL);
    assert_int_equal(wkim_sim_fault(sim, 1, 99, 0), WKIM_EINVAL);
    assert_int_equal(wkim_sim_fault(sim, 1, WKIM_SIM_CUT, 1), WKIM_EINVAL);
    assert_int_equal(wkim_sim_fault(sim, 1, WKIM_SIM_PAUSE, -1), WKIM_EINVAL);
    assert_int_equal(wkim_node_attach(nodes[1], -1, 0, NULL, 0), WKIM_EUNSUPPORTED);
    assert_int_equal(wkim_node_cluster(nodes[1], &text), WKIM_EUNSUPPORTED);
    assert_int_equal(wkim_node_listen(nodes[1], "tcp://127.0.0.1:0", NULL, NULL),
                     WKIM_EUNSUPPORTED);
    assert_int_equal(wkim_node_backup(nodes[1], "copy", NULL, 0), WKIM_EUNSUPPORTED);
    OK(wkim_node_metrics(nodes[1], &text));
    wkim_text_free(text);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_is_lost_or_doubled_under_faults),
        cmocka_unit_test(a_seed_repeats_its_run),
        cmocka_unit_test(a_lost_leader_swallows_no_event),
        cmocka_unit_test(a_planned_stop_repeats_no_event),
        cmocka_unit_test(events_of_a_cluster_wait_a_while_for_their_reader),
        cmocka_unit_test(only_a_power_cut_without_sync_loses_messages),
        cmocka_unit_test(each_fault_of_a_majority_holds_up_sends),
        cmocka_unit_test(a_client_receives_and_idles_out_in_virtual_time),
        cmocka_unit_test(a_burst_closes_only_who_is_late_with_its_oldest_message),
        cmocka_unit_test(what_cannot_be_done_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
