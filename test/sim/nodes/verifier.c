/* Runs the real verifier of a node on virtual time.
 *
 * The verifier blocks, so it needs a stack of its own.  It gets a thread, but runs only while the
 * simulator's thread waits for it, and hands back whenever it would wait itself.  The linker leads
 * its waits, its clock and its files here (wrapped.txt).  So one thread runs at a time, and the
 * seed still decides every event. */
#include "verifier.h"

#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>

#include "base/folder.h"
#include "base/thread.h"
#include "cluster/repair.h"

#define WAKE_US 200

static struct verifier {
    struct node *node; /* NULL: it does not run */
    struct wk_timer turn;
    pthread_t thread;
    sem_t go, back;
    void *(*main)(void *);
    bool ended;
} verifiers[NODES_MAX];

static _Thread_local struct verifier *self; /* whose code this thread runs; NULL: none */

static void verifier_take(sem_t *baton)
{
    while (sem_wait(baton) != 0)
        WK_ASSERT(errno == EINTR);
}

static uint64_t verifier_now_us(void)
{
    return self->node->world->time.now_us + self->node->host.clock_us;
}

/* ---- on the verifier's thread ---------------------------------------------------------------- */

/* Until a signal, or that time if it is not 0. */
static void verifier_wait(uint64_t until_us)
{
    if (until_us)
        wk_sim_arm(&self->node->world->time, &self->turn, until_us - verifier_now_us());
    sem_post(&self->back);
    verifier_take(&self->go);
}

static void *verifier_thread(void *arg)
{
    self = arg;
    verifier_take(&self->go);
    (void)self->main(self->node->host.cluster->verify);
    self->ended = true;
    sem_post(&self->back);
    return NULL;
}

/* ---- what the linker leads here -------------------------------------------------------------- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
#define WRAP(result, name, ...)                                                                    \
    result __real_##name(__VA_ARGS__);                                                             \
    result __wrap_##name(__VA_ARGS__);                                                             \
    result __wrap_##name(__VA_ARGS__)

WRAP(int, wk_thread_start, pthread_t *out, void *(*run)(void *), void *user)
{
    if (!self)
        return __real_wk_thread_start(out, run, user);
    self->main = run;
    return __real_wk_thread_start(&self->thread, verifier_thread, self);
}

WRAP(int, pthread_cond_wait, pthread_cond_t *c, pthread_mutex_t *m)
{
    if (!self)
        return __real_pthread_cond_wait(c, m);
    pthread_mutex_unlock(m);
    verifier_wait(0);
    return pthread_mutex_lock(m);
}

WRAP(bool, wk_cond_wait_until, pthread_cond_t *c, pthread_mutex_t *m, uint64_t at_ms)
{
    if (!self)
        return __real_wk_cond_wait_until(c, m, at_ms);
    if (verifier_now_us() >= at_ms * WK_SIM_MS)
        return false;
    pthread_mutex_unlock(m);
    verifier_wait(at_ms * WK_SIM_MS);
    pthread_mutex_lock(m);
    return true;
}

WRAP(int, pthread_cond_signal, pthread_cond_t *c)
{
    for (struct verifier *v = verifiers; v < verifiers + NODES_MAX; v++)
        if (v->node && c == &v->node->host.cluster->verify->wake)
            wk_sim_arm_sooner(&v->node->world->time, &v->turn,
                              wk_sim_delay(&v->node->host.rng, WAKE_US));
    return __real_pthread_cond_signal(c);
}

WRAP(int, nanosleep, const struct timespec *time, struct timespec *left)
{
    if (!self)
        return __real_nanosleep(time, left);
    verifier_wait(verifier_now_us() + (uint64_t)time->tv_sec * WK_SIM_S +
                  (uint64_t)time->tv_nsec / 1000);
    return 0;
}

WRAP(uint64_t, wk_now_us, void)
{
    return self ? verifier_now_us() : __real_wk_now_us();
}

WRAP(uint64_t, wk_now_ms, void)
{
    return self ? verifier_now_us() / WK_SIM_MS : __real_wk_now_ms();
}

/* Its files are written nowhere. */
WRAP(bool, wk_folder_get, const char *path, const char *name, struct wk_buf *out)
{
    errno = ENOENT;
    return !self && __real_wk_folder_get(path, name, out);
}

static bool verifier_writes(void)
{
    bool runs = false;

    for (const struct verifier *v = verifiers; v < verifiers + NODES_MAX; v++)
        runs |= v->node != NULL;
    return runs; /* also on a reader, which sets rows aside during a snapshot */
}

WRAP(bool, wk_folder_put, const char *path, const char *name, wkim_slice bytes)
{
    return verifier_writes() || __real_wk_folder_put(path, name, bytes);
}

WRAP(bool, wk_folder_make, const char *path)
{
    return verifier_writes() || __real_wk_folder_make(path);
}

/* A store in memory has no tables. */
WRAP(uint64_t, wk_store_take_suspect, struct wk_store *s)
{
    return self ? 0 : __real_wk_store_take_suspect(s);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* ---- on the simulator's thread --------------------------------------------------------------- */

static void verifier_run(struct verifier *v)
{
    wk_sim_disarm(&v->node->world->time, &v->turn);
    sem_post(&v->go);
    verifier_take(&v->back);
}

static void verifier_turn(struct wk_timer *t)
{
    struct verifier *v = WK_CONTAINER(t, struct verifier, turn);
    struct wk_sim_host *h = &v->node->host;

    if (h->paused_until > h->time->now_us) {
        wk_sim_arm(h->time, t, h->paused_until - h->time->now_us);
        return;
    }
    verifier_run(v);
    wk_sim_host_touch(h);
}

/* The merge alone has to keep deletions, without the help of their holes. */
static int verifier_do_nothing(void *user, uint32_t slot)
{
    (void)user, (void)slot;
    return WKIM_OK;
}

void verifier_start(struct node *n)
{
    const struct wk_verify_hooks hooks = { NULL, verifier_do_nothing, verifier_do_nothing };
    struct verifier *v = &verifiers[n->id - 1];

    *v = (struct verifier){ .node = n, .turn.fire = verifier_turn };
    sem_init(&v->go, 0, 0);
    sem_init(&v->back, 0, 0);
    self = v;
    if (wk_verify_new(n->host.cluster, 0, UINT32_MAX, &hooks) != WKIM_OK ||
        wk_verify_start(n->host.cluster) != WKIM_OK)
        abort();
    self = NULL;
    wk_sim_arm(&n->world->time, &v->turn, WAKE_US);
}

bool verifier_stop(struct node *n)
{
    struct verifier *v = &verifiers[n->id - 1];

    if (!v->node)
        return true;
    n->host.cluster->verify->stop = true;
    verifier_run(v);
    if (!v->ended)
        return false;
    pthread_join(v->thread, NULL);
    n->host.cluster->verify->running = false;
    sem_destroy(&v->go);
    sem_destroy(&v->back);
    v->node = NULL;
    return true;
}
