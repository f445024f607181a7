#include "store/reader.h"
#include "tags.h"
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <time.h>
#include "fixture.h"

struct job {
    struct wk_read_job job;
    pthread_mutex_t *gate; /* run waits for it when given */
    atomic_int ran, done;
    atomic_int *total;
};

static void run(struct wk_read_job *j)
{
    struct job *job = (struct job *)j;

    if (job->gate) {
        pthread_mutex_lock(job->gate);
        pthread_mutex_unlock(job->gate);
    }
    atomic_fetch_add(&job->ran, 1);
}

static void done(struct wk_read_job *j)
{
    struct job *job = (struct job *)j;

    assert_int_equal(atomic_load(&job->ran), 1);
    atomic_fetch_add(&job->done, 1);
    atomic_fetch_add(job->total, 1);
}

static void accepted_jobs_are_finished_before_free_returns(void **state)
{
    static struct job jobs[500];
    struct wk_readers *r;
    atomic_int total = 0;

    (void)state;
    assert_int_equal(wk_readers_new(&r, 3, 500), WKIM_OK);
    for (int i = 0; i < 500; i++) {
        jobs[i] = (struct job){ .job = { .run = run, .done = done }, .total = &total };
        assert_int_equal(wk_readers_submit(r, &jobs[i].job), WKIM_OK);
    }
    wk_readers_free(r);
    assert_int_equal(total, 500);
    for (int i = 0; i < 500; i++)
        assert_int_equal(jobs[i].done, 1);
}

/* A node that stops drains its shards after its readers, and they may still ask. */
static void stopped_readers_refuse_jobs(void **state)
{
    struct wk_readers *r;
    atomic_int total = 0;
    struct job early = { .job = { .run = run, .done = done }, .total = &total };
    struct job late = { .job = early.job, .total = &total };

    (void)state;
    assert_int_equal(wk_readers_new(&r, 1, 2), WKIM_OK);
    assert_int_equal(wk_readers_submit(r, &early.job), WKIM_OK);
    wk_readers_stop(r);
    assert_int_equal(early.done, 1);
    assert_int_equal(wk_readers_submit(r, &late.job), WKIM_EBUSY);
    wk_readers_free(r);
    assert_int_equal(late.ran, 0);
}

static void full_queue_answers_busy(void **state)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    struct wk_readers *r;
    struct job jobs[4];
    atomic_int total = 0;
    int accepted = 0, rc = WKIM_OK;

    (void)state;
    assert_int_equal(wk_readers_new(&r, 1, 2), WKIM_OK);
    pthread_mutex_lock(&gate);
    for (int i = 0; i < 4 && rc == WKIM_OK; i++) {
        jobs[i] = (struct job){ .job = { .run = run, .done = done }, .gate = &gate,
                                .total = &total };
        rc = wk_readers_submit(r, &jobs[i].job);
        accepted += rc == WKIM_OK;
    }
    /* Two may wait; the thread may hold a third. */
    assert_int_equal(rc, WKIM_EBUSY);
    assert_in_range(accepted, 2, 3);
    assert_in_range(wk_readers_queued(r), 1, 2);
    struct wk_readers_stats in_hand;
    wk_readers_stats(r, &in_hand);
    assert_int_equal(in_hand.queued + in_hand.running, accepted);
    pthread_mutex_unlock(&gate);
    do {
        sched_yield();
        wk_readers_stats(r, &in_hand);
    } while (in_hand.queued || in_hand.running);
    assert_int_equal(total, accepted); /* what is not in hand any more is done */
    wk_readers_free(r);
}

static void slow_jobs_leave_a_thread_to_the_others(void **state)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    struct wk_readers *r;
    struct job slow[6], quick;
    atomic_int total = 0;

    (void)state;
    assert_int_equal(wk_readers_new(&r, 2, 10), WKIM_OK);
    pthread_mutex_lock(&gate);
    int accepted = 0;
    for (int i = 0; i < 6; i++)
        slow[i] = (struct job){ .job = { .run = run, .done = done, .slow = true }, .gate = &gate,
                                .total = &total };
    while (accepted < 6 && wk_readers_submit(r, &slow[accepted].job) == WKIM_OK)
        accepted++;
    quick = (struct job){ .job = { .run = run, .done = done }, .total = &total };
    assert_int_equal(wk_readers_submit(r, &quick.job), WKIM_OK);
    while (!atomic_load(&quick.done) || !atomic_load(&total))
        sched_yield();
    assert_int_equal(total, 1);
    pthread_mutex_unlock(&gate);
    wk_readers_free(r);
    assert_int_equal(total, accepted + 1);
}

static void without_threads_jobs_wait_until_they_are_run(void **state)
{
    struct wk_readers *r;
    struct job jobs[3];
    atomic_int total = 0;

    (void)state;
    assert_int_equal(wk_readers_new(&r, 0, 3), WKIM_OK);
    for (int i = 0; i < 3; i++) {
        jobs[i] = (struct job){ .job = { .run = run, .done = done, .slow = i < 2 },
                                .total = &total };
        assert_int_equal(wk_readers_submit(r, &jobs[i].job), WKIM_OK);
    }
    assert_int_equal(total, 0);
    assert_true(wk_readers_run(r));
    assert_int_equal(jobs[0].done, 1);
    assert_true(wk_readers_run(r));
    assert_int_equal(jobs[2].done, 1); /* in turns with the slow ones */
    wk_readers_free(r);
    assert_int_equal(total, 3);
}

static void impossible_sizes_are_refused(void **state)
{
    struct wk_readers *r;

    (void)state;
    assert_int_equal(wk_readers_new(&r, -1, 1), WKIM_EINVAL);
    assert_int_equal(wk_readers_new(&r, 1, 0), WKIM_EINVAL);
    wk_readers_free(NULL);
}

/* Eight jobs of these owners must run in this order. */
static void expect_turns(bool slow, const uint16_t *owners, const int *order)
{
    struct job jobs[8];
    struct wk_readers *r;
    atomic_int total = 0;

    assert_int_equal(wk_readers_new(&r, 0, 100), WKIM_OK);
    for (int i = 0; i < 8; i++) {
        jobs[i] = (struct job){
            .job = { .run = run, .done = done, .slow = slow, .owner = owners[i] }, .total = &total
        };
        assert_int_equal(wk_readers_submit(r, &jobs[i].job), WKIM_OK);
    }
    for (int i = 0; i < 8; i++) {
        assert_true(wk_readers_run(r));
        assert_int_equal(jobs[order[i]].done, 1);
    }
    assert_false(wk_readers_run(r));
    wk_readers_free(r);
}

static void owners_take_turns(void **state)
{
    (void)state;
    expect_turns(true, (const uint16_t[]){ 7, 7, 7, 0, 7, 9, 0, 9 },
                 (const int[]){ 0, 3, 5, 1, 6, 7, 2, 4 });
    expect_turns(false, (const uint16_t[]){ 7, 7, 7, 8, 9, 0, 0, 0 },
                 (const int[]){ 5, 0, 6, 3, 7, 4, 1, 2 });
}

static atomic_int short_ones_before; /* the second long job */

static void run_long(struct wk_read_job *j)
{
    run(j);
    nanosleep(&(struct timespec){ .tv_nsec = 500000000 }, NULL);
}

static void run_counting(struct wk_read_job *j)
{
    run(j);
    short_ones_before = *((struct job *)j)->total - 1;
}

static void many_short_jobs_have_the_time_of_a_long_one(void **state)
{
    pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    struct job jobs[12];
    struct wk_readers *r;
    atomic_int total = 0;

    (void)state;
    assert_int_equal(wk_readers_new(&r, 1, 1000), WKIM_OK);
    pthread_mutex_lock(&gate);
    for (int i = 0; i < 12; i++) {
        jobs[i] = (struct job){ .job = { .run = i == 0 ? run_long : i == 1 ? run_counting : run,
                                         .done = done, .slow = true, .owner = i < 2 ? 7 : 8 },
                                .gate = &gate, .total = &total };
        assert_int_equal(wk_readers_submit(r, &jobs[i].job), WKIM_OK);
        while (i == 0 && wk_readers_queued(r))
            sched_yield();
    }
    pthread_mutex_unlock(&gate);
    wk_readers_free(r);
    if (test_tagged("timed")) /* the short ones must not be held up for 500 ms */
        assert_int_equal(short_ones_before, 10);
}

static void one_owner_does_not_fill_the_queue(void **state)
{
    static struct job jobs[100];
    atomic_int total = 0;
    struct wk_readers *r;

    (void)state;
    for (int slow = 0; slow < 2; slow++) {
        int n = 0;
        assert_int_equal(wk_readers_new(&r, 0, 64), WKIM_OK);
        for (int i = 0; i < 100; i++)
            jobs[i] = (struct job){ .job = { .run = run, .done = done, .slow = slow, .owner = 7 },
                                    .total = &total };
        while (wk_readers_submit(r, &jobs[n].job) == WKIM_OK)
            n++;
        assert_int_equal(n, slow ? 17 : 33);
        jobs[n].job.owner = 8;
        assert_int_equal(wk_readers_submit(r, &jobs[n].job), WKIM_OK);
        wk_readers_free(r);
    }
}

static atomic_int busy, most_busy;

static int64_t thread_cpu_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void compute_then_sleep(struct wk_read_job *j, int64_t cpu_us)
{
    const int now = atomic_fetch_add(&busy, 1) + 1;

    for (int most = most_busy; most < now;)
        atomic_compare_exchange_weak(&most_busy, &most, now);
    for (const int64_t end = thread_cpu_us() + cpu_us; thread_cpu_us() < end;)
        ;
    /* Sleeping jobs are held until an additional thread runs one; the first few cause it to. */
    const bool held = !cpu_us && *((struct job *)j)->total >= 8;
    int naps = 0;
    do
        nanosleep(&(struct timespec){ .tv_nsec = 20000000 }, NULL);
    while (held && most_busy < 3 && ++naps < 100);
    atomic_fetch_sub(&busy, 1);
    run(j);
}

static void run_sleeping(struct wk_read_job *j)
{
    compute_then_sleep(j, 0);
}

static void run_computing(struct wk_read_job *j)
{
    compute_then_sleep(j, 20000);
}

static int most_jobs_at_once(void (*work)(struct wk_read_job *j))
{
    static struct job jobs[24];
    struct wk_readers *r;
    atomic_int total = 0;

    most_busy = 0;
    assert_int_equal(wk_readers_new_elastic(&r, 2, 8, 64), WKIM_OK);
    for (int i = 0; i < 24; i++) {
        jobs[i] = (struct job){ .job = { .run = work, .done = done }, .total = &total };
        assert_int_equal(wk_readers_submit(r, &jobs[i].job), WKIM_OK);
    }
    while (total < 24)
        nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
    wk_readers_free(r);
    return most_busy;
}

static void only_jobs_that_hardly_compute_get_more_threads(void **state)
{
    (void)state;
    assert_in_range(most_jobs_at_once(run_sleeping), 3, 8);
    assert_in_range(most_jobs_at_once(run_computing), 1, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accepted_jobs_are_finished_before_free_returns),
        cmocka_unit_test(stopped_readers_refuse_jobs),
        cmocka_unit_test(full_queue_answers_busy),
        cmocka_unit_test(slow_jobs_leave_a_thread_to_the_others),
        cmocka_unit_test(owners_take_turns),
        cmocka_unit_test(many_short_jobs_have_the_time_of_a_long_one),
        cmocka_unit_test(one_owner_does_not_fill_the_queue),
        cmocka_unit_test(without_threads_jobs_wait_until_they_are_run),
        cmocka_unit_test(only_jobs_that_hardly_compute_get_more_threads),
        cmocka_unit_test(impossible_sizes_are_refused),
    };
    return cmocka_run_group_tests_name("reader", tests, NULL, NULL);
}
