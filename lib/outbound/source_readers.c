#include "outbound/source_readers.h"

#include "base/mem.h"
#include "base/thread.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define THREADS 2 /* visitors get one very long answer at a time, so one is left for users */

struct answer {
    STAILQ_ENTRY(answer) link;
    wkim_reply *reply;
    char *body;
    size_t n;
};

struct wk_source_readers {
    pthread_mutex_t lock;
    pthread_cond_t more;
    STAILQ_HEAD(answers, answer) waiting, minor;
    int stop, running;
    pthread_t threads[THREADS];
};

/* NULL: they stop, and nothing is left. */
static struct answer *source_readers_next(struct wk_source_readers *r, int *stop)
{
    pthread_mutex_lock(&r->lock);
    while (STAILQ_EMPTY(&r->waiting) && STAILQ_EMPTY(&r->minor) && !r->stop)
        pthread_cond_wait(&r->more, &r->lock);
    struct answers *list = STAILQ_EMPTY(&r->waiting) ? &r->minor : &r->waiting;
    struct answer *a = STAILQ_FIRST(list);
    if (a)
        STAILQ_REMOVE_HEAD(list, link);
    *stop = r->stop;
    pthread_mutex_unlock(&r->lock);
    return a;
}

static void *source_readers_run(void *user)
{
    static const char why[] = "the server stops";
    struct answer *a;
    int stop;

    (void)pthread_setname_np(pthread_self(), "wk-source-read");
    while ((a = source_readers_next(user, &stop))) {
        if (stop)
            wkim_hook_answer_body(a->reply, 0, (wkim_slice){(const uint8_t *)why, sizeof(why) - 1});
        else
            wkim_hook_answer_body(a->reply, 200, (wkim_slice){(const uint8_t *)a->body, a->n});
        wk_free(a->body);
        wk_free(a);
    }
    return NULL;
}

int wk_source_readers_start(struct wk_source_readers **out, wkim_error *err)
{
    struct wk_source_readers *r = *out = wk_calloc(1, sizeof(*r));

    if (!r) {
        (void)snprintf(err->text, sizeof(err->text), "datasource: out of memory");
        return err->code = WKIM_ENOMEM;
    }
    pthread_mutex_init(&r->lock, NULL);
    pthread_cond_init(&r->more, NULL);
    STAILQ_INIT(&r->waiting);
    STAILQ_INIT(&r->minor);
    for (; r->running < THREADS; r->running++) {
        const int rc = wk_thread_start(&r->threads[r->running], source_readers_run, r);
        if (rc != 0) {
            (void)snprintf(err->text, sizeof(err->text), "datasource: no thread: %s", strerror(rc));
            return err->code = WKIM_EBUSY;
        }
    }
    return WKIM_OK;
}

int wk_source_readers_put(struct wk_source_readers *r, wkim_reply *reply, char *body, size_t n,
                          int minor)
{
    struct answers *list = minor ? &r->minor : &r->waiting;
    struct answer *a = wk_malloc(sizeof(*a));

    if (!a)
        return -1;
    *a = (struct answer){.reply = reply, .body = body, .n = n};
    pthread_mutex_lock(&r->lock);
    STAILQ_INSERT_TAIL(list, a, link);
    pthread_cond_signal(&r->more);
    pthread_mutex_unlock(&r->lock);
    return 0;
}

void wk_source_readers_stop(struct wk_source_readers *r)
{
    if (!r)
        return;
    pthread_mutex_lock(&r->lock);
    r->stop = 1;
    pthread_cond_broadcast(&r->more);
    pthread_mutex_unlock(&r->lock);
    for (int i = 0; i < r->running; i++)
        pthread_join(r->threads[i], NULL);
    pthread_cond_destroy(&r->more);
    pthread_mutex_destroy(&r->lock);
    wk_free(r);
}
