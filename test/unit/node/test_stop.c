/* The orderly stop of a single node, and the threads that a node needs. */
#include "node_test.h"
#include <dirent.h>
#include <pthread.h>
#include <stdatomic.h>

#define QUESTIONS 20
#define DAY_MS 86400000 /* a stop that waits for its limit hangs the test */

static struct test_node t;
static wkim_queue *events;
static atomic_int answered;

static void nap(long ms)
{
    nanosleep(&(struct timespec){ .tv_nsec = ms * 1000000 }, NULL);
}

static void start_with_questions(const char **keys)
{
    tmpdir_new(&t.dir);
    node_start(&t, keys);
    answered = 0;
    assert_int_equal(wkim_queue_new(&events), WKIM_OK);
    assert_int_equal(wkim_node_events(t.n, events, 1U << WKIM_EVENT_MESSAGE, 0), WKIM_OK);
    for (int i = 0; i < QUESTIONS; i++) {
        assert_int_equal(call_send(&t, "ann", "robot", "", NULL), WKIM_OK);
        assert_int_equal(take_code(t.q), WKIM_OK);
    }
}

static void finish(void)
{
    node_stop(&t);
    wkim_queue_free(events);
    tmpdir_remove(&t.dir);
}

static void answer(wkim_reply *event)
{
    const bool asks = wkim_reply_message(event, 0)->from_uid.p[0] == 'a';
    wkim_reply *r = NULL;

    if (asks && call_send(&t, "robot", "ann", "", NULL) == WKIM_OK &&
        wkim_queue_next(t.q, &r, -1) == WKIM_OK)
        answered += wkim_reply_code(r) == WKIM_OK;
    wkim_reply_free(r);
    wkim_reply_free(event);
}

/* Answers nothing before the stop has begun. */
static void *late_bot(void *has_event)
{
    for (wkim_reply *r = NULL; wkim_queue_next(events, &r, -1) == WKIM_OK; answer(r)) {
        sem_post(has_event);
        while (wkim_node_check_ready(t.n) == WKIM_OK)
            nap(1);
    }
    return NULL;
}

static void a_stop_waits_for_the_thread_that_reads_events(void **state)
{
    pthread_t bot;
    sem_t has_event;
    (void)state;

    start_with_questions(NULL);
    sem_init(&has_event, 0, 0);
    assert_int_equal(pthread_create(&bot, NULL, late_bot, &has_event), 0);
    sem_wait(&has_event);
    assert_int_equal(wkim_node_stop(t.n, 60000), WKIM_OK);
    wkim_queue_wake(events);
    pthread_join(bot, NULL);
    assert_int_equal(answered, QUESTIONS);
    assert_int_equal(call_send(&t, "robot", "ann", "", NULL), WKIM_ESTOPPED);
    sem_destroy(&has_event);
    finish();
}

static void one_thread_answers_between_the_two_halves(void **state)
{
    struct client late;
    (void)state;

    start_with_questions(NULL);
    assert_int_equal(wkim_node_prepare_stop(t.n, 60000), QUESTIONS);
    assert_int_equal(wkim_node_prepare_stop(t.n, 60000), QUESTIONS);
    assert_int_equal(wkim_node_check_ready(t.n), WKIM_EAGAIN);
    assert_int_equal(wkim_node_listen(t.n, "tcp://127.0.0.1:0", NULL, NULL), WKIM_ESTOPPED);
    assert_int_equal(client_open(&late, &t), WKIM_ESTOPPED);
    for (int i = 0; i < QUESTIONS; i++)
        answer(take_reply(events));
    assert_int_equal(answered, QUESTIONS);
    assert_int_equal(wkim_node_stop(t.n, 60000), WKIM_OK);
    assert_int_equal(wkim_node_prepare_stop(t.n, 60000), 0);
    assert_int_equal(wkim_node_prepare_stop(NULL, 0), 0);
    finish();
}

static void *take_one(void *out)
{
    (void)wkim_queue_next(events, out, -1);
    return NULL;
}

static void an_event_that_an_ended_thread_has_left_does_not_delay_the_stop(void **state)
{
    wkim_reply *held = NULL;
    pthread_t bot;
    (void)state;

    start_with_questions(NULL);
    assert_int_equal(pthread_create(&bot, NULL, take_one, (void *)&held), 0);
    pthread_join(bot, NULL);
    assert_int_equal(wkim_node_stop(t.n, DAY_MS), WKIM_OK);
    finish();
    assert_int_equal(wkim_reply_message(held, 0)->message_seq, 1); /* it outlives node and queue */
    wkim_reply_free(held);
}

static void *hold_one(void *held)
{
    wkim_reply *first = NULL;

    (void)wkim_queue_next(events, &first, -1);
    sem_post(held);
    while (!answered)
        nap(1);
    wkim_reply_free(first);
    return NULL;
}

static void a_stuck_reader_gets_the_time_limit(void **state)
{
    pthread_t bot;
    sem_t held;
    (void)state;

    start_with_questions(NULL);
    sem_init(&held, 0, 0);
    assert_int_equal(pthread_create(&bot, NULL, hold_one, &held), 0);
    sem_wait(&held);
    (void)wkim_node_stop(t.n, 1000);
    assert_int_equal(call_send(&t, "robot", "ann", "", NULL), WKIM_ESTOPPED);
    answered = 1;
    pthread_join(bot, NULL);
    sem_destroy(&held);
    finish();
}

static void the_wait_follows_the_state_of_the_reader(void **state)
{
    (void)state;
    start_with_questions(NULL);
    assert_false(wkim_node_stop_waits(t.n, WKIM_READER_STATE_BUSY, 0));
    assert_int_equal(wkim_node_prepare_stop(t.n, DAY_MS), QUESTIONS);
    assert_false(wkim_node_stop_waits(t.n, WKIM_READER_STATE_NONE, 0));
    assert_false(wkim_node_stop_waits(t.n, WKIM_READER_STATE_IDLE, 999));
    assert_true(wkim_node_stop_waits(t.n, WKIM_READER_STATE_AWAY, 1999));
    assert_false(wkim_node_stop_waits(t.n, WKIM_READER_STATE_AWAY, 2000));
    assert_true(wkim_node_stop_waits(t.n, WKIM_READER_STATE_GONE, 999));
    assert_false(wkim_node_stop_waits(t.n, WKIM_READER_STATE_GONE, 1000));
    assert_true(wkim_node_stop_waits(t.n, WKIM_READER_STATE_BUSY, DAY_MS));
    assert_int_equal(wkim_node_stop(t.n, DAY_MS), WKIM_OK);
    assert_false(wkim_node_stop_waits(t.n, WKIM_READER_STATE_BUSY, 0));
    finish();
}

/* By name, since a sanitizer has a thread too. */
static int library_threads(void)
{
    DIR *tasks = opendir("/proc/self/task");
    int count = 0;

    assert_non_null(tasks);
    for (const struct dirent *task = readdir(tasks); task; task = readdir(tasks)) {
        char path[300], name[20] = "";

        (void)snprintf(path, sizeof(path), "/proc/self/task/%s/comm", task->d_name);
        FILE *f = task->d_name[0] == '.' ? NULL : fopen(path, "re");
        if (f && fgets(name, sizeof(name), f))
            count += strncmp(name, "wk-", 3) == 0 || strncmp(name, "rocksdb", 7) == 0;
        if (f)
            (void)fclose(f);
    }
    closedir(tasks);
    return count;
}

static void await_threads(int most)
{
    for (int i = 0; i < 1200 && library_threads() > most; i++)
        nap(100);
    assert_in_range(library_threads(), 0, most);
}

static void idle_threads_end_and_come_back_and_none_outlives_the_node(void **state)
{
    (void)state;
    tmpdir_new(&t.dir);
    node_start(&t, (const char *[]){ "limits.shards", "1", NULL });
    assert_true(library_threads() > 0);
    await_threads(9); /* ten with the program's own */
    assert_int_equal(call_send(&t, "ann", "bob", "", NULL), WKIM_OK);
    assert_int_equal(take_code(t.q), WKIM_OK);
    assert_int_equal(wkim_node_scrub(t.n, t.q, 0), WKIM_OK); /* flushes and compacts */
    wkim_reply *r = NULL;
    assert_int_equal(wkim_queue_next(t.q, &r, 120000), WKIM_OK);
    assert_int_equal(wkim_reply_code(r), WKIM_OK);
    wkim_reply_free(r);
    node_stop(&t);
    await_threads(0); /* the kernel lists a thread for a moment after it was joined */
    tmpdir_remove(&t.dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stop_waits_for_the_thread_that_reads_events),
        cmocka_unit_test(one_thread_answers_between_the_two_halves),
        cmocka_unit_test(an_event_that_an_ended_thread_has_left_does_not_delay_the_stop),
        cmocka_unit_test(a_stuck_reader_gets_the_time_limit),
        cmocka_unit_test(the_wait_follows_the_state_of_the_reader),
        cmocka_unit_test(idle_threads_end_and_come_back_and_none_outlives_the_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
