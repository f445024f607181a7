/* Nodes 1 and 2 have no connection; node 3 relays. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/tunnel.h"

#define NODES 3
#define RELAY 3
#define QUEUE_MAX 64

static struct end {
    uint16_t id;
    struct wk_cluster_options opt;
    struct wk_transport transport;
    struct wk_tunnels *tunnels;
    uint32_t links[NODES + 1]; /* as the layer above was told */
    struct wk_buf got;
    bool refuses;
} ends[NODES + 1];

static struct sent {
    uint16_t from, to;
    uint32_t link;
    struct wk_blob *frame;
} queue[QUEUE_MAX];
static unsigned queued, delivered;
static uint32_t connections[NODES + 1]; /* of each node to the relay */

static void on_send(void *user, uint16_t node, uint32_t link, enum wk_link_class class,
                    struct wk_blob *frame)
{
    const struct end *e = user;

    (void)class;
    assert_true(queued < QUEUE_MAX);
    queue[queued++] = (struct sent){ e->id, node, link, frame };
}

static void on_link(struct wk_cluster *c, uint16_t node, uint32_t link)
{
    ((struct end *)(void *)c)->links[node] = link;
}

static int on_frame(struct wk_cluster *c, uint16_t node, struct wk_blob *frame)
{
    struct end *e = (struct end *)(void *)c;

    assert_int_not_equal(e->links[node], 0);
    wk_buf_bytes(&e->got, frame->p, frame->n);
    return WKIM_OK;
}

static enum wk_standing on_standing(const struct wk_cluster *c, uint16_t node)
{
    (void)c, (void)node;
    return WK_STANDING_MEMBER;
}

static void introduce(void *user, struct wk_buf *out)
{
    wk_buf_u8(out, (uint8_t)((const struct end *)user)->id);
}

static bool admits(void *user, uint16_t node, wkim_slice introduction)
{
    assert_int_equal(introduction.n, 1);
    assert_int_equal(introduction.p[0], node);
    return !((const struct end *)user)->refuses;
}

static void deliver_one(void)
{
    const struct sent s = queue[delivered++];

    if (s.link == connections[s.from == RELAY ? s.to : s.from])
        assert_int_equal(wk_tunnels_receive(ends[s.to].tunnels, s.from, s.frame), WKIM_OK);
    wk_blob_unref(s.frame);
}

static void deliver(void)
{
    while (delivered < queued)
        deliver_one();
}

static void connect_to_relay(uint16_t node)
{
    connections[node]++;
    wk_tunnels_connected(ends[node].tunnels, RELAY, connections[node]);
    wk_tunnels_connected(ends[RELAY].tunnels, node, connections[node]);
}

static void say(uint16_t from, const char *text)
{
    const struct wk_transport *t = wk_tunnels_transport(ends[from].tunnels);
    const uint16_t to = (uint16_t)(3 - from);

    t->send(t->user, to, ends[from].links[to], WK_LINK_CALL, wk_blob_copy(text, strlen(text)));
}

static void open_tunnel(void)
{
    assert_true(wk_tunnel_open(ends[1].tunnels, 2, RELAY, false));
    deliver();
}

static void assert_got(uint16_t node, const char *text)
{
    assert_int_equal(ends[node].got.n, strlen(text));
    assert_memory_equal(ends[node].got.p, text, strlen(text));
}

static int setup(void **state)
{
    static const struct wk_tunnel_events events = { on_link, on_frame, on_standing };

    (void)state;
    queued = delivered = 0;
    for (uint16_t id = 1; id <= NODES; id++) {
        struct end *e = &ends[id];

        *e = (struct end){ .id = id, .transport = { .send = on_send, .user = e } };
        e->opt.node_id = id;
        e->opt.transport = &e->transport;
        e->opt.identity = (struct wk_identity){ introduce, admits, e };
        e->tunnels = wk_tunnels_new((struct wk_cluster *)(void *)e, &e->opt, &events);
        assert_non_null(e->tunnels);
    }
    connect_to_relay(1);
    connect_to_relay(2);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    while (delivered < queued)
        wk_blob_unref(queue[delivered++].frame);
    for (uint16_t id = 1; id <= NODES; id++) {
        wk_tunnels_free(ends[id].tunnels);
        wk_buf_fini(&ends[id].got);
    }
    return 0;
}

static void a_frame_lost_behind_the_relay_ends_the_link_on_both_sides(void **state)
{
    (void)state;
    open_tunnel();
    const uint32_t first = ends[1].links[2];

    say(1, "a");
    say(2, "x");
    deliver();
    say(1, "b");
    deliver_one();
    connect_to_relay(2);
    say(1, "c");
    deliver();
    assert_int_equal(ends[1].links[2] | ends[2].links[1], 0);
    open_tunnel();
    assert_int_not_equal(ends[1].links[2], first);
    say(1, "d");
    deliver();
    assert_got(1, "x");
    assert_got(2, "ad");
    assert_int_equal(ends[RELAY].got.n, 0);
}

static void nothing_of_the_tunnel_arrives_after_a_connection(void **state)
{
    (void)state;
    open_tunnel();
    say(1, "a");
    deliver();
    say(1, "late");
    wk_tunnels_connected(ends[2].tunnels, 1, 7);
    deliver();
    assert_int_equal(ends[2].links[1], 7);
    assert_got(2, "a");
}

static void a_tunnel_replaces_a_connection_and_the_next_one_is_held(void **state)
{
    struct wk_blob *frame = wk_blob_copy("d", 1);

    (void)state;
    for (uint16_t id = 1; id <= 2; id++) {
        ends[id].opt.probes = true;
        wk_tunnels_connected(ends[id].tunnels, (uint16_t)(3 - id), 7);
    }
    assert_true(wk_tunnel_open(ends[1].tunnels, 2, RELAY, true));
    deliver();
    assert_int_equal(wk_tunnels_receive(ends[2].tunnels, 1, frame), WKIM_OK); /* too late */
    wk_tunnels_connected(ends[1].tunnels, 2, 8);
    wk_tunnels_connected(ends[2].tunnels, 1, 8);
    say(1, "t");
    deliver();
    assert_got(2, "t");
    wk_tunnel_close(ends[1].tunnels, 2);
    assert_int_equal(ends[1].links[2], 8);
    assert_int_equal(wk_tunnels_receive(ends[2].tunnels, 1, frame), WKIM_OK);
    assert_int_equal(ends[2].links[1], 8);
    assert_got(2, "td");
    wk_blob_unref(frame);
}

static void either_end_can_refuse_the_other(void **state)
{
    (void)state;
    for (uint16_t id = 1; id <= 2; id++) {
        ends[id].refuses = true;
        open_tunnel();
        assert_int_equal(ends[1].links[2] | ends[2].links[1], 0);
        ends[id].refuses = false;
        wk_tunnel_close(ends[1].tunnels, 2);
    }
}

static void a_silent_tunnel_ends(void **state)
{
    (void)state;
    open_tunnel();
    for (unsigned i = 0; i < WK_TUNNEL_SILENT_TICKS; i++) {
        assert_int_equal(wk_tunnel_relay(ends[1].tunnels, 2), RELAY);
        wk_tunnels_tick(ends[1].tunnels);
    }
    assert_int_equal(ends[1].links[2], 0);
}

static void cut_frames_and_wrong_senders_are_refused(void **state)
{
    (void)state;
    assert_true(wk_tunnel_open(ends[1].tunnels, 2, RELAY, false));
    struct wk_blob *whole = queue[0].frame;

    for (size_t n = 1; n < whole->n; n++) {
        struct wk_blob *cut = wk_blob_copy(whole->p, n);

        assert_int_equal(wk_tunnels_receive(ends[RELAY].tunnels, 1, cut), WKIM_EPROTO);
        wk_blob_unref(cut);
    }
    assert_int_equal(wk_tunnels_receive(ends[RELAY].tunnels, 2, whole), WKIM_EPROTO);
    assert_int_equal(queued, 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_frame_lost_behind_the_relay_ends_the_link_on_both_sides),
        TEST(nothing_of_the_tunnel_arrives_after_a_connection),
        TEST(either_end_can_refuse_the_other),
        TEST(a_tunnel_replaces_a_connection_and_the_next_one_is_held),
        TEST(a_silent_tunnel_ends),
        TEST(cut_frames_and_wrong_senders_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
