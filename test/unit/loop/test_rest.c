/* Resting between rounds: what ends a rest, what waits for its end, and when a shard rests. */
#include "loop/loop.h"
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>
#include <cmocka.h>
#include "base/clock.h"
#include "node/conn/conn.h"

static void count_wake(void *user)
{
    ++*(int *)user;
}

static void run_nothing(struct wk_shard *s, struct wk_post *p)
{
    (void)s;
    (void)p;
}

static void only_an_unhurried_post_lets_a_shard_rest(void **state)
{
    struct wk_post posts[3] = { { .run = run_nothing },
                                { .run = run_nothing },
                                { .run = run_nothing } };
    struct wk_shard s;
    int wakes = 0;
    (void)state;

    wk_shard_init(&s, 0, 1);
    wk_shard_set_wake(&s, count_wake, &wakes);
    assert_true(wk_shard_sleep(&s));
    wk_shard_post_unhurried(&s, &posts[0]); /* it sleeps, and would not wake by itself */
    assert_int_equal(wakes, 1);
    (void)wk_shard_poll(&s, 1, 1);
    s.resting = true;
    assert_true(wk_shard_sleep(&s));
    wk_shard_post_unhurried(&s, &posts[1]);
    assert_int_equal(wakes, 1);
    wk_shard_post(&s, &posts[2]);
    assert_int_equal(wakes, 2);
    (void)wk_shard_poll(&s, 1, 1);
    assert_int_equal(s.posts_run, 3);
    wk_shard_fini(&s);
}

static sem_t ran;

static void run_and_tell(struct wk_shard *s, struct wk_post *p)
{
    (void)s;
    (void)p;
    sem_post(&ran);
}

static void no_post_is_lost_around_a_rest(void **state)
{
    struct wk_post post = { .run = run_and_tell };
    struct wk_loop *loop;
    struct wk_shard s;
    (void)state;

    sem_init(&ran, 0, 0);
    wk_shard_init(&s, 0, 1);
    s.rest_until_ms = UINT64_MAX;
    s.rest_us = 100;
    assert_int_equal(wk_loop_new(&loop, &s, NULL), WKIM_OK);
    assert_int_equal(wk_loop_start(loop, NULL), WKIM_OK);
    for (uint64_t i = 0; i < 3000; i++) {
        struct timespec limit;

        for (const uint64_t until = wk_now_us() + i % 250; wk_now_us() < until;)
            continue; /* to post before, during and after a rest */
        (i % 3 ? wk_shard_post_unhurried : wk_shard_post)(&s, &post);
        clock_gettime(CLOCK_REALTIME, &limit);
        limit.tv_sec += 10;
        assert_int_equal(sem_timedwait(&ran, &limit), 0);
    }
    wk_loop_free(loop);
    wk_shard_fini(&s);
    sem_destroy(&ran);
}

struct input {
    struct wk_io io;
    struct wk_shard shard;
    struct wk_post post;
};

static void post_to_own_shard(struct wk_io *io, int what)
{
    struct input *in = WK_CONTAINER(io, struct input, io);
    (void)what;

    wk_io_close(io);
    wk_shard_post(&in->shard, &in->post);
}

static int wakes_for_input(uint64_t rest_until_ms)
{
    struct input in = { .post.run = run_and_tell };
    const int fd = eventfd(1, EFD_CLOEXEC);
    struct timespec limit;
    struct wk_loop *loop;
    int wakes = 0;

    sem_init(&ran, 0, 0);
    wk_shard_init(&in.shard, 0, 1);
    in.shard.rest_until_ms = rest_until_ms;
    assert_int_equal(wk_loop_new(&loop, &in.shard, NULL), WKIM_OK);
    wk_shard_set_wake(&in.shard, count_wake, &wakes);
    assert_int_equal(wk_io_open(&in.io, loop, fd, post_to_own_shard), WKIM_OK);
    assert_int_equal(wk_io_want(&in.io, WK_IO_READ), WKIM_OK);
    assert_int_equal(wk_loop_start(loop, NULL), WKIM_OK);
    clock_gettime(CLOCK_REALTIME, &limit);
    limit.tv_sec += 60;
    assert_int_equal(sem_timedwait(&ran, &limit), 0);
    wk_loop_free(loop);
    wk_shard_fini(&in.shard);
    sem_destroy(&ran);
    close(fd);
    return wakes;
}

static void a_shard_wakes_itself_only_to_end_a_rest(void **state)
{
    (void)state;
    assert_int_equal(wakes_for_input(0), 0);
    assert_int_equal(wakes_for_input(UINT64_MAX), 1);
}

/* The rest in microseconds after two seconds of SENDs, with some clients that send once a second
 * and one that sends `rapid` times a second, and then `silent_ms` without any. */
static uint64_t rest_after(unsigned clients, unsigned rapid, uint64_t delay_ms, uint64_t silent_ms)
{
    static struct wk_conn conns[1001];
    static struct wkim_node node;
    static struct wk_node_shard per;
    static struct wk_shard s;

    per = (struct wk_node_shard){ .node = &node };
    s = (struct wk_shard){ .user = &per };
    node.per = &per;
    node.set.coalesce_ms = delay_ms;
    for (unsigned i = 0; i <= 1000; i++)
        conns[i] = (struct wk_conn){ .node = &node, .shard = &s };
    for (unsigned ms = 0; ms < 2000; ms++) {
        s.now_ms = 5000 + ms;
        if (ms * clients % 1000 < clients)
            wk_coalesce_note_send(&conns[ms % 1000]);
        if (ms * rapid % 1000 < rapid)
            wk_coalesce_note_send(&conns[1000]);
    }
    return s.now_ms + silent_ms < s.rest_until_ms ? s.rest_us : 0;
}

static void a_shard_rests_while_most_sends_are_occasional(void **state)
{
    (void)state;
    assert_int_equal(rest_after(500, 0, 1, 0), 1000);
    assert_int_equal(rest_after(500, 250, 3, 0), 3000);
    assert_int_equal(rest_after(500, 1000, 1, 0), 0); /* mostly one client */
    assert_int_equal(rest_after(0, 1000, 1, 0), 0);
    assert_int_equal(rest_after(100, 0, 1, 0), 0);   /* too few */
    assert_int_equal(rest_after(500, 0, 1, 200), 0); /* they have stopped */
    assert_int_equal(rest_after(500, 0, 0, 0), 0);   /* switched off */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_unhurried_post_lets_a_shard_rest),
        cmocka_unit_test(no_post_is_lost_around_a_rest),
        cmocka_unit_test(a_shard_wakes_itself_only_to_end_a_rest),
        cmocka_unit_test(a_shard_rests_while_most_sends_are_occasional),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
