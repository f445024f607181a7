#include "store/reader.h"
#include <pthread.h>
#include <sys/resource.h>
#include "base/clock.h"
#include "base/mem.h"
#include "base/worker.h"

#define OWNER_SHARE 16 /* of queue_max: so much an owner may always have waiting */
#define TURN_DECAY 64  /* each job shortens turns by this part */
#define ASLEEP_US 100  /* a job that slept and took this long has waited for the disk */
#define READ_CPU_US 500 /* unless it computed longer than this for each sleep: those were locks */
#define SLOW_SHARE 4   /* of the additional threads */

/* Jobs that are accepted, not yet taken.  Only the first of each owner is linked by `next`; the
 * owner's others follow it by `behind`.  A turn lasts as long as the longest job of late took, so
 * that an owner gains nothing by putting all its work into one. */
struct line {
    struct wk_read_job *head, **tail; /* tail: where the next job goes; never NULL */
    size_t n;                         /* all; 0 exactly when head is NULL */
    uint64_t turn_us;
    struct {
        struct wk_read_job *last;
        size_t n;
        uint64_t spent_us; /* in its turn */
    } owners[WK_READ_OWNERS];
};

enum { SLOW, QUICK, QUICK_OWNED, LINES };

struct reader {
    struct wk_worker_thread worker;
    struct wk_readers *pool;
};

struct wk_readers {
    pthread_mutex_t lock;
    pthread_cond_t work;
    struct line lines[LINES];
    size_t queued, queue_max;    /* of all lines together */
    int slow_running, slow_max;  /* slow_max: without additional threads */
    int width, width_min, width_max; /* jobs that may run at a time */
    int turn;                    /* the line that is asked first */
    uint64_t rejected, running;  /* running: slow jobs included */
    uint64_t epoch, overdue;     /* quick jobs that run since an earlier epoch */
    bool stopping;
    int n_threads;               /* that run; they start with their jobs */
    uint64_t needed_ms;          /* when all of them last had a job */
    struct reader threads[];     /* width_max */
};

/* The lines take turns; slow jobs have all threads but one. */
static struct line *reader_next_line(struct wk_readers *r)
{
    const int slow_max = r->slow_max + (r->width - r->width_min) / SLOW_SHARE;

    for (int i = 0; i < LINES; i++) {
        const int at = (r->turn + i) % LINES;
        if (r->lines[at].head && (at != SLOW || r->slow_running < slow_max)) {
            r->turn = (at + 1) % LINES;
            return &r->lines[at];
        }
    }
    return NULL;
}

static void reader_line_up(struct line *line, struct wk_read_job *j)
{
    line->owners[j->owner].spent_us = 0;
    j->next = NULL;
    *line->tail = j;
    line->tail = &j->next;
}

static void reader_put(struct line *line, struct wk_read_job *j)
{
    j->behind = NULL;
    if (line->owners[j->owner].n++)
        line->owners[j->owner].last->behind = j;
    else
        reader_line_up(line, j);
    line->owners[j->owner].last = j;
    line->n++;
}

static struct wk_read_job *reader_pop(struct line *line)
{
    struct wk_read_job *j = line->head;

    line->head = j->next;
    if (!line->head)
        line->tail = &line->head;
    return j;
}

/* The first job of the owner whose turn it is; its next one takes its place. */
static struct wk_read_job *reader_next_job(struct line *line)
{
    while (line->owners[line->head->owner].spent_us > line->turn_us)
        reader_line_up(line, reader_pop(line));
    struct wk_read_job *j = reader_pop(line);
    if (j->behind) {
        j->behind->next = line->head;
        if (!line->head)
            line->tail = &j->behind->next;
        line->head = j->behind;
    }
    return j;
}

static struct line *reader_line_of(struct wk_readers *r, const struct wk_read_job *j)
{
    return &r->lines[j->slow ? SLOW : j->owner ? QUICK_OWNED : QUICK];
}

/* With the lock; NULL: nothing for this thread. */
static struct wk_read_job *reader_take(struct wk_readers *r)
{
    struct line *line = reader_next_line(r);

    if (!line)
        return NULL;
    struct wk_read_job *j = reader_next_job(line);
    line->owners[j->owner].n--;
    line->n--;
    j->stopping = r->stopping;
    r->queued--;
    r->running++;
    r->slow_running += j->slow;
    WK_ASSERT((line->n == 0) == (line->head == NULL));
    WK_ASSERT((uint64_t)r->slow_running <= r->running);
    return j;
}

/* Grows while this thread waits for reads, and falls while it computes. */
static int64_t reader_sleep_credit(void)
{
    struct rusage u;

    if (getrusage(RUSAGE_THREAD, &u) != 0)
        return 0;
    const int64_t cpu_us = (int64_t)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000 +
                           u.ru_utime.tv_usec + u.ru_stime.tv_usec;
    return (int64_t)u.ru_nvcsw * READ_CPU_US - cpu_us;
}

/* More threads hide the latency of a disk.  For jobs that only compute, they would take the cores
 * from the shards, and each would keep memory of its own. */
static void reader_adapt(struct wk_readers *r, bool slept)
{
    const int width = r->width + (slept ? 2 : -1);

    r->width = width < r->width_min ? r->width_min : width > r->width_max ? r->width_max : width;
}

/* Gives up the lock meanwhile.  Without threads no time passes, so that a simulation repeats. */
static void reader_do(struct wk_readers *r, struct wk_read_job *j, bool timed)
{
    struct line *line = reader_line_of(r, j);
    const uint16_t owner = j->owner;
    const uint64_t epoch = r->epoch;

    pthread_mutex_unlock(&r->lock);
    const bool adapts = timed && r->width_max > r->width_min;
    const int64_t credit = adapts ? reader_sleep_credit() : 0;
    const uint64_t began_us = timed ? wk_now_us() : 0;
    j->run(j);
    const uint64_t took_us = timed ? wk_now_us() - began_us : 0;
    const bool slept = adapts && took_us >= ASLEEP_US && reader_sleep_credit() > credit;
    j->done(j); /* the submitter owns j again from here on */
    pthread_mutex_lock(&r->lock);
    reader_adapt(r, slept);
    line->turn_us -= line->turn_us / TURN_DECAY;
    line->turn_us = took_us > line->turn_us ? took_us : line->turn_us;
    line->owners[owner].spent_us += took_us + 1;
    r->running--;
    r->slow_running -= line == &r->lines[SLOW];
    r->overdue -= line != &r->lines[SLOW] && epoch != r->epoch;
}

bool wk_readers_run(struct wk_readers *r)
{
    pthread_mutex_lock(&r->lock);
    struct wk_read_job *j = reader_take(r);
    if (j)
        reader_do(r, j, false);
    pthread_mutex_unlock(&r->lock);
    return j != NULL;
}

static bool reader_may_run(const struct wk_readers *r)
{
    return r->running < (uint64_t)r->width;
}

static void *reader_main(void *arg);

/* With the lock: starts one more thread if the jobs need it.  False: there is none to run them. */
static bool reader_add_thread(struct wk_readers *r, size_t queued)
{
    struct reader *t = r->threads;

    if (r->stopping || r->n_threads >= r->width || (uint64_t)r->n_threads >= r->running + queued)
        return true;
    while (t->worker.running)
        t++;
    t->pool = r;
    r->n_threads += wk_worker_start(&t->worker, reader_main, t);
    return r->n_threads > 0;
}

/* With the lock, before a job: sees to it that a thread is there for the next one. */
static void reader_call_another(struct wk_readers *r)
{
    if (r->running == (uint64_t)r->n_threads)
        r->needed_ms = wk_now_ms();
    if (!reader_may_run(r) || !r->queued)
        return;
    (void)reader_add_thread(r, r->queued);
    pthread_cond_signal(&r->work);
}

/* Threads take jobs in turn, so none may be idle for long although fewer would do.  They therefore
 * end when the pool has not needed them all for a while, and later jobs start what they need. */
static void *reader_main(void *arg)
{
    struct reader *t = arg;
    struct wk_readers *r = t->pool;
    bool in_time = true;

    pthread_setname_np(pthread_self(), "wk-read");
    pthread_mutex_lock(&r->lock);
    for (;;) {
        struct wk_read_job *j = reader_may_run(r) ? reader_take(r) : NULL;
        const uint64_t until_ms = r->needed_ms + WK_WORKER_IDLE_MS;

        if (j) {
            reader_call_another(r);
            reader_do(r, j, true);
            in_time = true;
        } else if (r->stopping || (!in_time && wk_now_ms() >= until_ms)) {
            break;
        } else {
            in_time = wk_cond_wait_until(&r->work, &r->lock, until_ms);
        }
    }
    t->worker.running = false;
    r->n_threads--;
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

int wk_readers_new(struct wk_readers **out, int threads, size_t queue_max)
{
    return wk_readers_new_elastic(out, threads, threads, queue_max);
}

int wk_readers_new_elastic(struct wk_readers **out, int threads, int threads_max, size_t queue_max)
{
    if (threads < 0 || threads > threads_max || threads_max > 256 || queue_max < 1)
        return WKIM_EINVAL;
    struct wk_readers *r = wk_calloc(1, sizeof(*r) + sizeof(r->threads[0]) * (size_t)threads_max);
    if (!r)
        return WKIM_ENOMEM;
    r->queue_max = queue_max;
    r->width = r->width_min = threads;
    r->width_max = threads_max;
    for (int i = 0; i < LINES; i++)
        r->lines[i].tail = &r->lines[i].head;
    r->slow_max = threads > 1 ? threads - 1 : 1;
    pthread_mutex_init(&r->lock, NULL);
    wk_cond_init(&r->work);
    *out = r;
    return WKIM_OK;
}

void wk_readers_stop(struct wk_readers *r)
{
    if (!r)
        return;
    pthread_mutex_lock(&r->lock);
    r->stopping = true;
    pthread_cond_broadcast(&r->work);
    pthread_mutex_unlock(&r->lock);
    for (int i = 0; i < r->width_max; i++)
        wk_worker_join(&r->threads[i].worker);
    while (wk_readers_run(r))
        ;
}

void wk_readers_free(struct wk_readers *r)
{
    if (!r)
        return;
    wk_readers_stop(r);
    pthread_cond_destroy(&r->work);
    pthread_mutex_destroy(&r->lock);
    wk_free(r);
}

/* Slow jobs have half of the queue.  An owner over its share fills half of what its line may. */
static bool reader_has_room(const struct wk_readers *r, const struct line *line,
                            const struct wk_read_job *j)
{
    const size_t most = j->slow ? r->queue_max / 2 : r->queue_max;
    const bool over_share = j->owner && line->owners[j->owner].n > r->queue_max / OWNER_SHARE;

    return !r->stopping && r->queued < r->queue_max && line->n <= (over_share ? most / 2 : most);
}

int wk_readers_submit(struct wk_readers *r, struct wk_read_job *j)
{
    struct line *line = reader_line_of(r, j);
    int rc = WKIM_EBUSY;
    bool wake = false;

    WK_ASSERT(j->owner < WK_READ_OWNERS);
    pthread_mutex_lock(&r->lock);
    if (reader_has_room(r, line, j) && reader_add_thread(r, r->queued + 1)) {
        reader_put(line, j);
        r->queued++;
        wake = reader_may_run(r);
        rc = WKIM_OK;
    } else {
        r->rejected++;
    }
    pthread_mutex_unlock(&r->lock);
    if (wake) /* after the unlock, or the woken thread would at once wait for the lock */
        pthread_cond_signal(&r->work);
    return rc;
}

void wk_readers_stats(struct wk_readers *r, struct wk_readers_stats *out)
{
    pthread_mutex_lock(&r->lock);
    *out = (struct wk_readers_stats){ r->queued, r->queue_max, r->rejected, r->running };
    pthread_mutex_unlock(&r->lock);
}

bool wk_readers_overdue(struct wk_readers *r)
{
    if (!r)
        return false;
    pthread_mutex_lock(&r->lock);
    const bool overdue = r->overdue != 0;
    if (!overdue) {
        r->epoch++;
        r->overdue = r->running - (uint64_t)r->slow_running;
    }
    pthread_mutex_unlock(&r->lock);
    return overdue;
}

size_t wk_readers_queued(struct wk_readers *r)
{
    pthread_mutex_lock(&r->lock);
    size_t n = r->queued;
    pthread_mutex_unlock(&r->lock);
    return n;
}
