/* When the messages of a large room wait to share writes.  Times are those of the test's clock. */
#include "im/flag_requests.h"
#include "im/live_requests.h"
#include "im/owner/viewers.h"

#include "../im_nodes.h"

#define VIEWERS 240
#define WAIT_MS 30 /* of so many viewers */

static struct cl_conn viewers[VIEWERS];
static struct im_conn_ops viewer_ops;
static unsigned joined;
static bool cpu_is_spare;

static uint64_t now_us(void *user)
{
    return 1000 * ((const struct cl *)user)->now_ms;
}

static uint64_t wall_ms(void *user)
{
    return ((const struct cl *)user)->wall_ms;
}

static int random_bytes(void *user, void *p, size_t bytes)
{
    (void)user;
    return wk_random_bytes(p, bytes);
}

static bool has_cpu_to_spare(const struct wk_shard *s)
{
    (void)s;
    return cpu_is_spare;
}

static void use_test_clock(struct cl *c, struct im_options *o)
{
    static struct wk_clock clock = { .now_us = now_us, .wall_ms = wall_ms, .random = random_bytes };

    clock.user = c;
    o->clock = &clock;
    o->has_cpu_to_spare = has_cpu_to_spare;
}

static bool is_behind(const struct im_conn *c, size_t bytes)
{
    (void)c, (void)bytes;
    return false;
}

static void on_joined(struct im_conn *c, uint8_t reason)
{
    (void)c;
    joined += reason == OK;
}

static int setup(void **state)
{
    const struct im_flags_set set = { .key = { WKIM_CHANNEL_LIVE, WK_LIT("room") },
                                      .versioned = true,
                                      .open = 2 };
    struct wk_buf in = WK_BUF_INIT;
    char uid[16];

    (void)state;
    nodes_new(&n, 1, &(struct cl_options){ .shards = 2, .slots = 8, .tune = use_test_clock }, 1);
    joined = 0;
    cpu_is_spare = false;
    im_flags_set_encode(&in, &set);
    struct cl_answer a = nodes_do(&n, 0, IM_CHANNEL_SET, slot_of("room"), &in);
    assert_int_equal(a.code, WKIM_OK);
    cl_answer_fini(&a);
    for (unsigned i = 0; i < VIEWERS; i++) {
        (void)snprintf(uid, sizeof(uid), "v%u", i);
        assert_int_equal(log_in(0, &viewers[i], uid), OK);
        viewer_ops = *viewers[i].im.ops;
        viewer_ops.is_behind = is_behind;
        viewer_ops.joined = on_joined;
        viewers[i].im.ops = &viewer_ops;
        assert_int_equal(im_viewer_set(n.node[0].im, &viewers[i].im, WK_LIT("room"), true, NULL),
                         0);
    }
    nodes_pass(&n, 2 * IM_LIVE_RENEW_MS); /* until the leader goes by the viewers' number */
    assert_int_equal(joined, VIEWERS);
    return 0;
}

static int teardown(void **state)
{
    for (unsigned i = 0; i < VIEWERS; i++)
        cl_logout(&viewers[i]);
    return gone(state);
}

/* Whether the message reaches every viewer while the clock stands still. */
static bool goes_at_once(void)
{
    const uint64_t seq = say(0, "host", WKIM_CHANNEL_LIVE, "room", "text");
    unsigned current = 0;

    assert_true(seq);
    nodes_rest(&n);
    for (unsigned i = 0; i < VIEWERS; i++)
        current += viewers[i].n_pushes == seq;
    assert_true(current == 0 || current == VIEWERS);
    return current;
}

static void a_quiet_room_does_not_wait(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 10; i++) {
        assert_true(goes_at_once());
        nodes_pass(&n, 3 * WAIT_MS);
    }
}

static void a_busy_room_shares_writes_until_it_is_quiet_again(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 50; i++) {
        const bool at_once = goes_at_once();

        assert_true(i < 3 || !at_once);
        nodes_pass(&n, i % 2 ? 2 * WAIT_MS : 0); /* in pairs, so that one long gap proves nothing */
    }
    assert_int_equal(viewers[0].n_pushes, 50);
    nodes_pass(&n, 10 * WAIT_MS);
    assert_true(goes_at_once());
}

static void a_busy_room_waits_only_while_cpu_time_is_short(void **state)
{
    (void)state;
    cpu_is_spare = true;
    for (unsigned i = 0; i < 10; i++)
        assert_true(goes_at_once());
    cpu_is_spare = false;
    assert_false(goes_at_once());
    nodes_pass(&n, WAIT_MS);
    cpu_is_spare = true;
    assert_true(goes_at_once());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_quiet_room_does_not_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(a_busy_room_shares_writes_until_it_is_quiet_again, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_busy_room_waits_only_while_cpu_time_is_short, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
