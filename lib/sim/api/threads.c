/* A job's step blocks, so it needs a stack of its own.  It gets a real thread, but runs only while
 * the simulator's thread waits for it, and hands back whenever it would wait itself.  So one thread
 * runs at a time, and the seed still decides every event. */
#include "sim/api/threads.h"

#include <errno.h>
#include <semaphore.h>

#include "base/thread.h"

#define WAKE_US 100

struct thread {
    struct wk_list link;
    struct wk_sim_host *host;
    struct wk_timer turn;
    pthread_t id;
    sem_t go, back;
    void *(*run)(void *);
    void *arg;
    wkim_queue *awaited; /* It waits for a reply in this queue, unless that is NULL. */
    bool is_woken, has_ended;
};

static void threads_take(sem_t *baton)
{
    while (sem_wait(baton) != 0)
        WK_ASSERT(errno == EINTR);
}

static void threads_resume(struct thread *t)
{
    wk_sim_disarm(t->host->time, &t->turn);
    sem_post(&t->go);
    threads_take(&t->back);
}

static void threads_on_turn(struct wk_timer *timer)
{
    struct thread *t = WK_CONTAINER(timer, struct thread, turn);
    struct wk_sim_host *h = t->host;

    if (!h->up || t->has_ended)
        return;
    if (h->paused_until > h->time->now_us) {
        wk_sim_arm(h->time, timer, h->paused_until - h->time->now_us);
        return;
    }
    threads_resume(t);
    wk_sim_host_touch(h);
}

static void *threads_main(void *arg)
{
    struct thread *t = arg;

    threads_take(&t->go);
    (void)t->run(t->arg);
    t->has_ended = true;
    sem_post(&t->back);
    return NULL;
}

void *wk_sim_thread_start(struct wk_sim_threads *threads, void *(*run)(void *), void *arg)
{
    struct thread *t = wk_sim_must(wk_calloc(1, sizeof(*t)));

    t->host = threads->host;
    t->turn.fire = threads_on_turn;
    t->run = run;
    t->arg = arg;
    sem_init(&t->go, 0, 0);
    sem_init(&t->back, 0, 0);
    (void)wk_sim_must(wk_thread_start(&t->id, threads_main, t) == 0 ? t : NULL);
    wk_list_push(&threads->all, &t->link);
    wk_sim_arm(t->host->time, &t->turn, WAKE_US);
    return t;
}

void wk_sim_thread_wait(void *thread, wkim_queue *q, int ms)
{
    struct thread *t = thread;

    if (!t->is_woken && !wk_queue_length(q)) {
        if (ms >= 0)
            wk_sim_arm(t->host->time, &t->turn, (unsigned)ms * WK_SIM_MS);
        t->awaited = q;
        sem_post(&t->back);
        threads_take(&t->go);
        t->awaited = NULL;
    }
    t->is_woken = false;
}

void wk_sim_thread_wake(void *thread)
{
    struct thread *t = thread;

    t->is_woken = true;
    if (t->awaited)
        wk_sim_arm_sooner(t->host->time, &t->turn, WAKE_US);
}

/* A thread that has been told to stop waits no more, so no time has to pass. */
void wk_sim_thread_join(void *thread)
{
    struct thread *t = thread;

    while (!t->has_ended)
        threads_resume(t);
    pthread_join(t->id, NULL);
    wk_sim_disarm(t->host->time, &t->turn);
    wk_list_remove(&t->link);
    sem_destroy(&t->go);
    sem_destroy(&t->back);
    wk_free(t);
}

void wk_sim_threads_poll(struct wk_sim_threads *threads)
{
    for (struct wk_list *at = threads->all.next; at != &threads->all; at = at->next) {
        struct thread *t = WK_CONTAINER(at, struct thread, link);

        if (t->awaited && wk_queue_length(t->awaited))
            wk_sim_arm_sooner(t->host->time, &t->turn, WAKE_US);
    }
}
