/* Nodes find each other over real sockets, frames arrive in order, and the end of a link is told.
 */
#include "link_test.h"
#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

static struct host a, b;

static int down(void **state)
{
    (void)state;
    host_down(&a);
    host_down(&b);
    return 0;
}

static void both_up(const char *token)
{
    host_up(&a, 1, token, 0);
    host_up(&b, 2, token, 0);
    host_knows(&a, &b);
    host_knows(&b, &a);
    HOST_WAIT(&a, link[2], 1);
    HOST_WAIT(&b, link[1], 1);
}

static void frames_of_each_class_arrive_in_their_order(void **state)
{
    (void)state;
    static const size_t sizes[] = { 5, 100, 70000, 3000 };
    struct wk_link_status s;

    both_up("secret");
    for (uint32_t i = 0; i < 400; i++) {
        for (unsigned class = 0; class < WK_LINK_CLASSES; class ++) {
            host_send(&a, 2, class, i, sizes[(i + class) % 4] / (class ? 1 : 20) + 5);
            host_send(&b, 1, class, i, 50);
        }
    }
    HOST_WAIT(&b, frames[1], 1600);
    HOST_WAIT(&a, frames[2], 1600);
    assert_true(wk_links_status(b.links, 1, &s) && s.up);
    assert_true(s.in_bytes > host_bytes(&b, 1) && s.out_bytes > host_bytes(&a, 2));
    assert_in_order(&a);
    assert_in_order(&b);
    assert_int_equal(host_get(&a, &a.ups[2]), 1);
    assert_int_equal(host_get(&b, &b.ups[1]), 1);
}

static void a_frame_for_an_old_link_goes_nowhere(void **state)
{
    (void)state;
    both_up("secret");
    const struct wk_transport *t = wk_links_transport(a.links);

    t->send(t->user, 2, host_get(&a, &a.link[2]) + 7, WK_LINK_CALL, frame_of(1, 99, 10));
    t->send(t->user, 3, 1, WK_LINK_CALL, frame_of(1, 99, 10)); /* a node that nobody knows */
    host_send(&a, 2, WK_LINK_CALL, 0, 10);
    HOST_WAIT(&b, frames[1], 1);
    assert_in_order(&b);
    assert_int_equal(host_get(&a, &a.ups[2]), 1);
}

static void a_lost_frame_ends_the_link_unless_raft_says_it_again(void **state)
{
    (void)state;
    both_up("secret");
    const struct wk_transport *t = wk_links_transport(a.links);

    t->lost(t->user, 2, host_get(&a, &a.link[2]), WK_LINK_RAFT);
    host_send(&a, 2, WK_LINK_CALL, 0, 10);
    HOST_WAIT(&b, frames[1], 1);
    assert_int_equal(host_get(&a, &a.ups[2]), 1);
    t->lost(t->user, 2, host_get(&a, &a.link[2]), WK_LINK_CALL);
    HOST_WAIT(&a, ups[2], 2);
    HOST_WAIT(&b, ups[1], 2);
    assert_in_order(&a);
    assert_in_order(&b);
}

static void who_comes_back_is_linked_again(void **state)
{
    (void)state;
    both_up("");
    const uint16_t port = wk_links_port(b.links);

    for (uint32_t i = 2; i < 5; i++) {
        host_down(&b);
        HOST_WAIT(&a, link[2], 0);
        host_wait_why(&a, 2, "Connection refused");
        host_up(&b, 2, "", port);
        host_knows(&b, &a);
        HOST_WAIT(&a, ups[2], i);
        HOST_WAIT(&b, link[1], 1);
    }
    assert_in_order(&a);
}

static void one_direction_is_enough_and_names_are_resolved(void **state)
{
    (void)state;
    host_up(&a, 1, "secret", 0);
    host_up(&b, 2, "secret", 0);
    assert_int_equal(wk_links_peer(b.links, 1, wk_str("")), WKIM_OK);
    host_knows_at(&a, 2, "localhost", wk_links_port(b.links));
    HOST_WAIT(&b, link[1], 1);
    HOST_WAIT(&a, link[2], 1);
}

/* b has no address of a, so it cannot dial after the loss, and the loss is its last news. */
static void the_source_port_of_a_lost_link_is_not_shown_as_an_address(void **state)
{
    struct wk_link_status s;

    one_direction_is_enough_and_names_are_resolved(state);
    host_down(&a);
    host_wait_why(&b, 1, "");
    assert_true(wk_links_status(b.links, 1, &s));
    assert_string_equal(s.address, "");
}

static void seek(struct host *h, uint16_t port)
{
    char text[64];

    snprintf(text, sizeof(text), "127.0.0.1:%u", port);
    assert_int_equal(wk_links_seek(h->links, wk_str(text)), WKIM_OK);
}

/* Waits until it is known who is at address i, or why not. */
static struct wk_link_sought sought(struct host *h, uint32_t i)
{
    const uint64_t until = wk_now_ms() + PATIENCE_MS;
    struct wk_link_sought s;

    do {
        assert_true(wk_links_sought(h->links, i, &s) && wk_now_ms() < until);
        nanosleep(&(struct timespec){ 0, 1000000 }, NULL);
    } while (!s.node && s.why.code == WKIM_OK);
    return s;
}

static void an_address_is_enough(void **state)
{
    char text[64];
    (void)state;

    host_up(&a, 1, "secret", 0);
    assert_int_equal(wk_links_peer(a.links, 2, wk_str("")), WKIM_OK);
    host_make(&b, 2, "secret", 0, NULL);
    seek(&b, wk_links_port(a.links));
    seek(&b, wk_links_port(b.links));
    seek(&b, 1);
    host_start(&b);
    HOST_WAIT(&a, link[2], 1);
    HOST_WAIT(&b, link[1], 1);
    assert_int_equal(sought(&b, 0).node, 1);
    assert_int_equal(sought(&b, 1).node, 2); /* itself */
    assert_int_equal(sought(&b, 2).node, 0);
    assert_non_null(strstr(sought(&b, 2).why.text, "Connection refused: that node is down"));
    snprintf(text, sizeof(text), "127.0.0.1:%u", wk_links_port(a.links));
    assert_string_equal(a.here, text); /* where others reach it */
}

static void why_there_is_no_link_is_told(void **state)
{
    (void)state;
    host_up(&a, 1, "secret", 0);
    host_up(&b, 2, "another", 0);
    host_knows(&a, &b);
    host_knows_at(&b, 1, "no-such-host.invalid", 11110);
    host_knows_at(&b, 3, "127.0.0.1", wk_links_port(a.links));
    host_wait_why(&a, 2, "cluster.joinToken differs");
    host_wait_why(&b, 1, "no name server knows its address");
    host_wait_why(&b, 3, "node 1 answers, not node 3");
    assert_int_equal(host_get(&a, &a.ups[2]) + host_get(&b, &b.ups[1]), 0);
}

/* Anybody could say that he is node 2. */
static void without_a_token_a_node_speaks_from_its_own_address(void **state)
{
    (void)state;
    host_up(&a, 1, "", 0);
    host_up(&b, 2, "", 0);
    host_knows_at(&a, 2, "127.0.0.77", 1);
    host_wait_why(&a, 2, "Connection refused");
    host_knows(&b, &a);
    host_wait_why(&b, 1, "set the same cluster.joinToken on all nodes");
    host_knows(&a, &b);
    HOST_WAIT(&a, link[2], 1);
}

/* `from`: the last byte of its own address. */
static int stranger_dials_from(uint16_t port, uint8_t from)
{
    const struct sockaddr_in own = { .sin_family = AF_INET,
                                     .sin_addr.s_addr = htonl(0x7f000000u + from) };
    const struct sockaddr_in at = { .sin_family = AF_INET,
                                    .sin_port = htons(port),
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (const struct sockaddr *)&own, sizeof(own)), 0);
    assert_int_equal(connect(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
    return fd;
}

static int stranger_dials(uint16_t port)
{
    return stranger_dials_from(port, 1);
}

static void strangers_push_out_each_other_and_no_node(void **state)
{
    (void)state;
    int fds[300], ended = 0;
    char byte;

    host_up(&a, 1, "secret", 0);
    host_up(&b, 2, "secret", 0);
    for (unsigned i = 0; i < 300; i++)
        fds[i] = stranger_dials(wk_links_port(a.links));
    assert_int_equal(wk_links_peer(a.links, 2, wk_str("")), WKIM_OK);
    host_knows(&b, &a);
    HOST_WAIT(&b, link[1], 1);
    for (unsigned i = 0; i < 300; i++)
        ended += recv(fds[i], &byte, 1, MSG_DONTWAIT) == 0;
    assert_true(ended >= 300 - 128);
    for (unsigned i = 0; i < 300; i++)
        close(fds[i]);
}

/* ---- a node that does not read --------------------------------------------------------------- */

static void deaf_open(void *user)
{
    *(bool *)user = true;
}

static int deaf_frame(void *user, unsigned class, uint16_t kind, struct wk_blob *frame)
{
    (void)user, (void)class, (void)kind, (void)frame;
    return WKIM_OK;
}

/* Node 2 by hand: it proves itself over fd and reads nothing more. */
static void deaf_node_opens(int fd)
{
    static const struct wk_peer_events events = { deaf_open, deaf_frame };
    const struct wk_peer_hello own = { .node = 2, .uuid = { 2 }, .boot = 1, .dial = 1 };
    bool open = false;
    const struct wk_peer_options o = {
        .own = &own, .token = WK_LIT("secret"), .dials = true, .events = &events
    };
    struct wk_peer *p;
    uint8_t in[1000];

    assert_int_equal(wk_peer_new(&p, &o, &open, wk_now_us()), WKIM_OK);
    while (!open) {
        wkim_slice parts[2];

        while (wk_peer_drain(p, parts, 2)) {
            assert_int_equal(send(fd, parts[0].p, parts[0].n, 0), parts[0].n);
            wk_peer_sent(p, parts[0].n);
        }
        const ssize_t n = recv(fd, in, sizeof(in), 0);
        assert_true(n > 0);
        assert_int_equal(wk_peer_feed(p, wk_slice(in, (size_t)n), wk_now_us()), WKIM_OK);
        if (wk_peer_state(p) == WK_PEER_ASKED)
            wk_peer_accept(p, 0);
    }
    wk_peer_free(p);
}

/* A crowd of so many addresses fills all places again while the node takes its time. */
static void slow_node_beside_a_crowd(uint8_t addresses)
{
    const int node = stranger_dials_from(wk_links_port(a.links), 9);
    int fds[300];

    for (unsigned i = 0; i < 300; i++)
        fds[i] = stranger_dials_from(wk_links_port(a.links), (uint8_t)(10 + i % addresses));
    deaf_node_opens(node);
    HOST_WAIT(&a, link[2], 1);
    for (unsigned i = 0; i < 300; i++)
        close(fds[i]);
    close(node);
}

static void one_address_pushes_out_no_other(void **state)
{
    (void)state;
    host_up(&a, 1, "secret", 0);
    assert_int_equal(wk_links_peer(a.links, 2, wk_str("")), WKIM_OK);
    slow_node_beside_a_crowd(1);
}

static void a_crowd_pushes_out_nobody_from_where_a_node_is(void **state)
{
    (void)state;
    host_up(&a, 1, "secret", 0);
    host_knows_at(&a, 2, "127.0.0.9", 1);
    host_wait_why(&a, 2, "Connection refused");
    slow_node_beside_a_crowd(200);
}

static void who_does_not_read_loses_the_link(void **state)
{
    (void)state;
    host_up(&a, 1, "secret", 0);
    assert_int_equal(wk_links_peer(a.links, 2, wk_str("")), WKIM_OK);
    const int fd = stranger_dials(wk_links_port(a.links));
    deaf_node_opens(fd);
    HOST_WAIT(&a, link[2], 1);
    for (uint32_t i = 0; i < 80; i++)
        host_send(&a, 2, WK_LINK_CALL, i, 1 << 20);
    HOST_WAIT(&a, link[2], 0);
    host_wait_why(&a, 2, "the other side does not read");
    close(fd);
}

static void an_address_that_cannot_be_used_is_named(void **state)
{
    (void)state;
    static const char *const bad[] = { "", "11110", "a..b:11110", "1.2.3.4:", "1.2.3.4:x" };
    const struct wk_peer_hello hello = { .node = 3 };
    struct wkim_error err;
    struct wk_links *l;
    char taken[32];

    both_up("");
    struct wk_link_options o = {
        .hello = &hello, .shards = a.shards, .loops = a.loops, .n_shards = 1, .events = &host_events
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        o.listen = bad[i];
        assert_int_equal(wk_links_new(&l, &o, &err), WKIM_ECONFIG);
        assert_non_null(strstr(err.text, "cluster.addr: \""));
    }
    snprintf(taken, sizeof(taken), "127.0.0.1:%u", wk_links_port(a.links));
    o.listen = taken;
    assert_int_equal(wk_links_new(&l, &o, &err), WKIM_EIO);
    assert_non_null(strstr(err.text, "choose a free port"));
    assert_int_equal(wk_links_peer(a.links, 2, wk_str("b:1 nonsense")), WKIM_EINVAL);
    assert_int_equal(wk_links_peer(a.links, 1, wk_str("b:1")), WKIM_EINVAL);
}

int main(void)
{
#define T(f) cmocka_unit_test_teardown(f, down)
    const struct CMUnitTest tests[] = {
        T(an_address_is_enough),
        T(frames_of_each_class_arrive_in_their_order),
        T(a_frame_for_an_old_link_goes_nowhere),
        T(a_lost_frame_ends_the_link_unless_raft_says_it_again),
        T(who_comes_back_is_linked_again),
        T(one_direction_is_enough_and_names_are_resolved),
        T(the_source_port_of_a_lost_link_is_not_shown_as_an_address),
        T(why_there_is_no_link_is_told),
        T(without_a_token_a_node_speaks_from_its_own_address),
        T(strangers_push_out_each_other_and_no_node),
        T(one_address_pushes_out_no_other),
        T(a_crowd_pushes_out_nobody_from_where_a_node_is),
        T(who_does_not_read_loses_the_link),
        T(an_address_that_cannot_be_used_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
