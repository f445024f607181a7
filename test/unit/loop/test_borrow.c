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
#define LIMIT_S 60
#define HOUR_US UINT64_C(3600000000)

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

static _Atomic bool rounds_may_block;

static bool may_block(const struct wk_shard *s)
{
    (void)s;
    return rounds_may_block;
}

static void make(struct node *n)
{
    for (uint32_t i = 0; i < SHARDS; i++) {
        wk_shard_init(&n->shards[i], i, SHARDS);
        assert_int_equal(wk_loop_new(&n->loops[i], &n->shards[i], NULL), WKIM_OK);
        n->shards[i].user = n->loops[i];
    }
}

static void lend(struct node *n)
{
    rounds_may_block = false;
    for (uint32_t i = 0; i < SHARDS; i++)
        wk_loop_lend(n->loops[i], may_block);
}

/* However slow the host is, these threads do not run out of spare time. */
static void give_time(struct node *n)
{
    for (uint32_t i = 0; i < SHARDS; i++) {
        n->loops[i]->spare_max_us = HOUR_US;
        n->loops[i]->spare_until_us = wk_now_us() + HOUR_US;
    }
}

static void run(struct node *n)
{
    for (uint32_t i = 0; i < SHARDS; i++)
        assert_int_equal(wk_loop_start(n->loops[i], NULL), WKIM_OK);
}

static void start(struct node *n)
{
    make(n);
    lend(n);
    give_time(n);
    run(n);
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
    (void)state;

    start(&a);
    start(&b);
    for (int i = 0; i < 20; i++) {
        assert_true(hop_is_borrowed(&a, &a));
        assert_false(hop_is_borrowed(&a, &b));
    }
    end(&a);
    end(&b);
}

static void a_round_that_may_block_is_left_to_its_own_thread(void **state)
{
    struct node n;
    (void)state;

    start(&n);
    assert_true(hop_is_borrowed(&n, &n));
    rounds_may_block = true;
    assert_false(hop_is_borrowed(&n, &n));
    rounds_may_block = false;
    assert_true(hop_is_borrowed(&n, &n));
    end(&n);
}

static void a_shard_that_was_not_lent_is_never_borrowed(void **state)
{
    struct node n;
    (void)state;

    make(&n);
    give_time(&n);
    run(&n);
    assert_false(hop_is_borrowed(&n, &n));
    end(&n);
}

static void a_long_round_holds_up_all_siblings_for_a_time_in_proportion(void **state)
{
    const uint64_t ended_us = HOUR_US, short_us = WK_LOOP_LONG_ROUND_US - 1;
    struct node n;
    (void)state;

    make(&n);
    wk_borrow_note_round(n.loops[1], ended_us - short_us, ended_us);
    assert_false(wk_loop_is_held_up(n.loops[0], ended_us));
    wk_borrow_note_round(n.loops[1], ended_us - 300000, ended_us);
    wk_borrow_note_round(n.loops[1], ended_us - 20000, ended_us);
    assert_true(wk_loop_is_held_up(n.loops[0], ended_us + 29999999));
    assert_false(wk_loop_is_held_up(n.loops[0], ended_us + 30000000));
    wk_borrow_note_round(n.loops[2], 1, ended_us);
    assert_true(wk_loop_is_held_up(n.loops[3], ended_us + 59999999));
    assert_false(wk_loop_is_held_up(n.loops[3], ended_us + 60000000));
    end(&n);
}

static void block(struct wk_shard *s, struct wk_post *p)
{
    (void)s, (void)p;
    sem_post(&done);
    (void)await(&hop.ran);
}

static void a_round_that_blocks_is_noticed_while_it_lasts_and_afterwards(void **state)
{
    struct wk_post post = { .run = block };
    struct node n;
    (void)state;

    start(&n);
    wk_shard_post(&n.shards[1], &post);
    assert_true(await(&done));
    nanosleep(&(struct timespec){ .tv_nsec = 1000L * WK_LOOP_LONG_ROUND_US }, NULL);
    const uint64_t blocked_us = wk_now_us();
    assert_true(wk_loop_is_held_up(n.loops[0], blocked_us));
    sem_post(&hop.ran);
    wk_loop_stop(n.loops[1]);
    assert_true(wk_loop_is_held_up(n.loops[0], blocked_us + 1000000));
    end(&n);
}

static void a_busy_thread_wakes_its_sibling_before_its_round_ends(void **state)
{
    struct node n;
    (void)state;

    make(&n);
    lend(&n);
    run(&n);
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
    end(&n);
    assert_int_equal(n_borrowed, SHARDS - 1);
}

/* ---- timers that are due together ------------------------------------------------------------ */

static struct periodic {
    struct wk_post post;
    struct wk_timer timer;
    struct wk_shard *shard;
    uint64_t at_ms; /* If it is 0, the timer is due in the next period. */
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
    (void)wk_timer_arm(&s->timers, &own->timer,
                       own->at_ms ? own->at_ms : wk_shard_next_period_ms(s));
    sem_post(&hop.ran);
}

static void fire_early(struct wk_shard *s, struct wk_post *p)
{
    struct wk_loop *l = s->user;

    wk_loop_timer_fired(l);
    n_borrowed = (int)l->n_waiting;
    tell(s, p);
}

/* The moment lies far ahead, so that no timer fires by itself. */
static void periodic_work_needs_one_thread(void **state)
{
    const uint64_t at_ms = wk_now_ms() + HOUR_US / 1000;
    struct wk_post fire = { .run = fire_early };
    struct node n;
    (void)state;

    start(&n);
    for (int i = 0; i < SHARDS; i++) {
        let_sleep(&n);
        periodic[i] = (struct periodic){ .post.run = periodic_arm, .at_ms = at_ms };
        wk_shard_post(&n.shards[i], &periodic[i].post);
        assert_true(await(&hop.ran));
    }
    let_sleep(&n);
    assert_int_equal(n.loops[0]->timer_at_ms, at_ms);
    for (int i = 1; i < SHARDS; i++)
        assert_true(n.loops[i]->timer_at_ms > at_ms);
    wk_shard_post(&n.shards[0], &fire);
    assert_true(await(&done));
    end(&n);
    assert_int_equal(n_borrowed, SHARDS - 1);
}

static void a_timer_fires_when_the_sibling_that_shared_it_has_stopped(void **state)
{
    struct node n;
    (void)state;

    start(&n);
    for (int i = 0; i < 2; i++) {
        periodic[i] = (struct periodic){ .post.run = periodic_arm };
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
    for (unsigned journey = 0; journey < 20; journey++) {
        for (unsigned i = 0; i < 3; i++) {
            travellers[i] = (struct traveller){ .post.run = traveller_arrive,
                                                .timer.fire = traveller_due,
                                                .seed = 3 * journey + i,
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
    assert_true(n_borrowed > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_thread_borrows_a_sibling_and_no_other_node),
        cmocka_unit_test(a_round_that_may_block_is_left_to_its_own_thread),
        cmocka_unit_test(a_shard_that_was_not_lent_is_never_borrowed),
        cmocka_unit_test(a_long_round_holds_up_all_siblings_for_a_time_in_proportion),
        cmocka_unit_test(a_round_that_blocks_is_noticed_while_it_lasts_and_afterwards),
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
