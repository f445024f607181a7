/* Receivers that refuse some events, hang on them, or are down for a while. */
#include "world.h"

#define STEP_MS 10

struct receiver {
    struct world *w;
    bool bad[ROWS], down; /* by message id */
    uint64_t timeout_ms;  /* a refusal takes this long */
    uint32_t taken[ROWS], n_taken, dead, requests;
    uint64_t newest[SLOTS];
    bool reordered;
};

static const int events[] = { WK_WEBHOOK_NOTIFY, WK_WEBHOOK_OFFLINE };

static struct receiver receiver_new(int event)
{
    struct world *w = world_new();

    w->event = event;
    w->out_max = OUT_ROOM;
    w->opt.tries_max = 0;
    w->opt.notify_max = 100;
    w->opt.in_flight_max = 16;
    w->opt.rows_max = 0;
    w->opt.offline_bytes_max = 64 << 20;
    return (struct receiver){ .w = w };
}

static void emit(struct receiver *t, uint32_t slot, bool bad)
{
    t->bad[t->w->next_id + 1] = bad;
    if (t->w->event == WK_WEBHOOK_OFFLINE)
        (void)store_offline(t->w, slot, 1);
    else
        store(t->w, slot);
}

static uint64_t message_id(const struct wk_webhook_request *r, uint32_t i)
{
    return r->n_rows ? r->rows[i].id >> 16 : (uint64_t)r->record.message_id;
}

static void respond(struct receiver *t, uint32_t index)
{
    struct wk_webhook_request *r = t->w->out[index];
    bool ok = !t->down;

    for (uint32_t i = 0; i < r->n_items; i++)
        ok = ok && !t->bad[message_id(r, i)];
    if (!ok && !r->dead && t->w->now_ms < r->sent_ms + t->timeout_ms)
        return;
    for (uint32_t i = 0; ok && !r->dead && i < r->n_items; i++) {
        uint64_t *newest = &t->newest[r->n_rows ? r->rows[i].slot : 0];
        t->reordered |= message_id(r, i) < *newest;
        *newest = message_id(r, i);
        t->n_taken += t->taken[*newest]++ == 0;
    }
    t->requests++;
    t->dead += r->dead ? r->n_items : 0;
    r->refused = !ok;
    answer(t->w, index, ok || r->dead);
}

static void serve(struct receiver *t, uint64_t ms)
{
    for (uint64_t spent = 0; spent < ms; spent += STEP_MS) {
        pass(t->w, STEP_MS);
        compute(t->w, 1);
        for (uint32_t i = t->w->n_out; i-- > 0;)
            respond(t, i);
    }
}

static void expect_recovery(struct receiver *t)
{
    memset(t->bad, 0, sizeof(t->bad));
    t->down = false;
    serve(t, 120000);
    assert_int_equal(t->dead, 0);
    assert_int_equal(t->n_taken, t->w->next_id);
    assert_int_equal(left(t->w), 0);
    assert_true(wk_webhook_idle(t->w->hook));
    world_free(t->w);
}

static void later_events_pass_refused_ones_within_20_seconds(void **state)
{
    static const struct {
        uint32_t bad, gap_ms, timeout_ms;
    } cases[] = { { 1, 0, 0 },       { 1, 600000, 0 },  { 150, 0, 0 },
                  { 40, 600, 0 },    { 1, 0, 2000 },    { 4, 600, 2000 },
                  { 1, 600, 30000 }, { 4, 600, 30000 }, { 3, 100000, 30000 } };
    (void)state;

    for (size_t i = 0; i < 2 * sizeof(cases) / sizeof(*cases); i++) {
        struct receiver t = receiver_new(events[i % 2]);
        started(t.w);
        t.timeout_ms = cases[i / 2].timeout_ms;
        for (uint32_t k = 0; k < cases[i / 2].bad; k++) {
            emit(&t, 0, true);
            serve(&t, cases[i / 2].gap_ms);
        }
        for (uint32_t k = 0; k < 10; k++)
            emit(&t, 0, false);
        /* A batch that mixes good and hanging events is split only after its timeout. */
        const bool mixed = t.w->event == WK_WEBHOOK_NOTIFY && cases[i / 2].bad == 4;
        serve(&t, 20000 + (mixed ? 2 * t.timeout_ms : 0));
        /* Good events of an unanswered batch are overtaken along with the bad one. */
        if (t.n_taken != 10 || (t.reordered && !t.timeout_ms))
            fail_msg("case %zu: %u arrived, reordered: %d", i, t.n_taken, t.reordered);
        expect_recovery(&t);
    }
}

static void steady_traffic_with_bad_events_keeps_flowing(void **state)
{
    (void)state;
    for (int e = 0; e < 2; e++) {
        struct receiver t = receiver_new(events[e]);
        started(t.w);
        for (uint32_t i = 0; i < 3000; i++) {
            emit(&t, i % SLOTS, i % 10 == 0);
            serve(&t, 40);
        }
        serve(&t, 10000);
        assert_int_equal(t.n_taken, 2700);
        assert_false(t.reordered);
        expect_recovery(&t);
    }
}

static void only_the_bad_message_of_a_batch_uses_up_its_tries(void **state)
{
    struct receiver t = receiver_new(WK_WEBHOOK_NOTIFY);
    (void)state;

    t.w->opt.tries_max = 5;
    started(t.w);
    for (uint32_t i = 1; i <= 100; i++)
        emit(&t, i % SLOTS, i == 37);
    serve(&t, 40000);
    assert_int_equal(t.n_taken, 99);
    assert_int_equal(t.dead, 1);
    assert_int_equal(t.w->last_given_up, 37);
    world_free(t.w);
}

static void an_outage_with_error_responses_keeps_events_and_order(void **state)
{
    (void)state;
    for (int e = 0; e < 2; e++) {
        struct receiver t = receiver_new(events[e]);
        started(t.w);
        t.down = true;
        for (uint32_t i = 0; i < 2000; i++) {
            emit(&t, i % SLOTS, false);
            serve(&t, 300);
        }
        assert_in_range(t.requests, 1, 6000); /* ten a second */
        while (t.w->n_out)
            serve(&t, STEP_MS);
        expect_recovery(&t);
        assert_false(t.reordered);
    }
}

static void an_overtaken_status_is_not_delivered_late(void **state)
{
    struct receiver t = receiver_new(WK_WEBHOOK_ONLINESTATUS);
    (void)state;

    started(t.w);
    t.bad[1] = t.bad[2] = true;
    online(t.w, "ann-0-1-7-1-1");
    online(t.w, "bob-0-1-8-1-1");
    online(t.w, "ann-0-0-7-0-0");
    serve(&t, 20000);
    assert_int_equal(t.taken[3], 1);
    t.bad[1] = t.bad[2] = false;
    serve(&t, 60000);
    assert_int_equal(t.taken[1], 0);
    assert_int_equal(t.taken[2], 1);
    assert_int_equal(t.dead, 1);
    world_free(t.w);
}

static void restart(struct receiver *t)
{
    wk_webhook_drain(t->w->hook, t->w->now_ms);
    serve(t, 30000);
    assert_true(wk_webhook_idle(t->w->hook));
    wk_webhook_free(t->w->hook);
    assert_int_equal(wk_webhook_new(&t->w->hook, &t->w->opt), WKIM_OK);
    lead(t->w, 1);
}

static void random_outages_restarts_and_leader_changes_lose_nothing(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct receiver t = receiver_new(events[seed % 2]);
        struct wk_rng rng;
        wk_rng_seed(&rng, seed);
        started(t.w);
        t.timeout_ms = seed % 3 * 5000;
        for (int i = 0; i < 300; i++) {
            const uint32_t slot = (uint32_t)wk_rng_below(&rng, SLOTS);
            emit(&t, slot, wk_rng_below(&rng, 20) == 0);
            serve(&t, wk_rng_below(&rng, 500));
            t.down ^= wk_rng_below(&rng, 40) == 0;
            if (i == 150)
                restart(&t);
            if (wk_rng_below(&rng, 50) == 0) {
                wk_webhook_lost(t.w->hook, slot);
                wk_webhook_lead(t.w->hook, slot);
                wk_webhook_recovered(t.w->hook, t.w->event, slot, 1, t.w->now_ms);
            }
        }
        expect_recovery(&t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(later_events_pass_refused_ones_within_20_seconds),
        cmocka_unit_test(steady_traffic_with_bad_events_keeps_flowing),
        cmocka_unit_test(only_the_bad_message_of_a_batch_uses_up_its_tries),
        cmocka_unit_test(an_outage_with_error_responses_keeps_events_and_order),
        cmocka_unit_test(an_overtaken_status_is_not_delivered_late),
        cmocka_unit_test(random_outages_restarts_and_leader_changes_lose_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
