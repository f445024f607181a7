#include "http/work.h"

#include "base/thread.h"
#include "http/server.h"

#include <unistd.h>

/* Stacks count against a limit on the data segment, and 32 of the usual size take 256 MiB. */
#define SEARCH_STACK_BYTES ((size_t)2 << 20)

void wk_work_post(struct wk_work *w)
{
    const uint64_t one = 1;
    struct wk_work_done *d = &w->thread->done;

    pthread_mutex_lock(&d->lock);
    STAILQ_INSERT_TAIL(&d->list, w, link);
    pthread_mutex_unlock(&d->lock);
    /* A full counter is readable too. */
    if (write(d->fd, &one, sizeof(one)) < 0)
        return;
}

static void *work_worker_main(void *arg)
{
    struct wk_worker *k = arg;

    (void)pthread_setname_np(pthread_self(), "wk-http-work");
    pthread_mutex_lock(&k->lock);
    for (;;) {
        struct wk_work *w = STAILQ_FIRST(&k->waiting);

        if (k->stopping)
            break;
        if (!w) {
            k->idle++;
            pthread_cond_wait(&k->wake, &k->lock);
            k->idle--;
            continue;
        }
        STAILQ_REMOVE_HEAD(&k->waiting, link);
        k->n--;
        pthread_mutex_unlock(&k->lock);
        w->run(w);
        wk_work_post(w);
        pthread_mutex_lock(&k->lock);
    }
    pthread_mutex_unlock(&k->lock);
    return NULL;
}

int wk_workers_start(struct wk_workers *w)
{
    for (int i = 0; i < WK_WORK_KINDS; i++) {
        struct wk_worker *k = &w->kinds[i];

        pthread_mutex_init(&k->lock, NULL);
        pthread_cond_init(&k->wake, NULL);
        STAILQ_INIT(&k->waiting);
        if (wk_thread_start(&k->ids[0], work_worker_main, k) != 0)
            return WKIM_ENOMEM;
        k->running = 1;
    }
    return WKIM_OK;
}

void wk_work_drop(struct wk_work_list *list)
{
    for (struct wk_work *w = STAILQ_FIRST(list), *next; w; w = next) {
        next = STAILQ_NEXT(w, link); /* drop may free it */
        if (w->drop)
            w->drop(w);
    }
    STAILQ_INIT(list);
}

void wk_workers_stop(struct wk_workers *w)
{
    for (int i = 0; i < WK_WORK_KINDS; i++) {
        struct wk_worker *k = &w->kinds[i];

        if (!k->running)
            continue;
        pthread_mutex_lock(&k->lock);
        k->stopping = 1;
        pthread_cond_broadcast(&k->wake);
        pthread_mutex_unlock(&k->lock);
        for (int t = 0; t < k->running; t++)
            pthread_join(k->ids[t], NULL);
        wk_work_drop(&k->waiting);
        pthread_cond_destroy(&k->wake);
        pthread_mutex_destroy(&k->lock);
        k->running = 0;
    }
}

static int work_threads_max(enum wk_work_kind kind)
{
    if (kind == WK_WORK_TRANSFER)
        return WK_WORK_TRANSFERS_MAX;
    return kind == WK_WORK_SEARCH ? WK_WORK_SEARCHES_MAX : 1;
}

static bool work_add_thread(struct wk_worker *k, enum wk_work_kind kind)
{
    pthread_attr_t attr;

    if (pthread_attr_init(&attr) != 0)
        return false;
    if (kind == WK_WORK_SEARCH) /* after a failure it keeps the usual size */
        (void)pthread_attr_setstacksize(&attr, SEARCH_STACK_BYTES);
    const int rc = wk_thread_start_with(&k->ids[k->running], &attr, work_worker_main, k);

    (void)pthread_attr_destroy(&attr);
    return rc == 0;
}

int wk_work_add(struct wk_workers *w, enum wk_work_kind kind, struct wk_work *work)
{
    struct wk_worker *k = &w->kinds[kind];

    pthread_mutex_lock(&k->lock);
    int room = k->n < WK_WORK_WAITING_MAX || kind == WK_WORK_TRANSFER;

    if (room) {
        STAILQ_INSERT_TAIL(&k->waiting, work, link);
        k->n++;
        if (k->n > k->idle && k->running < work_threads_max(kind) && !k->stopping &&
            work_add_thread(k, kind))
            k->running++;
        pthread_cond_signal(&k->wake);
    }
    pthread_mutex_unlock(&k->lock);
    return room;
}

void wk_work_finish(struct wk_work_done *d)
{
    struct wk_work_list list = STAILQ_HEAD_INITIALIZER(list);
    uint64_t count;

    if (read(d->fd, &count, sizeof(count)) < 0)
        return;
    pthread_mutex_lock(&d->lock);
    STAILQ_CONCAT(&list, &d->list);
    pthread_mutex_unlock(&d->lock);
    while (!STAILQ_EMPTY(&list)) {
        struct wk_work *w = STAILQ_FIRST(&list);

        STAILQ_REMOVE_HEAD(&list, link);
        w->done(w);
    }
}
