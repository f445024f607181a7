/* Selecting the devices of a large group reads rows for those who have one, and finds them all. */
#include "im/push_requests.h"
#include "../im_nodes.h"

#define SLOTS 4
#define FEW 300
#define MANY 3000
#define USERS 200 /* of the model; the other members never have a device */

static bool member[USERS], device[USERS];
static _Atomic uint64_t rows_read;

static int count_get(void *self, enum wk_column c, wkim_slice key, wk_backend_value fn, void *arg)
{
    rows_read++;
    return n.node[0].store_ops->get(self, c, key, fn, arg);
}

struct scan {
    wk_backend_each each;
    void *arg;
};

static int count_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct scan *s = arg;

    rows_read++;
    return s->each(s->arg, key, value);
}

static int count_scan(void *self, enum wk_column c, const struct wk_range *r, wk_backend_each each,
                      void *arg)
{
    return n.node[0].store_ops->scan(self, c, r, count_row, &(struct scan){ each, arg });
}

static void tune(struct cl *cl, struct im_options *o)
{
    (void)cl;
    o->push_max_age_ms = UINT64_MAX / 2; /* the rig's messages are from an earlier year */
}

static int setup(void **state)
{
    (void)state;
    memset(member, 0, sizeof(member));
    memset(device, 0, sizeof(device));
    nodes_new(&n, 3, &(struct cl_options){ .shards = 2, .slots = SLOTS, .tune = tune }, 1);
    return 0;
}

static const char *name(unsigned i)
{
    static char uid[16];

    (void)snprintf(uid, sizeof(uid), "m%06u", i);
    return uid;
}

static void call(uint16_t op, const char *subject, struct wk_buf *request)
{
    struct cl_answer a = nodes_do(&n, 0, op, slot_of(subject), request);

    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
}

static void set_members(const char *group, unsigned from, unsigned count, bool in)
{
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, GROUP, wk_str(group));
    wk_buf_u8(&b, WK_LIST_SUBSCRIBER);
    wk_buf_u8(&b, in ? WKIM_LIST_OP_ADD : WKIM_LIST_OP_REMOVE);
    wk_buf_u64(&b, 1);
    for (unsigned i = from; i < from + count; i++) {
        wk_buf_str(&b, wk_str(name(i)));
        if (i < USERS)
            member[i] = in;
    }
    call(IM_LIST_CHANGE, group, &b);
}

static void set_device(unsigned i, bool has)
{
    const wkim_slice uid = wk_str(name(i));
    struct wk_buf b = WK_BUF_INIT;

    if (has)
        im_registration_encode(&b, &(struct im_registration){ .uid = uid,
                                                              .device_id = WK_LIT("phone"),
                                                              .provider = WK_LIT("fcm"),
                                                              .token = uid });
    else
        im_unregister_encode(&b, &(struct im_unregister){ .uid = uid, .until_ms = UINT64_MAX });
    call(has ? IM_PUSH_REGISTER : IM_PUSH_UNREGISTER, name(i), &b);
    if (i < USERS)
        device[i] = has;
}

/* Sends a message, compares its devices with the model, and returns the rows that were read. */
static uint64_t notify(const char *group)
{
    const struct im_push_select select = { .key = { GROUP, wk_str(group) },
                                           .seq = say(0, WKIM_SYSTEM_UID, GROUP, group, "x") };
    struct wk_buf b = WK_BUF_INIT;
    bool found[USERS] = { false };
    struct im_push_target t;

    nodes_pass(&n, 200);
    for (unsigned i = 0; i < n.n; i++) {
        n.node[i].own_ops.get = count_get;
        n.node[i].own_ops.scan = count_scan;
    }
    rows_read = 0;
    im_push_select_encode(&b, &select);
    struct cl_answer a = nodes_do(&n, 0, IM_PUSH_SELECT, slot_of(group), &b);
    struct wk_cursor targets = wk_cursor(wk_buf_slice(&a.out));

    assert_int_equal(a.code, WKIM_OK);
    (void)wk_cursor_str(&targets);
    while (im_push_target_decode(&t, wk_cursor_str(&targets)) == WKIM_OK) {
        unsigned i = 0;

        for (size_t k = 1; k < t.uid.n; k++)
            i = i * 10 + (unsigned)(t.uid.p[k] - '0');
        assert_true(i < USERS && !found[i]);
        found[i] = true;
    }
    for (unsigned i = 0; i < USERS; i++)
        assert_int_equal(found[i], member[i] && device[i]);
    cl_answer_fini(&a);
    return rows_read;
}

static void hand_over(uint32_t slot)
{
    nodes_hand_over(&n, nodes_wait_leader(&n, slot), slot);
    nodes_pass(&n, 3000);
}

static void the_rows_read_follow_the_devices(void **state)
{
    (void)state;
    set_members("few", 0, FEW, true);
    set_members("many", 0, MANY, true);
    for (unsigned i = 0; i < 10; i++)
        set_device(i, true);
    const uint64_t first = notify("few"), usual = notify("few");
    assert_in_range(first, usual, FEW / 2);
    assert_int_equal(notify("many"), first);
    assert_int_equal(notify("many"), usual);

    set_device(MANY + 1, true);
    set_members("many", MANY, 1, true);
    assert_int_equal(notify("many"), usual + 1); /* the newcomer's row */
    set_device(0, false);
    assert_true(notify("many") < usual);
}

/* The slots have too many devices to list, and more news than they keep. */
static void the_devices_of_other_users_cost_nothing(void **state)
{
    (void)state;
    set_members("few", 0, FEW, true);
    for (unsigned i = 0; i < 10; i++)
        set_device(i, true);
    (void)notify("few");
    const uint64_t usual = notify("few");

    set_device(0, false);
    set_device(10, true);
    for (unsigned i = 0, count = 0; count < 1000; i++) {
        if (slot_of(name(MANY + i)) == slot_of(name(10))) {
            set_device(MANY + i, true);
            count++;
        }
    }
    assert_in_range(notify("few"), usual + FEW / SLOTS, usual + FEW);
    assert_in_range(notify("few"), usual, usual + 1);
}

static void members_devices_and_leaders_may_change_between_messages(void **state)
{
    (void)state;
    set_members("g", USERS, FEW, true);
    for (unsigned step = 0; step < 60; step++) {
        for (uint64_t k = wk_rng_below(&n.rng, 8); k; k--)
            set_device((unsigned)wk_rng_below(&n.rng, USERS), wk_rng_below(&n.rng, 3));
        if (wk_rng_below(&n.rng, 2))
            set_members("g", (unsigned)wk_rng_below(&n.rng, USERS - 30), 30,
                        wk_rng_below(&n.rng, 3));
        if (wk_rng_below(&n.rng, 6) == 0)
            hand_over((uint32_t)wk_rng_below(&n.rng, SLOTS));
        (void)notify("g");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_rows_read_follow_the_devices, setup, gone),
        cmocka_unit_test_setup_teardown(the_devices_of_other_users_cost_nothing, setup, gone),
        cmocka_unit_test_setup_teardown(members_devices_and_leaders_may_change_between_messages,
                                        setup, gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
