/* A thread with time to spare runs the sleeping shards that it posts to. */
#include "loop/loop.h"
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>
#include <cmocka.h>
#include "base/clock.h"
#include "loop/internal.h"

#define SHARDS 4
#define ATTEMPTS 2000
#define LIMIT_S 60

struct node {
    struct wk_shard shards[SHARDS];
    struct wk_loop *loops[SHARDS];
};

static sem_t done;

static bool await(sem_t *s)
{
    struct timespec limit;

    clock_gettime(CLOCK_REALTIME, &limit);
    limit.tv_sec += LIMIT_S;
    return sem_timedwait(s, &limit) == 0;
}

static void start(struct node *n)
{
    for (uint32_t i = 0; i < SHARDS; i++) {
        wk_shard_init(&n->shards[i], i, SHARDS);
        assert_int_equal(wk_loop_new(&n->loops[i], &n->shards[i], NULL), WKIM_OK);
        n->shards[i].user = n->loops[i];
    }
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_int_equal(wk_loop_start(n->loops[i], NULL), WKIM_OK);
}

static void end(struct node *n)
{
    for (uint32_t i = 0; i < SHARDS; i++)
        wk_loop_stop(n->loops[i]);
    for (uint32_t i = 0; i < SHARDS; i++) {
        wk_loop_free(n->loops[i]);
        wk_shard_fini(&n->shards[i]);
    }
}

static bool is_borrowed(const struct wk_shard *s)
{
    return !pthread_equal(pthread_self(), ((const struct wk_loop *)s->user)->thread);
}

/* Threads gain their spare time by sleeping. */
static void let_sleep(struct node *n)
{
    for (uint32_t i = 0; i < SHARDS; i++) {
        do
            nanosleep(&(struct timespec){ .tv_nsec = 500000 }, NULL);
        while (!atomic_load(&n->shards[i].sleeping));
    }
}

/* ---- who runs a post ------------------------------------------------------------------------- */

static struct {
    struct wk_post first, second;
    struct wk_shard *to;
    bool works_first, waits, borrowed, arrived;
    sem_t ran;
} hop;

static void hop_arrive(struct wk_shard *s, struct wk_post *p)
{
    (void)p;
    hop.borrowed = is_borrowed(s);
    sem_post(hop.waits ? &hop.ran : &done);
}

static void hop_leave(struct wk_shard *s, struct wk_post *p)
{
    const uint64_t until_us = wk_now_us() + (hop.works_first ? 5000 : 0);
    const bool waits = hop.waits;
    (void)s, (void)p;

    while (wk_now_us() < until_us)
        continue;
    hop.second.run = hop_arrive;
    wk_shard_post(hop.to, &hop.second);
    if (waits) {
        hop.arrived = await(&hop.ran);
        sem_post(&done);
    }
}

static bool hop_is_borrowed(struct node *from, struct node *to)
{
    let_sleep(from);
    let_sleep(to);
    hop.to = &to->shards[1];
    hop.first.run = hop_leave;
    wk_shard_post(&from->shards[0], &hop.first);
    assert_true(await(&done));
    return hop.borrowed;
}

static void an_idle_thread_borrows_a_sibling_and_no_other_node(void **state)
{
    struct node a, b;
    int attempts = 0;
    (void)state;

    start(&a);
    start(&b);
    while (!hop_is_borrowed(&a, &a))
        assert_true(++attempts < ATTEMPTS);
    for (int i = 0; i < 20; i++)
        assert_false(hop_is_borrowed(&a, &b));
    end(&a);
    end(&b);
}

static void a_busy_thread_wakes_its_sibling_before_its_round_ends(void **state)
{
    struct node n;
    (void)state;

    start(&n);
    hop.works_first = hop.waits = true;
    assert_false(hop_is_borrowed(&n, &n));
    assert_true(hop.arrived);
    hop.works_first = hop.waits = false;
    end(&n);
}

static void post_and_hang(struct wk_shard *s, struct wk_post *p)
{
    (void)p;
    hop.second.run = hop_arrive;
    wk_shard_post(s + 1, &hop.second);
    sem_post(&done);
    hop.arrived = await(&hop.ran);
}

static void tell(struct wk_shard *s, struct wk_post *p)
{
    (void)s, (void)p;
    sem_post(&done);
}

static void others_can_wake_a_shard_that_waits_for_a_hanging_thread(void **state)
{
    struct wk_post other = { .run = tell };
    struct node n;
    (void)state;

    start(&n);
    let_sleep(&n);
    hop.waits = true;
    hop.arrived = false;
    hop.first.run = post_and_hang;
    wk_shard_post(&n.shards[0], &hop.first);
    assert_true(await(&done));
    wk_shard_post(&n.shards[1], &other);
    assert_true(await(&done));
    end(&n);
    assert_true(hop.arrived);
    hop.waits = false;
}

static _Atomic int n_borrowed;

static void count_borrowed(struct wk_shard *s, struct wk_post *p)
{
    n_borrowed += is_borrowed(s);
    tell(s, p);
}

static void posts_to_all_shards_need_one_thread(void **state)
{
    struct wk_post posts[SHARDS];
    struct node n;
    (void)state;

    start(&n);
    for (int attempts = 0; n_borrowed != SHARDS - 1; attempts++) {
        assert_true(attempts < ATTEMPTS);
        let_sleep(&n);
        n_borrowed = 0;
        wk_shard_hold();
        for (int i = 0; i < SHARDS; i++) {
            posts[i].run = count_borrowed;
            wk_shard_post(&n.shards[i], &posts[i]);
        }
        wk_shard_release();
        for (int i = 0; i < SHARDS; i++)
            assert_true(await(&done));
    }
    end(&n);
}

/* ---- timers that are due together ------------------------------------------------------------ */

static struct periodic {
    struct wk_post post;
    struct wk_timer timer;
    struct wk_shard *shard;
} periodic[SHARDS];

static void periodic_due(struct wk_timer *t)
{
    count_borrowed(WK_CONTAINER(t, struct periodic, timer)->shard, NULL);
}

static void periodic_arm(struct wk_shard *s, struct wk_post *p)
{
    struct periodic *own = WK_CONTAINER(p, struct periodic, post);

    own->shard = s;
    own->timer.fire = periodic_due;
    (void)wk_timer_arm(&s->timers, &own->timer, wk_shard_next_period_ms(s));
    sem_post(&hop.ran);
}

static void periodic_work_needs_one_thread(void **state)
{
    struct node n;
    (void)state;

    start(&n);
    n_borrowed = 0;
    for (int attempts = 0; n_borrowed != SHARDS - 1; attempts++) {
        assert_true(attempts < ATTEMPTS);
        let_sleep(&n);
        n_borrowed = 0;
        for (int i = 0; i < SHARDS; i++) {
            periodic[i].post.run = periodic_arm;
            wk_shard_post(&n.shards[i], &periodic[i].post);
            assert_true(await(&hop.ran));
            let_sleep(&n);
        }
        for (int i = 0; i < SHARDS; i++)
            assert_true(await(&done));
    }
    end(&n);
}

static void a_timer_fires_when_the_sibling_that_shared_it_has_stopped(void **state)
{
    struct node n;
    (void)state;

    start(&n);
    for (int i = 0; i < 2; i++) {
        periodic[i].post.run = periodic_arm;
        wk_shard_post(&n.shards[i], &periodic[i].post);
        assert_true(await(&hop.ran));
        let_sleep(&n);
    }
    wk_loop_stop(n.loops[0]);
    if (!periodic[0].timer.pos)
        assert_true(await(&done));
    assert_true(await(&done));
    end(&n);
}

/* ---- everything at once ---------------------------------------------------------------------- */

/* A traveller hops between the shards, and at random waits for a descriptor or a timer there. */
struct traveller {
    struct wk_post post;
    struct wk_timer timer;
    struct wk_io io;
    struct wk_shard *at;
    unsigned seed, hops_left;
};

/* A descriptor that is always ready stays on each shard until the next post replaces it, so that
 * borrowers close descriptors whose callback is about to run. */
static struct wk_io *decoys[SHARDS];
static _Atomic int inside[SHARDS], faults;

static void watch(struct wk_io *io, struct wk_shard *s, void (*ready)(struct wk_io *io, int what))
{
    faults += wk_io_open(io, s->user, eventfd(1, EFD_NONBLOCK), ready) != WKIM_OK;
    faults += wk_io_want(io, WK_IO_READ) != WKIM_OK;
}

static void decoy_close(uint32_t index)
{
    if (!decoys[index])
        return;
    wk_io_close(decoys[index]);
    close(decoys[index]->fd);
    free(decoys[index]);
    decoys[index] = NULL;
}

static void decoy_ready(struct wk_io *io, int what)
{
    const struct wk_shard *s = io->loop->shard;
    (void)what;

    faults += io != decoys[s->index] || is_borrowed(s) || !wk_shard_is_owner(s);
    decoy_close(s->index);
}

static void travel_on(struct traveller *t)
{
    struct wk_shard *shards = t->at - t->at->index;

    if (--t->hops_left == 0)
        sem_post(&done);
    else
        wk_shard_post(&shards[rand_r(&t->seed) % SHARDS], &t->post);
}

static void traveller_ready(struct wk_io *io, int what)
{
    struct traveller *t = WK_CONTAINER(io, struct traveller, io);
    (void)what;

    faults += is_borrowed(t->at) || !wk_shard_is_owner(t->at);
    wk_io_close(io);
    close(io->fd);
    travel_on(t);
}

static void traveller_due(struct wk_timer *timer)
{
    struct traveller *t = WK_CONTAINER(timer, struct traveller, timer);

    faults += !wk_shard_is_owner(t->at);
    travel_on(t);
}

static void traveller_arrive(struct wk_shard *s, struct wk_post *p)
{
    struct traveller *t = WK_CONTAINER(p, struct traveller, post);
    const int choice = rand_r(&t->seed) % 16;

    faults += ++inside[s->index] != 1 || !wk_shard_is_owner(s);
    n_borrowed += is_borrowed(s);
    t->at = s;
    decoy_close(s->index);
    if (choice % 4 == 0) {
        decoys[s->index] = malloc(sizeof(struct wk_io));
        watch(decoys[s->index], s, decoy_ready);
    }
    if (choice == 1)
        faults += wk_timer_arm(&s->timers, &t->timer, s->now_ms + 2) != WKIM_OK;
    else if (choice == 2)
        watch(&t->io, s, traveller_ready);
    else
        travel_on(t);
    inside[s->index]--;
}

static void no_post_timer_or_descriptor_is_lost(void **state)
{
    struct traveller travellers[3];
    struct node n;
    (void)state;

    start(&n);
    n_borrowed = 0;
    for (unsigned attempts = 0; n_borrowed < 3000; attempts++) {
        assert_true(attempts < ATTEMPTS);
        for (unsigned i = 0; i < 3; i++) {
            travellers[i] = (struct traveller){ .post.run = traveller_arrive,
                                                .timer.fire = traveller_due,
                                                .seed = 3 * attempts + i,
                                                .hops_left = 100 };
            wk_shard_post(&n.shards[i], &travellers[i].post);
        }
        for (unsigned i = 0; i < 3; i++)
            assert_true(await(&done));
    }
    for (uint32_t i = 0; i < SHARDS; i++)
        wk_loop_stop(n.loops[i]);
    for (uint32_t i = 0; i < SHARDS; i++)
        decoy_close(i);
    end(&n);
    assert_int_equal(faults, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_thread_borrows_a_sibling_and_no_other_node),
        cmocka_unit_test(a_busy_thread_wakes_its_sibling_before_its_round_ends),
        cmocka_unit_test(others_can_wake_a_shard_that_waits_for_a_hanging_thread),
        cmocka_unit_test(posts_to_all_shards_need_one_thread),
        cmocka_unit_test(periodic_work_needs_one_thread),
        cmocka_unit_test(a_timer_fires_when_the_sibling_that_shared_it_has_stopped),
        cmocka_unit_test(no_post_timer_or_descriptor_is_lost),
    };

    sem_init(&done, 0, 0);
    sem_init(&hop.ran, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
