/* Threads for work that takes milliseconds or more, so that the threads of the connections go on
 * serving.  Each kind has its own thread, so that clients who try passwords do not delay the bodies
 * of back-ends. */
#ifndef WK_HTTP_WORK_H
#define WK_HTTP_WORK_H

#include <pthread.h>
#include <sys/queue.h>

struct wk_http_thread;

enum wk_work_kind {
    WK_WORK_PASSWORD,
    WK_WORK_BODY,
    WK_WORK_ANSWER,
    WK_WORK_FILES,
    WK_WORK_SEARCH,
    WK_WORK_PROMETHEUS,
    WK_WORK_TRANSFER /* transfer/transfer.c bounds these, so they are never refused */
};
#define WK_WORK_KINDS 7
#define WK_WORK_WAITING_MAX 256 /* of one kind */
#define WK_WORK_SEARCHES_MAX 32 /* searches mostly wait, so they get more threads on demand */
#define WK_WORK_TRANSFERS_MAX 16 /* so do transfers, for their disk */

struct wk_work { /* memory of the caller, until done() runs */
    STAILQ_ENTRY(wk_work) link;
    struct wk_http_thread *thread;    /* where done runs */
    void (*run)(struct wk_work *w);   /* on the thread of the kind */
    void (*done)(struct wk_work *w);
    void (*drop)(struct wk_work *w);  /* instead of done when the server ends; may be NULL */
};

STAILQ_HEAD(wk_work_list, wk_work);

struct wk_workers {
    struct wk_worker {
        pthread_t ids[WK_WORK_SEARCHES_MAX];
        pthread_mutex_t lock;
        pthread_cond_t wake;
        struct wk_work_list waiting;
        int n, running, idle, stopping; /* running and idle count threads */
    } kinds[WK_WORK_KINDS];
};

/* Finished work that waits for the thread that asked for it. */
struct wk_work_done {
    pthread_mutex_t lock;
    struct wk_work_list list;
    int fd; /* eventfd, -1: none */
};

int wk_workers_start(struct wk_workers *w);
/* Waits for the running work, drops the waiting one and ends the threads. */
void wk_workers_stop(struct wk_workers *w);
/* 0: WK_WORK_WAITING_MAX of this kind wait already. */
int wk_work_add(struct wk_workers *w, enum wk_work_kind kind, struct wk_work *work);
/* Has done() run on the work's thread, without a worker.  Any thread. */
void wk_work_post(struct wk_work *w);
/* Runs done() of all finished work.  @thread of the connection */
void wk_work_finish(struct wk_work_done *d);
/* Drops work that nobody will finish.  Call when the workers and its thread have ended. */
void wk_work_drop(struct wk_work_list *list);

#endif
