/* Effects in other slots while their own slot changes hands. */
#include "im_test.h"
#include "base/list.h"
#include "im/internal.h"

static struct cl c;

static int setup(void **state)
{
    (void)state;
    cl_new(&c, NULL);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cl_free(&c);
    return 0;
}

/* Two people of shard 1 whose pair lives on shard 0. */
struct pair {
    char a[16], b[16], id[40];
    uint32_t slot;
};

static void find_pair(struct pair *p)
{
    struct wk_buf sid = WK_BUF_INIT;

    for (unsigned n = 0;; n++) {
        cl_name_on(&c, p->a, sizeof(p->a), "a", 1, n);
        cl_name_on(&c, p->b, sizeof(p->b), "b", 1, n / 2);
        wk_buf_clear(&sid);
        wk_channel_id_put(&sid, PERSON, wk_str(p->a), wk_str(p->b), false);
        snprintf(p->id, sizeof(p->id), "%.*s", (int)sid.n, (const char *)sid.p);
        if (cl_shard_index(&c, p->id) == 0)
            break;
    }
    wk_buf_fini(&sid);
    p->slot = cl_slot(&c, p->id);
}

static struct im_slot *state_of(uint32_t slot)
{
    return wk_slot_state(wk_cluster_slot(c.cluster, slot));
}

/* A first message whose conversation rows are on their way to shard 1, which does not run. */
static void begin_send(const struct pair *p, struct cl_call *call)
{
    struct wk_record r = { .channel_type = PERSON,
                           .message_id = 1,
                           .channel_id = wk_str(p->id),
                           .from_uid = wk_str(p->a),
                           .payload = wk_str("x") };
    struct wk_buf in = WK_BUF_INIT;

    im_send_encode(&in, &(struct im_send_head){ .bits = IM_SEND_API }, &r);
    cl_begin(&c, call, IM_SEND, p->slot, &in);
    for (unsigned i = 0; state_of(p->slot)->count->effects == 0; i++) {
        (void)cl_poll(&c, 0);
        assert_true(i < 100000000);
    }
    assert_false(call->done);
}

/* What losing and taking the lead does to the machine. */
static void change_leader(uint32_t slot)
{
    const struct wk_slot_machine m = im_machine(c.im);
    struct wk_slot *s = wk_cluster_slot(c.cluster, slot);

    m.close(m.user, s);
    assert_int_equal(m.open(m.user, s), WKIM_OK);
    m.lead(m.user, s);
}

/* The command is stored, so its answer is success; the row brings the rest of its effects. */
static void a_slot_that_closes_answers_whose_effects_are_under_way(void **state)
{
    (void)state;
    struct pair p;
    struct cl_call call;

    find_pair(&p);
    begin_send(&p, &call);
    change_leader(p.slot);
    for (unsigned i = 0; !call.done && i < 1000; i++)
        (void)cl_poll(&c, 0);
    assert_true(call.done);
    assert_int_equal(call.call.code, WKIM_OK);
    wk_call_fini(&call.call);
}

/* Answers to a run of before find nobody; the run of the next leader does the work once. */
static void late_answers_to_a_closed_slot_touch_nothing(void **state)
{
    (void)state;
    struct pair p;
    struct cl_call call;
    struct cl_conversation seen;

    find_pair(&p);
    begin_send(&p, &call);
    change_leader(p.slot);
    assert_int_equal(state_of(p.slot)->count->effects, 1);
    change_leader(p.slot); /* two runs without a slot, and a third */
    cl_settle(&c);
    assert_int_equal(state_of(p.slot)->count->effects, 0);
    assert_int_equal(cl_outbox(&c, p.slot), 0);
    assert_int_equal(cl_conversations(&c, p.a), 1);
    seen = cl_conversation(&c, p.b, PERSON, p.a);
    assert_true(seen.found);
    assert_int_equal(seen.unread, 1);
    assert_true(call.done);
    wk_call_fini(&call.call);
}

/* Whether "u" has the conversation after this effect of slot 3. */
static bool after_effect(uint16_t op, uint64_t position, uint32_t part, uint64_t ms)
{
    struct wk_buf in = WK_BUF_INIT, request = WK_BUF_INIT;

    im_channel_key_encode(&request, GROUP, wk_str("g"));
    if (op == IM_CONV_ENSURE) {
        wk_buf_u64(&request, 0);
        wk_buf_u8(&request, 0);
    }
    wk_buf_u64(&request, ms);
    wk_buf_str(&request, wk_str("u"));
    wk_buf_u32(&in, 3);
    wk_buf_u64(&in, position);
    wk_buf_u32(&in, part);
    wk_buf_u64(&in, ms);
    wk_buf_u16(&in, op);
    wk_buf_str(&in, wk_buf_slice(&request));
    wk_buf_fini(&request);
    assert_int_equal(cl_do_code(&c, IM_EFFECTS, cl_slot(&c, "u"), &in), WKIM_OK);
    return cl_conversations(&c, "u");
}

static void an_effect_counts_once_whatever_the_clocks_say(void **state)
{
    (void)state;
    assert_true(after_effect(IM_CONV_ENSURE, 10, 0, 9000));
    assert_false(after_effect(IM_CONV_LEAVE, 11, 0, 1000));
    cl_restart(&c, false);
    assert_false(after_effect(IM_CONV_ENSURE, 10, 0, 9000));
    assert_true(after_effect(IM_CONV_ENSURE, 11, 1, 1000));
    assert_true(after_effect(IM_CONV_LEAVE, 11, 0, 1000));
}

static void effects_of_a_slot_that_lost_the_end_of_its_log_count(void **state)
{
    (void)state;
    assert_true(after_effect(IM_CONV_ENSURE, 500, 0, 1000));
    assert_false(after_effect(IM_CONV_LEAVE, 7, 0, 2000));
    assert_true(after_effect(IM_CONV_ENSURE, 8, 0, 2000));
    assert_true(after_effect(IM_CONV_LEAVE, 7, 0, 2000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_slot_that_closes_answers_whose_effects_are_under_way,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(late_answers_to_a_closed_slot_touch_nothing, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_effect_counts_once_whatever_the_clocks_say, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(effects_of_a_slot_that_lost_the_end_of_its_log_count, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
